import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import { BlockDecoder, BlockEncoder } from '../../state/instance-encoding/instance-blocks.ts';
import { parseInstanceLine } from '../../state/instance-encoding/instance-lines.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import { textsOf } from '../../state/registry/catalog/packed-registration.ts';
import { isKept, type Omission, omissionsIn, withPlaceholders } from './omitted-events.ts';

/*
 * The text format of stored events. A page begins with `blockMark` and one line with the own values of all its events. One
 * block with their instances follows (`instance-blocks.ts`).
 *
 * Old histories are in lines instead. Each event has one JSON line with its own
 * values, and one line with its instance. A third line has the instance before the change, if there was one and it differs.
 * If only the status differs, a compact page has `{}` in place of the registration in that third line.
 *
 * Either form can follow a line that begins with `omissionMark`, and lists the omitted events (`omitted-events.ts`).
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

const blockMark = '#';
const omissionMark = '=';

/** The values of `Own` follow each other in one flat array, which V8 parses faster than an array for each event. */
const valuesPerEvent = 7;

export function encodePage(events: readonly RegistryEvent[]): string {
  const omissions = omissionsIn(events);
  const kept = omissions.length > 0 ? events.filter(isKept) : events;
  const text = kept.length > 0 ? encodeBlock(kept) : '';
  return omissions.length > 0 ? `${omissionMark}${JSON.stringify(omissions)}\n${text}` : text;
}

/** The revision and the time of an event are stored as differences to the event before it. */
function encodeBlock(events: readonly RegistryEvent[]): string {
  const encoder = new BlockEncoder();
  const values: unknown[] = [];
  let last = { revision: 0, atMs: 0 };
  for (const event of events) {
    const { type, revision, atMs, instance, previous, serviceSize, actor, reason } = eventHeaderOf(event);
    const kind = previous === null ? 'none' : previous === instance ? 'same' : 'other';
    values.push(type, revision - last.revision, atMs - last.atMs, kind, serviceSize, actor, reason);
    encoder.addHeader(instance, textsOf(instance.registration));
    if (previous && kind === 'other')
      encoder.addHeader(
        previous,
        previous.registration === instance.registration ? null : textsOf(previous.registration),
      );
    last = event;
  }
  return `${blockMark}${JSON.stringify(values)}\n${encoder.takeLines().join('')}`;
}

function decodeBlock(lines: readonly string[], isOther: (line: string) => boolean): readonly RegistryEvent[] {
  const values = JSON.parse((lines[0] ?? '').slice(blockMark.length)) as readonly unknown[];
  const decoder = new BlockDecoder();
  decoder.begin(lines[1] ?? '');
  const events: RegistryEvent[] = [];
  let [revision, atMs, next] = [0, 0, 2];
  for (let at = 0; at < values.length; at += valuesPerEvent) {
    revision += values[at + 1] as number;
    atMs += values[at + 2] as number;
    const line = lines[next++] ?? '';
    const previousLine = values[at + 3] === 'other' ? (lines[next++] ?? '') : null;
    if (isOther(line)) {
      decoder.skip(line);
      if (previousLine !== null) decoder.skip(previousLine);
      continue;
    }
    const own = values.slice(at, at + valuesPerEvent) as unknown as Own;
    const instance = decoder.read(line);
    const previous = previousLine !== null ? decoder.read(previousLine) : own[3] === 'same' ? instance : null;
    events.push(toEvent(own, instance, previous, revision, atMs));
  }
  return events;
}

/**
 * @param names if this is not empty, events whose service name and instance id are not in it may be omitted
 * @throws Error if the text is damaged
 */
export function decodeEvents(text: string, names: readonly string[] = []): readonly RegistryEvent[] {
  if (!text.startsWith(omissionMark)) return decodeKept(text, names);
  const end = text.indexOf('\n');
  const kept = decodeKept(text.slice(end + 1), names);
  return names.length > 0
    ? kept
    : withPlaceholders(kept, JSON.parse(text.slice(omissionMark.length, end)) as Omission[]);
}

function decodeKept(text: string, names: readonly string[]): readonly RegistryEvent[] {
  const lines = text.split('\n');
  const quoted = names.map((name) => JSON.stringify(name));
  const isOther = (line = '') => quoted.length > 0 && !quoted.some((name) => line.includes(name));
  if (text.startsWith(blockMark)) return decodeBlock(lines, isOther);
  const events: RegistryEvent[] = [];
  for (let at = 0; at < lines.length - 1;) {
    if (isOther(lines[at + 1])) {
      // This skips to the next event. Only the first line of an event is an array that begins with a string.
      do at++;
      while (at < lines.length - 1 && lines[at]?.[1] !== '"');
      continue;
    }
    const own = JSON.parse(lines[at++] ?? '') as Own;
    const [, revision, atMs, kind] = own;
    const instance = parseInstanceLine(lines[at++] ?? '');
    const known = kind === 'compact' ? instance.registration : undefined;
    const previous = kind === 'none' ? null : kind === 'same' ? instance : parseInstanceLine(lines[at++] ?? '', known);
    events.push(toEvent(own, instance, previous, revision, atMs));
  }
  return events;
}

/** JSON has `null` in place of an absent value. */
function toEvent(own: Own, instance: Instance, previous: Instance | null, revision: number, atMs: number) {
  const [serviceSize, actor, reason] = [own[4] ?? undefined, own[5] ?? undefined, own[6] ?? undefined];
  return { type: own[0], revision, atMs, instance, previous, serviceSize, actor, reason };
}
