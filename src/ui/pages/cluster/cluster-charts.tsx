import { useSignal } from '@preact/signals';
import type { FigureHistory, LoadFigure } from '../../../shared/model/figures.ts';
import { clockTime } from '../../parts/time.tsx';
import { short, size } from './cluster-units.ts';
import { type ChartLine, LineChart } from './line-chart.tsx';

interface Charted {
  readonly figure: LoadFigure;
  readonly title: string;
  readonly show: (value: number) => string;
}

const charted: readonly Charted[] = [
  { figure: 'heartbeats_per_second', title: 'Heartbeats, all members', show: (value) => `${short(value)} /s` },
  { figure: 'writes_per_second', title: 'Writes, all members', show: (value) => `${short(value)} /s` },
  { figure: 'commit_ms', title: 'Commit p99', show: (value) => `${short(value)} ms` },
  { figure: 'event_loop_delay_ms', title: 'Event loop delay p99', show: (value) => `${short(value)} ms` },
  { figure: 'watchers', title: 'Watchers', show: short },
  { figure: 'memory_bytes', title: 'Memory', show: size },
];

interface ChartsProps {
  readonly history: FigureHistory;
  /** The charts highlight the line of this member, and show its values as numbers. */
  readonly member: string;
}

/** Draws charts of the load of all members over time. */
export function Charts({ history, member }: ChartsProps) {
  /** The index of the sample under the pointer. All charts share it. */
  const pointed = useSignal<number | null>(null);
  const others = Object.keys(history.members).filter((id) => id !== member);
  const ids = [...others, member];
  return (
    <div class="charts">
      {charted.map(({ figure, title, show }) => {
        const lines: readonly ChartLine[] =
          figure === 'heartbeats_per_second' || figure === 'writes_per_second'
            ? [history[figure]]
            : ids.map((id) => history.members[id]?.[figure] ?? []);
        const own = lines.at(-1) ?? [];
        const value = own[pointed.value ?? own.length - 1] ?? null;
        const known = own.filter((each) => each !== null);
        const agoMs = (own.length - 1 - (pointed.value ?? 0)) * history.interval_seconds * 1_000;
        const at = pointed.value === null ? null : new Date(Date.parse(history.to) - agoMs).toISOString();
        return (
          <figure key={figure}>
            <figcaption>
              {title}{' '}
              {at ? (
                <time class="soft" dateTime={at}>
                  at {clockTime(at)}
                </time>
              ) : (
                known.length > 0 && <span class="soft">peak {show(Math.max(...known))}</span>
              )}
              <b>{value === null ? '–' : show(value)}</b>
            </figcaption>
            <LineChart
              lines={lines}
              pointed={pointed.value}
              onPoint={(position) => {
                pointed.value = position;
              }}
            />
          </figure>
        );
      })}
    </div>
  );
}
