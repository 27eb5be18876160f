import { useMemo } from 'preact/hooks';
import { formatDuration } from '../../../shared/base/text/formats.ts';
import type { Verdict } from '../../../shared/model/verdict.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { nowMs } from '../../live/clock.ts';
import { useHistory } from '../../live/environment.ts';
import { isLost, shownAtMs } from '../../live/freshness.ts';
import { markedSteps, stepsFrom } from '../../parts/marked-steps.ts';
import { clockOffsetMs, clockTime } from '../../parts/time.tsx';
import { count } from '../../parts/words.ts';
import { servingSteps } from './serving-steps.ts';
import './serving-chart.css';

/** The page reads the changes again after each change in the registry, so it reads only this many. */
const maxChanges = 200;

/** The chart covers the shortest of these times that has all known steps, or else the longest. */
const maxSeconds = 3_600;
const shorterSeconds = [120, 300, 900];

interface ServingChartProps {
  readonly name: string;
  readonly instances: readonly InstanceRecord[];
  readonly verdict: Verdict | undefined;
}

/** Plots how many instances of a service have served. The time of an alarm from callers has another colour. */
export function ServingChart({ name, instances, verdict }: ServingChartProps) {
  const { value: history } = useHistory({ services: [name], limit: maxChanges });
  const known = useMemo(() => (history ? servingSteps(instances, history) : []), [instances, history]);
  const clockMs = (isLost.value ? shownAtMs.value : nowMs.value) + clockOffsetMs.value;
  const endMs = Math.max(clockMs, known.at(-1)?.atMs ?? 0);
  const seconds = shorterSeconds.find((each) => endMs - each * 1_000 <= (known[0]?.atMs ?? 0)) ?? maxSeconds;
  const steps = stepsFrom(endMs - seconds * 1_000, markedSteps(known, verdict));
  const latest = steps.at(-1);
  const minimum = verdict?.min_up ?? 0;
  const peak = Math.max(0, ...steps.map(({ serving }) => serving));
  const top = Math.max(1, minimum, peak);
  const summary = history && `${count(latest?.serving ?? 0)} now, ${count(peak)} at the peak`;
  const percentAgo = (atMs: number): string => `${(endMs - atMs) / seconds / 10}%`;
  return (
    <section class="serving-chart">
      <div class="heading">
        <h2>Serving</h2>
        <span class="soft">{summary}</span>
      </div>
      <div
        class="serving-plot soft"
        role="img"
        aria-label={`Serving instances in the last ${formatDuration(seconds, 'exact')}`}
      >
        {steps.map(({ atMs, serving, hasFailingCalls }, i) => (
          <i
            key={i}
            class={serving === 0 ? 'bad' : serving < minimum || hasFailingCalls ? 'warn' : 'live'}
            title={`${count(serving)} from ${clockTime(new Date(atMs).toISOString())}`}
            style={{
              left: `calc(100% - 2px - ${percentAgo(atMs)})`,
              right: percentAgo(steps[i + 1]?.atMs ?? endMs),
              height: `${(100 * serving) / top}%`,
            }}
          />
        ))}
        {minimum > 0 && (
          <span class="minimum" style={{ bottom: `${(100 * minimum) / top}%` }}>
            min_up {count(minimum)}
          </span>
        )}
        <span class="highest">{count(top)}</span>
        <span class="zero">0</span>
        <span class="begin">{formatDuration(seconds, 'exact')} ago</span>
        <span class="end">now</span>
      </div>
    </section>
  );
}
