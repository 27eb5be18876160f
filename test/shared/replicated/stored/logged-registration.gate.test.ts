import { describe, expect, test } from 'vitest';
import {
  registrationFromJson,
  registrationToJson,
} from '../../../../src/shared/replicated/stored/logged-registration.ts';
import { heapUsed } from '../../../garbage.ts';
import { captureOf, instancesIn, MachineDriver, registration } from '../../../harness/machine-driver.ts';
import { isLongRun } from '../../../long-run.ts';

const billing = registration('billing', 'one', { tags: ['a'], note: 'ü, 語 and \ud800' });
const json = registrationToJson(billing);

describe('a registration in the log', () => {
  test('comes back as it was, and looks like any other', () => {
    const logged = registrationFromJson(json);
    expect(logged).toEqual(billing);
    expect(JSON.stringify(logged)).toBe(json);
    expect({ ...logged }).toStrictEqual(billing);
  });

  test('is written as it was read, whatever this version would have written', () => {
    const other = json.replace('{', '{ "of_a_later_version":1,');
    const logged = registrationFromJson(other);
    expect(logged).toEqual(billing);
    expect(registrationToJson(logged)).toBe(other);
  });

  test.each([
    ['an escape that JSON.stringify does not write', '"one"', '"\\u006fne"'],
    ['a field that occurs twice', '"id":', '"id":"other","id":'],
    ['another order of fields', '"name":"billing","id":"one"', '"id":"one","name":"billing"'],
    ['numbers as interface types', '"interfaces":{', '"interfaces":{"2":"b","1":"a",'],
    ['an optional field', ',"metadata":', ',"permanent":true,"metadata":'],
    ['a number with a fraction of zero in its metadata', '"tags":', '"shard":1.0,"tags":'],
  ])('keeps its exact text with %s', (_, usual, unusual) => {
    const other = json.replace(usual, unusual);
    expect(other).not.toBe(json);
    for (const text of [other, json, other]) expect(registrationToJson(registrationFromJson(text))).toBe(text);
  });

  test.runIf(isLongRun)('keeps no text of its own if it shares its metadata', () => {
    const metadata = { description: 'x'.repeat(1_500) };
    const before = heapUsed();
    const all = Array.from({ length: 5_000 }, (_, i) =>
      registrationFromJson(JSON.stringify(registration('billing', `i-${i}`, metadata))),
    );
    expect((heapUsed() - before) / all.length).toBeLessThan(750);
  });

  test.runIf(isLongRun)('does not keep the chunk of a snapshot that it was read from', () => {
    const before = heapUsed();
    const all = Array.from({ length: 50 }, (_, shard) => {
      const text = JSON.stringify(registration('billing', 'one', { shard }));
      return registrationFromJson(text.padEnd(200_000).slice(0, text.length));
    });
    expect((heapUsed() - before) / all.length).toBeLessThan(50_000);
  });

  test.each([{ name: null }, { version: 5 }, { interfaces: null }, { metadata: null }, { ttl: 10 }])(
    'is refused with %j',
    (wrong) => {
      expect(() => registrationFromJson(JSON.stringify({ ...billing, ...wrong }))).toThrow('is incomplete');
    },
  );

  test('holds the fields of a registration and no others', () => {
    const record = { ...billing, status: 'up', lease_id: 7 };
    expect(registrationToJson(record)).toBe(json);
  });
});

test('a registration goes from the log into the snapshots that follow without being encoded again', () => {
  const driver = new MachineDriver();
  driver.register('billing', 'one');
  const { registration: listed } = driver.state.catalog.find('billing', 'one') ?? { registration: billing };
  driver.heartbeat(1);
  // The same object, and so the text that it keeps.
  expect(instancesIn(captureOf(driver.state))[0]?.registration).toBe(listed);
  expect(registrationToJson(listed)).toBe(registrationToJson(registration('billing', 'one')));
});
