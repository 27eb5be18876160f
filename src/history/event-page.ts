import type { RegistryEvent } from '../model/machine.ts';
import { instanceIn, lineOf } from '../registry/snapshot.ts';

/*
 * The text format of stored events. Each event has one JSON line with its own values, and one line with its instance. A
 * third line has the instance before the change, if there was one and it differs. If only the status differs, a compact
 * page has `{}` in place of the registration in that third line. Releases below feature level 9 cannot read compact pages.
 */

type Own = readonly [
  type: RegistryEvent['type'],
  revision: number,
  atMs: number,
  previous: 'none' | 'same' | 'other' | 'compact',
  serviceSize?: number | null,
  actor?: string | null,
  reason?: string,
];

export function encodeEvents(events: readonly RegistryEvent[], isCompact = false): string {
  let text = '';
  for (const { type, revision, atMs, instance, previous, serviceSize = null, actor = null, reason } of events) {
    const other = isCompact && previous?.registration === instance.registration ? 'compact' : 'other';
    const kind = previous === null ? 'none' : previous === instance ? 'same' : other;
    const own: Own = [type, revision, atMs, kind, serviceSize, actor];
    text += `${JSON.stringify(reason === undefined ? own : [...own, reason])}\n${lineOf(instance)}`;
    if (previous && kind === other) text += lineOf(previous, kind === 'compact' ? '{}' : undefined);
  }
  return text;
}

/**
 * @param names if this is not empty, events whose service name and instance id are not in it may be omitted
 * @throws Error if the text is damaged
 */
export function decodeEvents(text: string, names: readonly string[] = []): readonly RegistryEvent[] {
  const lines = text.split('\n');
  const events: RegistryEvent[] = [];
  const quoted = names.map((name) => JSON.stringify(name));
  const isOther = (line = '') => quoted.length > 0 && !quoted.some((name) => line.includes(name));
  for (let at = 0; at < lines.length - 1; ) {
    if (isOther(lines[at + 1])) {
      // This skips to the next event. Only the first line of an event is an array that begins with a string.
      do at++;
      while (at < lines.length - 1 && lines[at]?.[1] !== '"');
      continue;
    }
    const [type, revision, atMs, kind, serviceSize, actor, reason] = JSON.parse(lines[at++] ?? '') as Own;
    const instance = instanceIn(lines[at++] ?? '');
    const known = kind === 'compact' ? instance.registration : undefined;
    const previous = kind === 'none' ? null : kind === 'same' ? instance : instanceIn(lines[at++] ?? '', known);
    events.push({
      type,
      revision,
      atMs,
      instance,
      previous,
      serviceSize: serviceSize ?? undefined,
      actor: actor ?? undefined,
      reason,
    });
  }
  return events;
}
