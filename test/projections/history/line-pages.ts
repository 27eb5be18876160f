import type { RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import { lineOf } from '../../../src/state/instance-encoding/instance-lines.ts';

/** Encodes a page in lines, as old histories store their pages. `event-page.ts` describes the form. */
export function encodeLines(events: readonly RegistryEvent[], isCompact = false): string {
  let text = '';
  for (const { type, revision, atMs, instance, previous, serviceSize = null, actor = null, reason } of events) {
    const other = isCompact && previous?.registration === instance.registration ? 'compact' : 'other';
    const kind = previous === null ? 'none' : previous === instance ? 'same' : other;
    const own = [type, revision, atMs, kind, serviceSize, actor];
    text += `${JSON.stringify(reason === undefined ? own : [...own, reason])}\n${lineOf(instance)}`;
    if (previous && kind === other) text += lineOf(previous, kind === 'compact' ? '{}' : undefined);
  }
  return text;
}
