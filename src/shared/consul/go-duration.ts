const secondsPer: Readonly<Record<string, number>> = {
  ns: 1e-9,
  us: 1e-6,
  µs: 1e-6,
  μs: 1e-6,
  ms: 1e-3,
  s: 1,
  m: 60,
  h: 3_600,
};

const part = /(\d+\.?\d*|\.\d+)(ns|[uµμ]s|ms|s|m|h)/gy;

/** Parses a duration in Go's format, such as `1m30s`. @returns `null` for any other text, and for a negative duration */
export function secondsOf(text: string): number | null {
  if (text === '0') return 0;
  if (text === '' || text.length > 64) return null;
  const parts = [...text.matchAll(part)];
  if (parts.map(([whole]) => whole).join('') !== text) return null;
  const seconds = parts.reduce((sum, [, amount, unit = '']) => sum + Number(amount) * (secondsPer[unit] ?? 0), 0);
  return Math.round(seconds * 1e9) / 1e9;
}

/** Formats a duration in Go's format, such as `1m30s`. */
export function durationText(seconds: number): string {
  const rounded = (amount: number): number => Number(amount.toFixed(9));
  if (seconds > 0 && seconds < 1) return `${rounded(seconds * 1_000)}ms`;
  const hours = seconds >= 3_600 ? `${Math.floor(seconds / 3_600)}h` : '';
  const minutes = seconds >= 60 ? `${Math.floor(seconds / 60) % 60}m` : '';
  return `${hours}${minutes}${rounded(seconds % 60)}s`;
}

const waitSeconds = { usual: 300, longest: 600 };

/** Returns how long a blocking query waits. @param seconds its parameter `wait`, or 0 if it has none */
export function waitMsOf(seconds: number): number {
  return Math.min(seconds || waitSeconds.usual, waitSeconds.longest) * 1_000;
}
