import { Readable } from 'node:stream';
import { json } from 'node:stream/consumers';
import { isForeign } from '../../client/calls/call-errors.ts';
import { Ending } from '../../client/calls/ending.ts';
import {
  type FetchOptions,
  failureOf,
  type OutgoingRequest,
  read,
  readText,
  send,
} from '../../client/rest/requests.ts';
import { adminTokenOf, tokenPrefix } from '../../server/api/access/secrets.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { httpClient } from '../options/command-transport.ts';
import type { MemberFlags } from '../options/config-option.ts';
import { givenTokenOf, membersIn, readCa } from '../options/connection-options.ts';
import { optionsOfMembers } from '../options/member-flags.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { viewAsOperator } from './member-views.ts';
import type { OperatorFlags } from './operator-options.ts';

/** The time limit until a response begins. A backup can take longer to arrive completely. */
const responseMs = 30_000;

/** A member that does not respond within this time is asked last, so that a lost member cannot delay its own removal. */
const aliveMs = 2_000;

/**
 * Sends an admin request to one member after another, and returns the body of the first successful response.
 * @param leaving the id of a member that is about to stop, which is tried after the other working members
 * @throws RegistryError, CommandError
 */
export async function callAsOperator(
  flags: OperatorFlags,
  request: OutgoingRequest,
  leaving?: string,
): Promise<AsyncIterable<Uint8Array>> {
  const given = (await givenTokenOf(flags)) ?? undefined;
  const [authToken, ...others] = new Set(tokensToTry(flags, given));
  const addresses = await workingFirst(flags, given, leaving);
  let calling = callFirst(addresses, request, { authToken, ca: readCa(flags) });
  for (const other of others) {
    calling = calling.catch((error: unknown) => {
      if (!(error instanceof CommandError) || error.exitCode !== exitCodes.unauthorized) throw error;
      return callFirst(addresses, request, { authToken: other, ca: readCa(flags) });
    });
  }
  return calling;
}

/** Returns the tokens for an admin request. The next token is sent only after a 401. */
function tokensToTry(flags: OperatorFlags, given: string | undefined): readonly string[] {
  if (!given) return operatorTokensOf(flags);
  // A token in a variable often allows only writes, so the admin token comes first.
  if (!flags.hasTokenFlag) return [...operatorTokensOf(flags), given];
  // If a member refuses the shared token, its message advises adding --cluster-secret-file.
  return flags.clusterSecretFile && !given.startsWith(tokenPrefix) ? [given, ...operatorTokensOf(flags)] : [given];
}

/** Works like `callAsOperator`, and parses the body as JSON. */
export async function askAsOperator<Body>(
  flags: OperatorFlags,
  request: OutgoingRequest,
  leaving?: string,
): Promise<Body> {
  return (await json(await callAsOperator(flags, request, leaving))) as Body;
}

async function callFirst(
  addresses: readonly string[],
  request: OutgoingRequest,
  options: FetchOptions,
): Promise<AsyncIterable<Uint8Array>> {
  let failure: RegistryError | undefined;
  for (const address of addresses) {
    const url = address.replace(/\/+$/, '').replace(/\/v1$/, '');
    const ending = new Ending([], responseMs);
    try {
      const response = await send(url, request, { ...options, httpClient }, ending.signal);
      if (response.status >= 200 && response.status < 300) return response.body ?? Readable.from([]);
      read(url, response, await readText(response, ending.signal));
    } catch (error) {
      const found = error instanceof RegistryError ? error : failureOf(url, error, responseMs);
      throwIfFinal(found, failure);
      // An unknown outcome takes priority over other errors, because that member may still carry out the request.
      if (!failure || (found.code === 'outcome_unknown' && failure.code !== found.code)) failure = found;
    } finally {
      ending.release();
    }
  }
  if (failure?.code === 'outcome_unknown') {
    const isUnanswered = failure.details?.url !== undefined && request.method !== 'GET';
    const hint = isUnanswered ? 'it may still carry out the request: check "chora-manifest status"' : null;
    throw new CommandError(failure.message, exitCodes.unavailable, hint);
  }
  throw failure;
}

/**
 * Throws if another member would refuse the request as well.
 * @param earlier the failure of the members that were asked before
 */
function throwIfFinal(error: RegistryError, earlier: RegistryError | undefined): void {
  // A 401 gets a special hint here, because the general hint suggests the token for writes, and not the admin token.
  if (error.code === 'unauthorized' && !isForeign(error))
    throw new CommandError(error.message, exitCodes.unauthorized, hintFor(error));
  // A 404 means that the user gave a wrong name, unless an earlier attempt had an unknown outcome: that attempt may have
  // removed the name.
  const isWrongName = error.code === 'not_found' && !error.details?.url && earlier?.code !== 'outcome_unknown';
  if (isWrongName) throw new CommandError(error.message, exitCodes.notFound);
}

/**
 * Orders the addresses, with members that have a leader first. Addresses that do not respond are included only if no member
 * has a leader.
 * @throws CommandError
 */
async function workingFirst(flags: OperatorFlags, authToken?: string, leaving?: string): Promise<readonly string[]> {
  const members = [...membersIn(flags)];
  if (members.length === 1) return members.map(([address]) => address);
  const views = await Promise.all(
    members.map(([address, member]) => viewAsOperator(address, member, { timeoutMs: aliveMs, authToken }, flags)),
  );
  const working = views.filter(({ status }) => status?.leader);
  // Addresses of different clusters are refused. Otherwise their order would decide which cluster is changed or backed
  // up.
  if (new Set(working.map(({ status }) => status?.cluster_identity)).size > 1) {
    const clusters = working.map(
      ({ address, status }) => `  ${address}: ${status?.node} of ${status?.cluster_identity}`,
    );
    throw new CommandError(
      `the addresses belong to different clusters\n${clusters.join('\n')}`,
      exitCodes.failure,
      'run "chora-manifest status", and give --url only the addresses of the cluster that you mean',
    );
  }
  const responding = views.filter(({ status }) => status !== null);
  const staying = working.filter(({ status }) => status?.node !== leaving);
  // Addresses that do not respond are avoided, because a suspended member would carry out the request when it resumes,
  // long after the other members have refused it.
  const lastResort = working.length > 0 ? [] : views;
  return [...new Set([...staying, ...working, ...responding, ...lastResort])].map(({ address }) => address);
}

/** Returns the hint for a 401. If the admin token is required, the error message itself already says what to do. */
const hintFor = ({ details }: RegistryError) =>
  details?.required === 'admin_token'
    ? null
    : 'set MANIFEST_AUTH_TOKEN to a valid token or to the auth-token of the member, or use --config';

export function operatorTokensOf(flags: MemberFlags): readonly string[] {
  const tokens = optionsOfMembers(flags).flatMap(({ clusterSecrets, authTokens }) => {
    // A member without a cluster secret has no admin token, and accepts its `auth-token` for admin requests.
    return clusterSecrets?.slice(0, 1).map(adminTokenOf) ?? authTokens?.[0] ?? [];
  });
  return [...new Set(tokens)];
}
