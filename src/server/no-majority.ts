import { resolve } from 'node:path';
import { shellWord } from '../shared/base/text/shell-word.ts';
import { names } from '../shared/model/advice/advice-text.ts';
import { findingsOf, has } from '../shared/model/advice/findings.ts';
import type { ClusterStatus } from '../shared/model/service.ts';
import { RegistryError } from '../shared/replicated/errors.ts';
import type { MemberOptions } from './config/options.ts';
import { flagsForMoved, movingAway, renderFlags } from './member-files.ts';

/**
 * Adds the missing members and the command for a recovery to an error, because retrying does not help an operator who has lost the
 * majority.
 * @param what the subject of the message, such as "A backup"
 * @returns `error` unchanged if a majority runs, or if the error has another cause
 */
export function explainNoMajority(
  error: unknown,
  what: string,
  status: ClusterStatus,
  options: MemberOptions,
): unknown {
  if (!(error instanceof RegistryError) || error.code !== 'service_unavailable') return error;
  const { node, members } = status;
  const voters = members.filter(({ voter }) => voter);
  const isAway = ({ reachable, role }: (typeof members)[number]) => !reachable || role === 'waiting';
  const missing = voters.filter(isAway).map(({ id }) => id);
  const takesPart =
    members.some((each) => each.id === node && !isAway(each)) && !has(findingsOf(status), 'removed', node);
  if (!takesPart || missing.length * 2 < voters.length) return error;
  const [does, them, their] = missing.length === 1 ? ['does', 'it', 'its'] : ['do', 'them', 'their'];
  const others = members.some((each) => each.id !== node && !isAway(each));
  const compare = others ? ' Another member can have newer data: see docs/recovery.md.' : '';
  return new RegistryError(
    'service_unavailable',
    `${what} needs a majority of the voters, but ${names(missing)} ${does} not take part. Start ${them}, or restore the connection. ` +
      `Only if ${their} data is lost for good, stop all members, and begin a new cluster with the data of ${node}.${compare} ` +
      `To do so, run "${recoverCommand(options)}" on the machine of ${node}.`,
  );
}

function recoverCommand(options: MemberOptions): string {
  const { dataDir, host, restPort, grpcPort, peerPort, authTokens, isFromSetup } = options;
  if (isFromSetup) return `chora-manifest setup --restore ${shellWord(resolve(dataDir))}`;
  const { command, target } = movingAway(dataDir);
  // `recover` finds the files in the old directory, but not the flags of this process.
  const own = {
    ...{ host, 'rest-port': restPort, 'grpc-port': grpcPort, 'peer-port': peerPort },
    ...(authTokens && { 'auth-token-file': 'FILE' }),
  };
  const flags = { from: target, 'data-dir': resolve(dataDir), ...(flagsForMoved(dataDir, target).config ? {} : own) };
  return `${command} && chora-manifest recover ${renderFlags(flags)}`;
}
