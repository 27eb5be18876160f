import { type Sliced, slice } from '../../base/slices.ts';
import { shortLine } from '../../base/text/printable.ts';
import { maxReasonCharacters } from '../../model/causes/reasons.ts';
import { hasNoAddress, noAddressReasonKey } from '../../model/consul/meta.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import { labelOf, listOf } from './sentences.ts';
import type { Timeline } from './timeline.ts';

const maxReasons = 3;

/** Names the instances without an address, with the reasons that their agents have recorded. Older agents record none. */
export function* describingNoAddress(
  catalog: ReadonlyCatalog,
  service: string,
  timeline: Timeline,
): Sliced<readonly string[]> {
  const byReason = new Map<string, string[]>();
  for (const instance of catalog.service(service)?.instances() ?? []) {
    if (slice.isOver()) yield;
    const meta = instance.registration.compat?.consul?.meta;
    if (!meta || !hasNoAddress(meta) || !timeline.includes(instance)) continue;
    const reason = meta[noAddressReasonKey] ?? '';
    const labels = byReason.get(reason) ?? [];
    labels.push(labelOf(instance));
    byReason.set(reason, labels);
  }
  return [...byReason].slice(0, maxReasons).map(([reason, labels]) => {
    const subject = labels.length > 1 ? `Instances ${listOf(labels)} have` : `Instance ${listOf(labels)} has`;
    return `${subject} no address${reason ? `, because ${shortLine(reason, maxReasonCharacters)}` : ''}.`;
  });
}
