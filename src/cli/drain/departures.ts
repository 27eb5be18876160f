/** The registry guards only listed instances. But an instance that has just left may register again at any moment. */

import { shortfallOf } from '../../model/drains/guard.ts';
import { tooFewInstances } from '../../model/drains/refusal.ts';
import { shortFailureMs } from '../../model/drains/runs.ts';
import { isNodeInstance, nodeKey, nodeNameOf } from '../../model/nodes/nodes.ts';
import type { InstanceRecord } from '../../model/records.ts';
import { downSince, recordOf } from './succession.ts';
import type { TargetContext } from './target.ts';

/** The removals of this time are enough to recognise a crash loop. */
const lookBackMs = 10 * shortFailureMs;

/**
 * @param since since when the removed instance has been down
 * @param others the listed instances of its service
 * @throws the guard's refusal if that time is short, and the service cannot spare the instance
 */
export function guardDeparture(
  removed: InstanceRecord,
  since: string,
  others: readonly InstanceRecord[],
  { request, wallMs }: TargetContext,
): void {
  const { id } = removed;
  const leftMs = Date.parse(since) + shortFailureMs - wallMs();
  const shortfall = leftMs > 0 && shortfallOf([...others, removed], [id], request.min_up);
  if (!shortfall) return;
  const failing = { id, since };
  throw tooFewInstances({ ...shortfall, impossible: false, failing, retry_in: Math.ceil(leftMs / 1_000) });
}

/**
 * Applies `guardDeparture` to each instance that has left a node in use, such as a container that is being replaced.
 * @param listed the instances of the node, including its own
 */
export async function guardDeparturesOfNode(listed: readonly InstanceRecord[], context: TargetContext): Promise<void> {
  const { client, request, wallMs, stopped: signal } = context;
  const own = listed.find(isNodeInstance);
  const node = own && nodeNameOf(own);
  if (request.force || !node || own.draining) return;
  const since = new Date(wallMs() - lookBackMs).toISOString();
  const { changes } = await client.history(
    { metadata: { [nodeKey]: node }, types: ['deregistered', 'expired'], since, limit: 1_000 },
    { signal },
  );
  const recent = changes.filter(({ at }) => wallMs() - Date.parse(at) < shortFailureMs);
  const absent = recent.filter(
    ({ record }) => !listed.some(({ name, id }) => name === record.name && id === record.id),
  );
  for (const name of new Set(absent.map(({ record }) => record.name))) {
    const instances = await client.getInstances(name, {}, { signal });
    const removals = changes.filter(({ record }) => record.name === name);
    for (const removal of absent.filter(({ record }) => record.name === name)) {
      const removed = { ...recordOf(removal), draining: undefined };
      guardDeparture(removed, downSince(removal, removals, false), instances, context);
    }
  }
}
