/** The journal has what the programs of the installation did. The functions below return the entries that break a promise. */

import { readFileSync } from 'node:fs';

interface Action {
  readonly type: 'done' | 'failed';
  readonly program: string;
  readonly action: string;
  readonly id: string;
  readonly fromMs: number;
  readonly toMs: number;
  /** A call or a lookup notes the environments of the instances that it got. */
  readonly reached?: readonly string[];
  readonly error?: string;
}

interface Receipt {
  readonly type: 'received';
  readonly program: string;
  readonly id: string;
}

interface Holding {
  readonly type: 'acquired' | 'released';
  readonly program: string;
  readonly lock: string;
  readonly token: number;
}

export type Entry = Action | Receipt | Holding;

/** A host has neither a registry nor DNS while its own agent or gateway restarts. */
export interface Outage {
  readonly host: string;
  readonly fromMs: number;
  readonly toMs: number;
}

/** Omits the last line if a program is still writing it. */
export function readJsonLines<Line>(path: string): Line[] {
  const lines = readFileSync(path, 'utf8').split('\n');
  return lines.slice(0, -1).map((line) => JSON.parse(line));
}

export const actionsIn = (journal: readonly Entry[], type: Action['type']): Action[] =>
  journal.filter((entry): entry is Action => entry.type === type);

/** The name of a program begins with the name of its host. */
export const hostOf = (program: string): string => program.replace(/-.*/, '');

/** A call by name does not pass the agent or the gateway, so an outage does not excuse its failure. */
export function unexcusedFailures(journal: readonly Entry[], outages: readonly Outage[]): Action[] {
  return actionsIn(journal, 'failed').filter(
    ({ program, action, fromMs, toMs }) =>
      ['get', 'post'].includes(action) ||
      !outages.some((outage) => outage.host === hostOf(program) && fromMs <= outage.toMs && toMs >= outage.fromMs),
  );
}

/** Returns the POSTs that got a response, and did not arrive exactly once. */
export function postsNotReceivedOnce(journal: readonly Entry[]): Action[] {
  const counts = new Map<string, number>();
  for (const entry of journal) if (entry.type === 'received') counts.set(entry.id, (counts.get(entry.id) ?? 0) + 1);
  return actionsIn(journal, 'done').filter(({ action, id }) => action === 'post' && counts.get(id) !== 1);
}

/** Returns each acquisition that came while another program held the lock, or whose fencing token did not grow. */
export function secondHolders(journal: readonly Entry[]): (readonly [earlier: Holding, later: Holding])[] {
  const latest = new Map<string, Holding>();
  return journal.flatMap((entry) => {
    if (!('lock' in entry)) return [];
    const earlier = latest.get(entry.lock);
    latest.set(entry.lock, entry);
    if (!earlier || entry.type === 'released') return [];
    return earlier.type === 'acquired' || earlier.token >= entry.token ? [[earlier, entry] as const] : [];
  });
}
