import { expect, test } from 'vitest';
import { putOfInstance } from '../../../../src/shared/model/sources/instance-puts.ts';
import { parseSourceChange, withoutRefused } from '../../../../src/shared/model/validation/source-requests.ts';
import type { SourcePut } from '../../../../src/shared/replicated/sources/source-commands.ts';
import { asCopy } from '../../../../src/shared/replicated/sources/source-puts.ts';
import {
  memoryOf,
  registrationFromJson,
  registrationToJson,
} from '../../../../src/shared/replicated/stored/logged-registration.ts';
import { decodeClientCommand, encodeCommand } from '../../../../src/state/registry/commands.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { changing } from '../../../state/registry/sources/source-commands.ts';
import { randomPut } from './random-puts.ts';

const sampleSize = 1_500;

/** Returns those puts of a random sample that the receiving member accepts. */
function acceptedPuts(seed: number): SourcePut[] {
  const random = new SeededRandom(seed);
  return Array.from({ length: sampleSize }, () => randomPut(random, 'prod')).flatMap((put) => {
    const { change } = parseSourceChange({ name: 'prod', lease_id: 1, put: [put] });
    return withoutRefused(change.put, (each) => putOfInstance('prod', each), []);
  });
}

test.each([1, 2, 3])('the receiving member refuses every put that the leader would refuse (seed %i)', (seed) => {
  const puts = acceptedPuts(seed);
  expect(puts.length).toBeGreaterThan(sampleSize / 5);
  expect(puts.length).toBeLessThan(sampleSize * (4 / 5));
  for (const put of puts) {
    const bytes = encodeCommand('request', changing('prod', 1, { puts: [put] }));
    const text = registrationToJson(put.registration).slice(0, 500);
    expect(() => decodeClientCommand('request', bytes), text).not.toThrow();
  }
});

test('a copy equals the registration that a snapshot restores from its text', () => {
  for (const { registration } of acceptedPuts(4)) {
    const copy = asCopy(registrationFromJson(registrationToJson(registration)), 7);
    const restored = registrationFromJson(registrationToJson(copy));
    expect(restored).toMatchObject({ datacenter: 'prod', distance: 7 });
    expect(Object.entries(copy)).toEqual(Object.entries(restored));
    expect(memoryOf(copy)).toBe(memoryOf(restored));
  }
});

test('a change whose doubts are all invalid equals a change without doubts, so that both have one request id', () => {
  const change = { name: 'prod', lease_id: 1, put: [], remove: [] };
  expect(parseSourceChange({ ...change, doubt: [{ name: 'web' }] }).change).toStrictEqual(change);
});
