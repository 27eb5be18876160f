/**
 * A member on loopback needs no token by default, because only its own machine can reach it. A gateway or a host agent on
 * that machine must not extend this access to the network.
 */

import type { Eventually } from '../../../shared/base/eventually.ts';
import { isLoopback } from '../../../shared/base/loopback.ts';
import { plainAddress } from '../../../shared/base/networks.ts';
import { remoteCallerMark } from '../../../shared/listeners/agent-protocol.ts';
import type { AnonymousRight } from '../../../shared/model/access/token-service.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { type Caller, tokenOf } from './credentials.ts';

/** Decides whether a caller without a known token may use the anonymous rights. @throws RegistryError */
export type AnonymousAdmission = (caller: Caller) => Eventually<void>;

/** A gateway sends this address in `X-Forwarded-For` to ask about the callers from other machines. */
const anyRemoteCaller = 'remote';

const required = 'local_caller';

/** How long a gateway relies on a member that admits remote callers. The member can restart with other options. */
const admittedForMs = 1_000;

/** Returns the admission of a member whose operator has not chosen `right`. */
export function onlyLocalCallers(right: AnonymousRight): AnonymousAdmission {
  // With a shared token, `--anonymous read` would also make admin requests need a cluster secret.
  const option = right === 'write' ? '--anonymous write' : '--secure false';
  return (caller) => {
    const isRemote =
      caller.header('via')?.includes(remoteCallerMark) || caller.header('x-forwarded-for') === anyRemoteCaller;
    if (!isRemote) return;
    throw new RegistryError(
      'unauthorized',
      'This registry listens on loopback, so callers on other machines need a token. ' +
        `Start its members with --secure true and send a token, or open them to everybody with ${option}.`,
      { details: { required } },
    );
  };
}

/**
 * Returns the admission of a gateway in front of members on its own machine. The gateway combines the calls of its clients,
 * so it asks the members about remote callers in a call of its own.
 */
export function askingMembers(whoAmI: (options: ServedOptions) => Promise<unknown>): AnonymousAdmission {
  const source = { address: anyRemoteCaller, isProxy: false, hasToken: false };
  const ask = (authToken?: string): Promise<RegistryError | null> =>
    whoAmI({ source, authToken }).then(
      () => null,
      (error: RegistryError) => {
        if (error.details?.required === required) return error;
        // The members refuse the call itself in the same way if the caller lacks a token.
        if (error.code === 'unauthorized') return null;
        throw error;
      },
    );
  let admittedUntilMs = 0;
  let asking: Promise<RegistryError | null> | null = null;
  const admit = async (token: string | null): Promise<void> => {
    asking ??= ask().finally(() => {
      asking = null;
    });
    const withoutToken = await asking;
    if (withoutToken === null) admittedUntilMs = performance.now() + admittedForMs;
    const refusal = withoutToken !== null && token !== null ? await ask(token) : withoutToken;
    if (refusal) throw refusal;
  };
  return (caller) => {
    if (performance.now() < admittedUntilMs || isLoopback(plainAddress(caller.socket.remoteAddress ?? ''))) return;
    return admit(tokenOf(caller));
  };
}
