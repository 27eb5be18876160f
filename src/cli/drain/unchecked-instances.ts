/** An instance that nothing checks stays up after its process has ended, so a restart probes it before it relies on it. */

import { isNotChecked } from '../../shared/model/checks/not-checked.ts';
import { environmentOf, whyNotCounted } from '../../shared/replicated/drains/guard.ts';
import { agentCheckId } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { addressIf } from './ports.ts';
import type { TargetContext } from './target.ts';

/** Each run of a rollout repeats its probes while it waits, so it does not probe all instances of a large service. */
const maxProbed = 50;

export interface ProbedInstances {
  readonly dead: readonly InstanceRecord[];
  /** The probe cannot show whether the processes of these instances run. */
  readonly unclear: readonly InstanceRecord[];
}

/**
 * The port of `own` shows what a probe can tell. If that port refuses too, the service may have no TCP port.
 * @param others the instances of the service that the restart does not stop
 */
export async function probeUnchecked(
  own: InstanceRecord,
  others: readonly InstanceRecord[],
  { answers, refuses }: TargetContext,
): Promise<ProbedInstances> {
  const unchecked = others.filter(
    (each) =>
      isNotChecked(each) &&
      environmentOf(each) === environmentOf(own) &&
      [null, 'warning'].includes(whyNotCounted(each)),
  );
  if (unchecked.length === 0) return { dead: [], unclear: [] };
  const probe = async (record: InstanceRecord) => {
    if (await addressIf(record, answers)) return 'answers';
    // Unlike a silent machine, an instance without a port has not failed a probe.
    if (!(await addressIf(record, async () => true))) return undefined;
    return (await addressIf(record, refuses)) ? 'refuses' : 'silent';
  };
  const [ofOwn, ...results] = await Promise.all([own, ...unchecked.slice(0, maxProbed)].map(probe));
  const dead = unchecked.filter(({ checks }, at) => {
    if (results[at] === 'refuses') return ofOwn !== 'refuses';
    // The heartbeats of a host agent show that the machine runs, so the silence may come from a firewall.
    return results[at] === 'silent' && ofOwn === 'answers' && checks?.[0]?.id !== agentCheckId;
  });
  return { dead, unclear: unchecked.filter((each, at) => results[at] !== 'answers' && !dead.includes(each)) };
}
