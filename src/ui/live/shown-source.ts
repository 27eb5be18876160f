import type { SourceRecord } from '../../shared/replicated/sources/sources.ts';

const colours = { current: '', behind: 'warn', stale: 'bad' } as const;

export interface ShownSource {
  readonly state: string;
  readonly colour: string;
  /** The seconds since the last known sync. */
  readonly age: number;
}

/**
 * Only a leader advances the clock by which a source ages. Without a leader, the members repeat the last state and age.
 * @param unconfirmedMs the time since a leader last confirmed the record, or `null` while there is a leader
 */
export function shownSource(
  { state, age }: Pick<SourceRecord, 'state' | 'age'>,
  unconfirmedMs: number | null,
): ShownSource {
  if (unconfirmedMs === null) return { state, colour: colours[state], age };
  return { state: `was ${state}`, colour: colours[state] || 'soft', age: age + Math.max(0, unconfirmedMs) / 1_000 };
}
