import { expect, test } from 'vitest';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import type { StoredMaintenance } from '../../../src/shared/replicated/maintenance.ts';
import type { Registration } from '../../../src/shared/replicated/records.ts';
import {
  memoryOf,
  registrationFromJson,
  registrationToJson,
  withText,
  written,
} from '../../../src/shared/replicated/stored/logged-registration.ts';
import { BlockDecoder, BlockEncoder } from '../../../src/state/instance-encoding/instance-blocks.ts';
import { lineOf, parseInstanceLine } from '../../../src/state/instance-encoding/instance-lines.ts';
import {
  bytesOf,
  captureOf,
  decodeCapture,
  instancesIn,
  MachineDriver,
  registration,
} from '../../harness/machine-driver.ts';
import { listed } from '../registry/instances.ts';

function encoded(instances: readonly Instance[]): string {
  const encoder = new BlockEncoder();
  for (const instance of instances) encoder.add(instance);
  return encoder.takeLines().join('');
}

function decoded(text: string): Instance[] {
  const [first = '', ...lines] = text.slice(0, -1).split('\n');
  const decoder = new BlockDecoder();
  decoder.begin(first);
  return lines.map((line) => decoder.read(line));
}

test('blocks and lines store every field of an instance', () => {
  // A new field fails to compile until it has a value here.
  const maintenance: Required<StoredMaintenance> = {
    draining: true,
    weight: 7,
    reason: 'a\tb',
    note: 'c\nd',
    drainedAtMs: 18,
    holders: ['operator', 'restart', 'node-restart'],
    run: { id: 'a', startedAtMs: 19, dueAtMs: 20, aliveUntilMs: 21, holdMs: 0, tookOver: true },
    nodeRun: { id: 'b', startedAtMs: 22, dueAtMs: 23, aliveUntilMs: 0, holdMs: 24, hasBooted: true },
    isNamed: true,
  };
  const checks = [{ id: 'alive', type: 'ttl', ttl: 5 }] as unknown as Registration['checks'];
  const full: Required<Instance> = {
    registration: { ...registration('web', 'full'), checks },
    leaseId: 11,
    status: 'unknown',
    registeredAtMs: 1_700_000_000_012,
    lastHeartbeatMs: 1_700_000_000_013,
    leaseRenewedAtMs: 14,
    lastHeartbeatIndex: 15,
    revision: 16,
    maintenance,
    checks: [{ status: 'passing', output: 'fine', sinceMs: 1, sinceLeaseMs: 2, revision: 3 }],
    leaderToken: 17,
    presumed: 'warning',
  };
  const instances = [
    listed('web', 'before', 20),
    full,
    listed('web', 'weighted', 3, { maintenance: { draining: false, weight: 0 } }),
    listed('web', 'after', 4),
  ];
  expect(decoded(encoded(instances))).toEqual(instances);
  expect(instances.map((instance) => parseInstanceLine(lineOf(instance).slice(0, -1)))).toEqual(instances);
});

const plain = written(registration('web', 'a', { description: 'shared' }));

test.each([
  ['plain text', plain],
  ['text outside Latin-1', written(registration('web', 'a', { description: '漢字' }))],
  ['long metadata', written(registration('web', 'a', { description: 'x'.repeat(3_000) }))],
  ['an interface named metadata', written({ ...registration('web', 'a'), interfaces: { CLI: 'a', metadata: 'b' } })],
  ['an optional field', written({ ...registration('web', 'a'), candidate: true })],
  ['a tab as white space', plain.replace('"id":', '"id":\t')],
  ['a tab in its metadata', plain.replace('"description":', '"description":\t')],
])('a registration with %s keeps its text and its estimate, however a member holds it', (_, json) => {
  const twice = (make: () => Registration) => [1, 2].map((lease) => listed('', '', lease, { registration: make() }));
  const fromLog = encoded(twice(() => registrationFromJson(json)));
  expect(encoded(twice(() => withText(JSON.parse(json), json)))).toBe(fromLog);
  const read = decoded(fromLog).map((instance) => instance.registration);
  expect(read.map(registrationToJson)).toEqual([json, json]);
  expect(read.map(memoryOf)).toEqual([1, 2].map(() => memoryOf(registrationFromJson(json))));
});

test('an end that the encoder has forgotten is written again', () => {
  const instances = Array.from({ length: 32_800 }, (_, i) =>
    listed('web', 'a', i, { registration: registration('web', 'a', { n: i % 32_780 }) }),
  );
  expect(decoded(encoded([...instances, ...instances.slice(-30)])).slice(-60)).toEqual([
    ...instances.slice(-30),
    ...instances.slice(-30),
  ]);
});

test('a snapshot has blocks only from their feature level on', () => {
  const machine = new MachineDriver();
  for (let i = 0; i < 300; i++) machine.register('web', `i-${i}`, { description: 'shared' });
  const snapshotAt = (featureLevel: number) => {
    machine.apply({ type: 'raise-level', featureLevel }, '');
    return bytesOf({ ...captureOf(machine.state), requests: [] });
  };
  const [lines, blocks] = [snapshotAt(levelFor.instanceBlocks - 1), snapshotAt(levelFor.instanceBlocks)];
  const instances = instancesIn(captureOf(machine.state));
  expect(lines.toString()).toContain(instances.map((instance) => lineOf(instance)).join(''));
  expect(blocks.toString().split('shared')).toHaveLength(2);
  expect(instancesIn(decodeCapture(blocks))).toEqual(instances);
});

test.each([
  ['a missing value', (text: string) => text.replace('"up",-2,', '"up",'), 'the wrong number of values'],
  ['an unknown end', (text: string) => text.replace('"up",0,', '"up",1,'), 'a registration that is missing'],
  ['a negative count', (text: string) => text.replace('"up",0,1,', '"up",0,-5,'), "'-4' is not a whole number"],
  ['a start without an id', (text: string) => text.replace('"id":"b",', ''), 'is incomplete'],
])('a block with %s is refused', (_, damage, message) => {
  expect(() => decoded(damage(encoded([listed('web', 'a', 1), listed('web', 'b', 2)])))).toThrow(message);
});
