import { computed } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import { formatDuration } from '../../../shared/base/text/formats.ts';
import type { HistoryPage } from '../../../shared/model/history.ts';
import { nowMs } from '../../live/clock.ts';
import { clockOffsetMs } from '../../parts/time.tsx';
import { counted } from '../../parts/words.ts';
import './chart.css';

interface ChartProps {
  readonly page: HistoryPage;
  /** The chart marks this time with a vertical line. */
  readonly at?: string | undefined;
}

/** The chart has room for at least this many bars, so that a short history does not get very wide bars. */
const minBars = 60;
/**
 * With more intervals than this, the bars are widened. The API chooses the interval for the time up to the last change,
 * so after a quiet day the bars would be too thin to see.
 */
const maxBars = 240;
const labels = [0, 0.25, 0.5, 0.75];

const height = 40;

/** A bar has at least this height, so that a single change stays visible beside a burst of hundreds. */
const minHeight = 4;

/** Draws the number of changes over time as bars, and highlights the failures among them. */
export function Chart({ page, at }: ChartProps) {
  const stepMs = page.interval_seconds * 1_000;
  // Without new changes, the chart still advances once a minute. Otherwise an old failure would stay at the right edge
  // and look new.
  const quietMinutes = useMemo(() => {
    const readAtMs = nowMs.peek() + clockOffsetMs.peek();
    return computed(() => Math.trunc((nowMs.value + clockOffsetMs.value - readAtMs) / 60_000) || 0);
  }, [page]).value;
  const { startMs, bars } = useMemo(() => {
    const latestMs = Math.max(Date.now() + clockOffsetMs.peek(), Date.parse(page.intervals.at(-1)?.at ?? '') + 1 || 0);
    const endMs = Math.ceil(latestMs / stepMs) * stepMs;
    const bars = Math.max(minBars, Math.ceil((endMs - Date.parse(page.begins_at)) / stepMs));
    return { startMs: endMs - bars * stepMs, bars };
  }, [page, quietMinutes]);
  const width = 0.7 * Math.max(1, bars / maxBars);
  // Bars with failures are drawn last, because widened bars overlap and must not hide a failure.
  const failuresLast = page.intervals.toSorted((one, other) => Math.sign(one.failures) - Math.sign(other.failures));
  const most = Math.max(0, ...page.intervals.map(({ changes }) => changes));
  const timeOf = formatFor(stepMs, bars * stepMs);
  const positionOf = (time: string) => (Date.parse(time) - startMs) / stepMs;
  return (
    <div class="history-chart">
      <svg viewBox={`0 0 ${bars} ${height}`} preserveAspectRatio="none" aria-hidden="true">
        {failuresLast.map(({ at, changes, failures }) => {
          const total = Math.max(minHeight, Math.sqrt(changes / most) * height);
          const failed = failures > 0 ? Math.max(minHeight, (failures / changes) * total) : 0;
          const x = positionOf(at) + 0.15;
          return (
            <g key={at}>
              <title>
                {`${timeOf(Date.parse(at))}: ${counted(changes, 'change')}, ${counted(failures, 'failure')}`}
              </title>
              <rect x={x} width={width} y={height - total} height={total} />
              <rect class="failures" x={x} width={width} y={height - failed} height={failed} />
            </g>
          );
        })}
        {at && <path d={`M${Math.min(bars, positionOf(at))} 0v${height}`} />}
      </svg>
      <p class="soft">
        {labels.map((label) => (
          <span key={label}>{timeOf(startMs + label * bars * stepMs)}</span>
        ))}
      </p>
      <p class="spoken">{`At most ${counted(most, 'change')} in ${formatDuration(page.interval_seconds)}`}</p>
    </div>
  );
}

/**
 * Returns a time format for the labels. It has seconds if a bar is shorter than a minute, and the date if the chart
 * covers more than a day.
 */
function formatFor(stepMs: number, durationMs: number): (ms: number) => string {
  const { format } = new Intl.DateTimeFormat(undefined, {
    hourCycle: 'h23',
    hour: '2-digit',
    minute: '2-digit',
    ...(stepMs < 60_000 ? { second: '2-digit' } : {}),
    ...(durationMs > 86_400_000 ? { day: 'numeric', month: 'short' } : {}),
  });
  return format;
}
