import { useEffect, useRef, useState } from 'preact/hooks';
import { isLost } from '../../live/freshness.ts';
import { isDark } from '../../parts/frame/theme.ts';

/** A line has one value for each sample. It has a gap where the value is `null`. */
export type ChartLine = readonly (number | null)[];

interface LineChartProps {
  /** The chart highlights the last line. */
  readonly lines: readonly ChartLine[];
  /** The chart marks the sample with this index. */
  readonly pointed: number | null;
  readonly onPoint: (position: number | null) => void;
}

const height = 56;

/** The lines keep this distance in pixels from the top and the bottom, so that their strokes are not cut off. */
const [top, bottom] = [4, 1];

/** Draws lines without axes. A chart library would take a fifth of the bytes that the page may load. */
export function LineChart({ lines, pointed, onPoint }: LineChartProps) {
  const canvas = useRef<HTMLCanvasElement>(null);
  const [width, setWidth] = useState(0);
  const steps = Math.max(1, ...lines.map(({ length }) => length - 1));
  useEffect(() => {
    const resized = new ResizeObserver(([entry]) => setWidth(entry?.contentRect.width ?? 0));
    if (canvas.current) resized.observe(canvas.current);
    return () => resized.disconnect();
  }, []);
  // The theme and a lost connection change the colours.
  useEffect(() => {
    if (canvas.current) draw(canvas.current, lines, width, steps);
  }, [lines, width, isDark.value, isLost.value]);
  return (
    <div
      class="chart"
      onPointerMove={({ offsetX }) => onPoint(Math.round(Math.min(1, Math.max(0, offsetX / (width || 1))) * steps))}
      onPointerLeave={() => onPoint(null)}
    >
      <canvas ref={canvas} />
      {pointed !== null && <i style={{ left: `${(pointed / steps) * 100}%` }} />}
    </div>
  );
}

/** @param steps the number of intervals between the first and the last sample */
function draw(canvas: HTMLCanvasElement, lines: readonly ChartLine[], width: number, steps: number): void {
  const context = canvas.getContext('2d');
  if (!context || !canvas.parentElement) return;
  // Setting the size also clears the canvas.
  canvas.width = width * devicePixelRatio;
  canvas.height = height * devicePixelRatio;
  context.scale(devicePixelRatio, devicePixelRatio);
  context.lineWidth = 1.5;
  context.lineJoin = 'round';
  // A canvas cannot use CSS variables, so the colours come from the computed style of its parent.
  const { color, borderBottomColor } = getComputedStyle(canvas.parentElement);
  const most = Math.max(1, ...lines.flat().map((value) => value ?? 0)) * 1.1;
  for (const [index, line] of lines.entries()) {
    context.strokeStyle = index === lines.length - 1 ? color : borderBottomColor;
    context.beginPath();
    for (const [position, value] of line.entries()) {
      if (value === null) continue;
      const [x, y] = [(position / steps) * width, height - bottom - (value / most) * (height - top - bottom)];
      if (line[position - 1] == null) context.moveTo(x, y);
      else context.lineTo(x, y);
    }
    context.stroke();
  }
}
