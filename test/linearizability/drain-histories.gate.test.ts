import { expect, test } from 'vitest';
import { checkHistory } from './checker.ts';
import { type DrainInput, type DrainOutput, drainsModel } from './models/drains.ts';
import { HistoryRecorder } from './recorder.ts';

test.each([
  { response: 'too_few', isUndone: true, seen: [], verdict: 'linearizable' },
  { response: 'ok', isUndone: true, seen: ['a'], verdict: 'linearizable' },
  { response: 'too_few', isUndone: true, seen: ['a'], verdict: 'not-linearizable' },
  { response: 'ok', isUndone: false, seen: ['a', 'b'], verdict: 'not-linearizable' },
] as const)(
  'a second drain that gets $response, after which $seen drain, is $verdict',
  ({ response, isUndone, seen, verdict }) => {
    const recorder = new HistoryRecorder<DrainInput, DrainOutput>();
    recorder.call('first', { type: 'drain', service: 'web', id: 'b', spare: 1 }).returned({ type: 'ok' });
    const second = recorder.call('second', { type: 'drain', service: 'web', id: 'a', spare: 1 });
    if (isUndone) recorder.call('first', { type: 'undo', service: 'web', id: 'b' }).returned({ type: 'ok' });
    second.returned({ type: response });
    recorder.call('first', { type: 'look', service: 'web' }).returned({ type: 'draining', ids: [...seen] });
    expect(checkHistory(recorder.history(), drainsModel).verdict).toBe(verdict);
  },
);
