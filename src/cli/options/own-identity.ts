import { bearerToken } from '../../client/calls/token.ts';
import type { IdentityRecord } from '../../shared/model/access/token-service.ts';
import { type ConnectionFlags, membersIn, readCa, tokenOf } from './connection-options.ts';
import { parseDurationMs } from './flag-values.ts';
import { identityAt } from './member-token.ts';

/** Asks the members which identity and rights the command's token has. @throws RegistryError */
export async function fetchIdentity(flags: ConnectionFlags): Promise<IdentityRecord> {
  const timeoutMs = parseDurationMs(flags.timeout, '--timeout');
  const options = { timeoutMs, ca: readCa(flags), authToken: await bearerToken(await tokenOf(flags)) };
  const asking = [...membersIn(flags).keys()].map((address) => identityAt(address, options));
  return Promise.any(asking).catch(({ errors }: AggregateError) => {
    throw errors.find(({ retryable }) => !retryable) ?? errors[0];
  });
}
