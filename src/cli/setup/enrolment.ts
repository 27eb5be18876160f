import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { responseOf } from '../../client/rest/node-client.ts';
import { failureOf, read, readText, request } from '../../client/rest/requests.ts';
import { hashOf, pinOf } from '../../server/api/access/secrets.ts';
import { nodeInvitationPrefix, withoutPin } from '../../shared/model/access/node-invitation-service.ts';
import { invitationIdOf } from '../../shared/replicated/access/node-invitations.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { httpClient } from '../options/command-transport.ts';
import { CommandError, exitCodes, usageError } from '../terminal/exit-codes.ts';

export { newToken as newHostToken } from '../../server/api/access/secrets.ts';

const timeoutMs = 30_000;

const invitationPattern = new RegExp(
  `^${nodeInvitationPrefix}([0-9a-f]{32}|${Object.values(withoutPin).join('|')})\\.([0-9a-f]{40})$`,
);

export interface HostEnrolment {
  /** The host and the REST port of any member. */
  readonly address: string;
  readonly invitation: string;
  readonly node: string;
  /** A token from `newHostToken`. Save it before the enrolment, because only the same token can repeat an enrolment. */
  readonly token: string;
}

export interface EnrolledHost {
  /** The CA of the members in PEM, unless they use no TLS or the system's CAs verify them. */
  readonly ca: string | undefined;
  /** The URLs of the members, beginning with the member that has responded. */
  readonly members: string[];
}

export function isHostInvitation(text: string): boolean {
  return text.trim().startsWith(nodeInvitationPrefix);
}

/**
 * Makes `token` the token of a new node. The invitation's secret goes only to a member that the pinned CA has certified.
 * @throws CommandError
 */
export async function enrol({ address, invitation, node, token }: HostEnrolment): Promise<EnrolledHost> {
  const [, pin, secret] = invitationPattern.exec(invitation.trim()) ?? [];
  if (!pin || !secret) throw usageError('the invitation is damaged', 'copy all of it again');
  const given = `${pin === withoutPin.plaintext ? 'http' : 'https'}://${address.replace(/^https?:\/\//i, '')}`;
  if (!URL.parse(given)) {
    throw usageError('the address is not valid', 'give the REST port of a member, such as 10.0.0.1:8500');
  }
  const url = new URL(given).origin;
  try {
    const isPinned = !Object.values<string>(withoutPin).includes(pin);
    const ca = isPinned ? await fetchUnverifiedCa(url, invitationIdOf(hashOf(secret))) : undefined;
    if (ca !== undefined && pinOf(ca) !== pin) throw untrusted(url);
    const body = { secret, node, token_hash: hashOf(token) };
    const response = await request(
      url,
      { method: 'POST', path: '/v1/enrolments', body, returns: ['members'] },
      { ca, timeoutMs, httpClient },
    );
    const [, ...others] = (response.body as Pick<EnrolledHost, 'members'>).members;
    return { ca, members: [...new Set([url, ...others])] };
  } catch (error) {
    throw error instanceof RegistryError ? commandErrorOf(error, url) : error;
  }
}

/** The host cannot verify the member yet. So this request has no secret, and its result counts only if it fits the pin. */
async function fetchUnverifiedCa(url: string, id: string): Promise<string> {
  const signal = AbortSignal.timeout(timeoutMs);
  try {
    const sent = get(`${url}/v1/node-invitations/${id}/ca`, { rejectUnauthorized: false, agent: false, signal });
    const [message] = (await once(sent, 'response')) as [IncomingMessage];
    // A later error also ends the body, which reports it.
    sent.on('error', () => {});
    const response = responseOf(message, signal);
    const { body } = read(url, response, await readText(response, signal), { returns: ['ca'] });
    return String((body as { ca: unknown }).ca);
  } catch (cause) {
    if (cause instanceof RegistryError) throw cause;
    throw failureOf(url, signal.aborted ? signal.reason : new Error('request failed', { cause }), timeoutMs);
  }
}

function untrusted(url: string): CommandError {
  return new CommandError(
    `${url} has no certificate of the CA that the invitation names, so the invitation was not sent`,
    exitCodes.failure,
    'check the address, or create a new invitation; if the members have your own certificate, give "nodes invite" its CA with --ca',
  );
}

/** The usual hints for these errors name tokens and options that an enrolment does not have. */
function commandErrorOf({ code, message, details }: RegistryError, url: string): CommandError {
  if (details?.problem === 'untrusted_certificate') return untrusted(url);
  if (code === 'service_unavailable' || code === 'outcome_unknown') {
    return new CommandError(message, exitCodes.unavailable, 'repeat the command, with the address of any member');
  }
  return new CommandError(message, code === 'unauthorized' ? exitCodes.unauthorized : exitCodes.failure);
}
