import { live } from './live.ts';

/** Returns a day that breaks the same check, without the events and services that are not needed for that. */
export async function shorten(day: string, check: string, promises?: readonly number[]): Promise<string> {
  let lines = day.split('\n');
  const tryWith = async (fewer: readonly string[]) => {
    const breach = (await live(fewer.join('\n'), promises, check.endsWith('alert'))).breaches.find(
      (each) => each.check === check,
    );
    if (!breach) return;
    const end = Math.ceil(breach.atMs / 1_000);
    lines = [...fewer.slice(0, -1).filter((line) => !(Number.parseInt(line, 10) > end)), `${end}s end`];
  };
  await tryWith(lines);
  for (const line of lines.slice(1, -1).reverse()) {
    const isNeeded = lines.some((each) =>
      ['needs', 'calls', 'uses'].some((key) => each.includes(`${key}=${line.split(' ')[1]}`)),
    );
    if (!isNeeded) await tryWith(lines.filter((each) => each !== line));
  }
  return lines.join('\n');
}
