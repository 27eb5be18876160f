import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { fillText } from './load/template.ts';
import type { ManifestSystem } from './systems/manifest-system.ts';
import { instancePath } from './workloads.ts';

/** This many instances are looked up to check that their heartbeats arrived. */
const samples = 20;

/**
 * Looks up some of the instances 0 to `count` - 1, to which `operations` heartbeats went in turn: whoever was
 * acknowledged shows it. A generator's threads do not advance equally, so the first half of what they did is looked at.
 * @throws Error that names one whose last heartbeat is older than `since`
 */
export async function expectHeardOf(
  manifest: ManifestSystem,
  count: number,
  since: Date,
  operations: number,
): Promise<void> {
  const reached = Math.min(count, Math.floor(operations / 2));
  for (let i = 0; i < samples; i++) {
    // wrk builds its first request only to check it, so the very first instance may have got no heartbeat.
    const path = fillText(instancePath, Math.floor(((i + 0.5) * reached) / samples));
    const response = await manifest.cluster.get(i % manifest.restTargets.length, path);
    const record = (await response.json()) as InstanceRecord;
    if (!response.ok || new Date(record.last_heartbeat) < since) {
      throw new Error(`${path} shows no heartbeat since ${since.toISOString()}: ${JSON.stringify(record)}`);
    }
  }
}
