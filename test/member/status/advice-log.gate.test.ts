import type { Logger } from 'pino';
import { expect, test } from 'vitest';
import { AdviceLog } from '../../../src/member/status/advice-log.ts';

test('logs advice that lasts: once, when it changes, and when it no longer applies', () => {
  const lines: string[] = [];
  const logger = {
    warn: (text: string) => lines.push(text),
    info: ({ resolved }: { resolved: string }) => lines.push(`resolved: ${resolved}`),
  } as unknown as Logger;
  let advice: string | null = null;
  let nowMs = 0;
  const log = new AdviceLog(() => advice, logger);
  const linesAfter = (text: string | null, seconds: number) => {
    advice = text;
    for (const untilMs = nowMs + seconds * 1_000; nowMs < untilMs; nowMs += 100) log.tick(nowMs);
    return lines.splice(0);
  };
  // A member that starts.
  expect(linesAfter('Waiting for b.', 4)).toEqual([]);
  expect(linesAfter(null, 4)).toEqual([]);
  expect(log.isWarning).toBe(false);
  expect(linesAfter('no leader', 200)).toEqual(['no leader']);
  expect(log.isWarning).toBe(true);
  expect(linesAfter('no leader. No connection to b', 200)).toEqual(['no leader. No connection to b']);
  // The founded cluster elects a leader.
  expect(linesAfter('no leader', 4)).toEqual([]);
  expect(linesAfter(null, 200)).toEqual(['resolved: no leader. No connection to b']);
  expect(log.isWarning).toBe(false);
  const errors = ['b: timed out', 'b: EHOSTUNREACH'];
  const changing = Array.from({ length: 100 }, (_, i) => linesAfter(errors[i % 2] ?? null, 2)).flat();
  expect(changing).toHaveLength(1);
});
