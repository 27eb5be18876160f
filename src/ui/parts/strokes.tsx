import type { Status } from '../../shared/replicated/records.ts';
import './strokes.css';

interface StrokesProps {
  readonly up: number;
  readonly unhealthy: number;
  readonly unknown: number;
  /** The number of removed instances, which are drawn as dashed strokes. */
  readonly missing: number;
  /** If no instance is left to call, the unhealthy strokes are red instead of amber. */
  readonly isDown: boolean;
  readonly height?: number;
  /** Draws the strokes in groups of five, so that they are easy to count. */
  readonly isGrouped?: boolean;
}

/**
 * Draws one stroke for each instance. A serving instance has a full stroke, an unhealthy instance has a stroke that
 * is shifted down, and any other instance has only the two ends. Screen readers get the numbers from the text beside
 * it.
 */
export function Strokes({ isDown, height = 12, isGrouped = true, ...counts }: StrokesProps) {
  const paths = { up: '', unhealthy: '', unknown: '', missing: '' };
  const statuses = ['up', 'unknown', 'unhealthy', 'missing'] as const;
  let x = 1;
  let drawn = 0;
  for (const status of statuses) {
    for (let i = 0; i < counts[status]; i++) {
      if (isGrouped && drawn > 0 && drawn % 5 === 0) x += 2;
      paths[status] += strokeOf(status, x, height);
      x += 3;
      drawn++;
    }
  }
  return (
    <svg class={isDown ? 'strokes down' : 'strokes'} width={Math.max(2, x - 2)} height={height} aria-hidden="true">
      {statuses.map((status) => paths[status] && <path key={status} class={status} d={paths[status]} />)}
    </svg>
  );
}

function strokeOf(status: Status | 'missing', x: number, height: number): string {
  if (status === 'up') return `M${x} 0v${height}`;
  if (status === 'missing') return `M${x} 0v${height * 1.5}`;
  if (status === 'unhealthy') return `M${x} ${height / 2}v${height}`;
  return `M${x} 0v3M${x} ${height - 3}v3`;
}
