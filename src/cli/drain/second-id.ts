/** An old id without heartbeats never expires, because its checks reach the new process. That process then has two ids. */

import { shellWord } from '../../shared/base/text/shell-word.ts';
import { isProbed, needsHeartbeats } from '../../shared/model/checks/checks.ts';
import { apartFrom } from '../../shared/model/drains/servers.ts';
import { endpointOf } from '../../shared/model/endpoints.ts';
import type { InstanceRecord } from '../../shared/model/records.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { isAtSiteOf } from './succession.ts';
import type { DrainRequest } from './target.ts';

const labelOf = ({ name, id }: InstanceRecord): string => `${name}/${id}`;

function probedHostsOf({ checks = [] }: InstanceRecord): readonly (string | undefined)[] {
  return checks.filter(isProbed).map(({ target }) => endpointOf(target)?.host);
}

function hasOwnHost(one: InstanceRecord, other: InstanceRecord): boolean {
  return probedHostsOf(one).some((host) => !probedHostsOf(other).includes(host));
}

/** Heartbeats or a source would remove an old id. Peers behind a load balancer can be probed at their own hosts. */
function mayBeOneProcess(older: InstanceRecord, newer: InstanceRecord): boolean {
  if (needsHeartbeats(older) || older.source || !isAtSiteOf(older, newer)) return false;
  return !(hasOwnHost(older, newer) && hasOwnHost(newer, older));
}

/** @throws CommandError if the process of `own` may keep its traffic under another id. That id may also be a peer. */
export function refuseSecondId(own: InstanceRecord, instances: readonly InstanceRecord[], request: DrainRequest): void {
  if (request.force) return;
  for (const other of apartFrom(own, instances)) {
    const [older, newer] = own.lease_id < other.lease_id ? [own, other] : [other, own];
    if (other.id === own.id || other.draining || !mayBeOneProcess(older, newer)) continue;
    throw new CommandError(
      `${labelOf(other)} has the same address as ${labelOf(own)} and is not drained, so the command may stop a process that has traffic`,
      exitCodes.tooFewInstances,
      `if both ids are one process, run "chora-manifest deregister ${shellWord(labelOf(older))}", and restart it with the id ${newer.id}. If they are two processes, give each one heartbeats or a check of its own host, or add --force, which also ignores min_up`,
    );
  }
}
