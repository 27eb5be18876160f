import { expect, test } from 'vitest';
import { checkHistory } from './checker.ts';
import { type LockInput, type LockOutput, locksModel } from './models/locks.ts';
import { HistoryRecorder } from './recorder.ts';

/** A step without an output got no response. */
type Step = readonly [LockInput, LockOutput?];

const claim = (id: string, queue = true): LockInput => ({ type: 'claim', lock: 'job', claim: id, queue });
const look = (id: string): LockInput => ({ type: 'look', lock: 'job', claim: id });
const release = (id: string): LockInput => ({ type: 'release', lock: 'job', claim: id });
const held = (token: number): LockOutput => ({ type: 'held', token });
const waiting = (ahead: number): LockOutput => ({ type: 'waiting', ahead });
const released: LockOutput = { type: 'released' };

const threeClaims: readonly Step[] = [
  [claim('a'), held(5)],
  [claim('b'), waiting(1)],
  [claim('c'), waiting(2)],
];

function verdictAfterThreeClaims(steps: readonly Step[]): string {
  const recorder = new HistoryRecorder<LockInput, LockOutput>();
  for (const [input, output] of [...threeClaims, ...steps]) {
    const call = recorder.call(input.claim, input);
    if (output) call.returned(output);
    else call.unknown();
  }
  return checkHistory(recorder.history(), locksModel).verdict;
}

test.each<[string, ...Step[]]>([
  ['a handover to the next claim', [release('a'), released], [look('b'), held(6)], [look('c'), waiting(1)]],
  ['a handover after a release without a response', [release('a')], [look('b'), waiting(1)], [look('b'), held(9)]],
  ['a repeated claim that keeps its place', [claim('b'), waiting(1)], [claim('a'), held(5)]],
  ['a refusal of a claim that does not wait', [claim('d', false), { type: 'refused' }]],
])('the model of locks accepts %s', (_, ...steps) => {
  expect(verdictAfterThreeClaims(steps)).toBe('linearizable');
});

test.each<[string, ...Step[]]>([
  ['two holders', [look('b'), held(6)]],
  ['a claim that overtakes another', [release('a'), released], [look('c'), held(6)]],
  ['a fencing token that repeats', [release('a'), released], [look('b'), held(5)]],
  ['a holder whose token changes', [release('b'), released], [look('a'), held(6)]],
  ['a claim that is lost', [look('a'), { type: 'absent' }]],
])('the model of locks rejects %s', (_, ...steps) => {
  expect(verdictAfterThreeClaims(steps)).toBe('not-linearizable');
});
