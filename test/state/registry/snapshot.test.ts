import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { emptyState, type ProjectedState, restoringState } from '../../../src/projections/roster/projected-state.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { Catalog } from '../../../src/state/registry/catalog/catalog.ts';
import { CaptureDecoder, encodeCapture, type RegistryCapture } from '../../../src/state/registry/snapshot.ts';
import {
  bytesOf,
  captureOf,
  decodeCapture,
  entry,
  hashOf,
  instancesIn,
  MachineDriver,
  registration,
  stateOf,
} from '../../harness/machine-driver.ts';
import { slicesOfSlow } from '../../shared/base/pauses.ts';
import { RandomLog } from './random-commands.ts';

function someState(): ProjectedState {
  const log = new RandomLog(5);
  const machine = new MachineDriver();
  machine.apply({ type: 'raise-level', featureLevel: latestLevel }, '');
  const { state } = machine;
  for (let index = 2; index <= 60; index++) state.apply(index, log.next(state));
  return state;
}

const state = someState();
const bytes = bytesOf(captureOf(state));

describe('a snapshot', () => {
  test.each([1, 2, 3, 7, 100, 4_096])('comes back from chunks of %i bytes as it was', (chunkBytes) => {
    const { header, requests, ...parts } = decodeCapture(bytes, chunkBytes);
    const { header: expected, requests: expectedRequests, ...expectedParts } = captureOf(state);
    // A snapshot omits the fields of the header that are `undefined`.
    expect(header).toMatchObject(JSON.parse(JSON.stringify(expected)));
    expect({ ...parts, instances: instancesIn(parts) }).toEqual({
      ...expectedParts,
      instances: instancesIn(expectedParts),
    });
    expect(JSON.stringify(requests)).toBe(JSON.stringify(expectedRequests));
  });

  test('of an empty state comes back', () => {
    const empty = emptyState();
    expect(hashOf(stateOf(decodeCapture(bytesOf(captureOf(empty)))))).toBe(hashOf(empty));
  });

  test('late heartbeat: restored knows who is gone, and since when', () => {
    const machine = new MachineDriver();
    machine.register('billing', 'one');
    machine.deregister('billing', 'one');
    const restored = stateOf(decodeCapture(bytesOf(captureOf(machine.state))));
    expect(machine.state.tombstone('billing', 'one')).toMatchObject({ cause: 'deregistered', leaseId: 1 });
    expect(restored.tombstone('billing', 'one')).toEqual(machine.state.tombstone('billing', 'one'));
  });

  test('duplicate retry: restored applies a request that it knows no second time', () => {
    const machine = new MachineDriver();
    const register = {
      type: 'register',
      registration: registration('billing', 'one'),
      validateDependencies: false,
    } as const;
    const first = machine.apply(register, 'again');
    machine.deregister('billing', 'one');
    const restored = stateOf(decodeCapture(bytesOf(captureOf(machine.state))));
    const stamp = { wallMs: machine.wallMs, leaseMs: machine.leaseMs };
    const second = restored.apply(restored.appliedIndex + 1, entry('again', register, stamp));
    expect(second).toEqual({ requestId: 'again', result: first.result, events: [] });
    expect(restored.catalog.find('billing', 'one')).toBeUndefined();
  });

  test('of many parts is read, and becomes a state, in slices', () => {
    const machine = new MachineDriver();
    for (let i = 0; i < 1_200; i++) machine.register('svc', `i-${i}`);
    const decoder = new CaptureDecoder();
    expect(slicesOfSlow(decoder.pushing(bytesOf(captureOf(machine.state))))).toBeGreaterThanOrEqual(12);
    const restoring = restoringState(decoder.finish());
    let pauses = 0;
    let step = restoring.next();
    for (; !step.done; step = restoring.next()) pauses++;
    expect(pauses).toBeGreaterThanOrEqual(4);
    expect(hashOf(step.value)).toBe(hashOf(machine.state));
  });

  test('becomes a state in short slices when its instances have many tags', () => {
    const machine = new MachineDriver();
    for (let i = 0; i < 50; i++) {
      machine.register('svc', `i-${i}`, { tags: Array.from({ length: 1_000 }, (_, tag) => `${i}-${tag}`) });
    }
    const added = vi.spyOn(Catalog.prototype, 'add');
    onTestFinished(() => added.mockRestore());
    const addedInSlices: number[] = [];
    slicesOfSlow(restoringState(captureOf(machine.state)), () => {
      addedInSlices.push(added.mock.calls.length);
      added.mockClear();
    });
    expect(addedInSlices.filter((count) => count > 0).length).toBeGreaterThanOrEqual(10);
  });

  test('is of one log index, although the state changes while it is encoded', () => {
    const count = 5_000;
    const newMachine = () => {
      const machine = new MachineDriver();
      for (let i = 0; i < count; i++) machine.register('svc', `i-${i}`);
      machine.deregister('svc', 'i-1');
      return machine;
    };
    // Of another state, since a capture leaves copies behind.
    const expected = bytesOf(captureOf(newMachine().state));
    const machine = newMachine();
    const chunks: Uint8Array[] = [];
    let changes = 0;
    for (const chunk of encodeCapture(captureOf(machine.state), expected.length / 8)) {
      chunks.push(chunk);
      for (const from of [10, count / 2, count - 100]) {
        const at = from + 10 * changes;
        machine.pass(1_000);
        machine.heartbeat(at, at + 1);
        machine.heartbeat(at);
        machine.expire(at + 2, 'unhealthy');
        machine.deregister('svc', `i-${at + 3}`);
        machine.register('svc', `i-${at + 4}`);
        machine.register('svc', `new-${at}`);
      }
      changes++;
    }
    expect(changes).toBeGreaterThan(1);
    expect(Buffer.concat(chunks).equals(expected)).toBe(true);
    expect(hashOf(stateOf(captureOf(machine.state)))).toBe(hashOf(machine.state));
  });

  test('that ends with a full chunk has no empty one behind it', () => {
    const machine = new MachineDriver();
    machine.register('svc', 'great', { text: 'x'.repeat(256 * 1_024) });
    const capture = { ...captureOf(machine.state), requests: [] };
    const chunks = [...encodeCapture(capture)];
    expect(chunks).toHaveLength(1);
    expect(instancesIn(decodeCapture(Buffer.concat(chunks)))).toEqual(instancesIn(capture));
  });

  test('of many instances is made in chunks of about 256 KiB, each only when it is asked for', () => {
    const machine = new MachineDriver();
    const metadata = { description: 'x'.repeat(400) };
    for (let i = 0; i < 1_500; i++) machine.register('billing', `i${i}`, metadata);
    const chunks = [...encodeCapture(captureOf(machine.state))];
    expect(chunks.length).toBeGreaterThan(2);
    for (const chunk of chunks.slice(0, -1)) {
      expect(chunk.length).toBeGreaterThanOrEqual(256 * 1_024);
      expect(chunk.length).toBeLessThan(257 * 1_024 + 1_024);
    }
    const decoder = new CaptureDecoder();
    for (const chunk of chunks) decoder.push(chunk);
    expect(hashOf(stateOf(decoder.finish()))).toBe(hashOf(machine.state));
  });

  test('that was cut short at any byte is refused', () => {
    for (let length = 0; length < bytes.length; length += 1 + (length % 37)) {
      expect(() => decodeCapture(bytes.subarray(0, length), 64)).toThrow('The snapshot is incomplete.');
    }
  });

  test('with a byte altered is refused in words, or is a state that can be distinguished from the true one', () => {
    // The hash omits the rosters.
    const contentOf = (each: typeof state): string => hashOf(each) + JSON.stringify(captureOf(each).rosters);
    for (let position = 0; position < bytes.length; position += 11) {
      const damaged = Uint8Array.from(bytes);
      damaged[position] = (damaged[position] ?? 0) ^ 0x24;
      let hash: string;
      try {
        hash = contentOf(stateOf(decodeCapture(damaged)));
      } catch (error) {
        // Only tests check the invariants. A state that breaks one differs from the true one.
        if (/An invariant is broken|The guard has caught an error/.test(String(error))) continue;
        // To parse the version of each instance would take seconds, and files have checksums.
        expect(String(error)).toMatch(/^Error: The snapshot (is|has|does)|^TypeError: Invalid Version/);
        continue;
      }
      expect(hash).not.toBe(contentOf(state));
    }
  });
});

describe('a snapshot that contradicts itself is refused:', () => {
  const header = {
    format: 4,
    appliedIndex: 9,
    term: 1,
    revision: 3,
    foundingRevision: 0,
    nextLeaseId: 5,
    wallMs: 1,
    leaseMs: 1,
    fingerprint: 0,
    instances: 0,
    tombstones: 0,
    requests: 0,
  };
  const times = { registeredAtMs: 1, lastHeartbeatMs: 1, leaseRenewedAtMs: 1, lastHeartbeatIndex: 1, revision: 1 };
  const instance = (id: string, leaseId: number, status = 'up', changed: object = {}) => ({
    ...{ registration: registration('billing', id), leaseId, status, ...times },
    ...changed,
  });
  const tombstone = { name: 'a', id: 'b', leaseId: 1, cause: 'expired', atWallMs: 1, atLeaseMs: 1 };
  const request = { requestId: 'r', atLeaseMs: 1, result: { type: 'done' } };
  const announced = (instances: number, tombstones = 0, requests = 0) => ({
    ...header,
    instances,
    tombstones,
    requests,
  });

  /** An instance is the list of its values, its registration at the end. */
  function lineOf(said: object): string {
    if (!('registration' in said)) return JSON.stringify(said);
    const { registration: own, ...others } = said;
    return JSON.stringify([...Object.values(others), own]);
  }

  /** Lines as text, or what they say. */
  function read(...lines: readonly (object | string)[]): RegistryCapture {
    const text = lines.map((line) => `${typeof line === 'string' ? line : lineOf(line)}\n`).join('');
    return decodeCapture(Buffer.from(text));
  }

  test.each([
    ['another format', [{ ...header, format: 1 }], 'format 1; this version reads formats from 4 on'],
    ['no header first', [instance('one', 1)], 'does not begin with its header'],
    ['a header without its term', [{ ...header, term: undefined }], "'undefined' is not a whole number"],
    ['two headers', [header, header], 'more lines than its header announces'],
    ['fewer instances than announced', [announced(1)], 'incomplete'],
    ['fewer tombstones than announced', [announced(0, 1)], 'incomplete'],
    ['fewer requests than announced', [announced(0, 0, 1)], 'incomplete'],
    ['more than announced', [header, instance('one', 1)], 'more lines than its header announces'],
    ['a line that is no object', [announced(0, 1), 'null'], 'a line is not a JSON object'],
    ['a line that is no JSON', [announced(0, 1), '{'], 'is damaged'],
    ['a status that is none', [announced(1), instance('one', 1, 'down')], "'down'"],
    [
      'a lease that does not ascend',
      [announced(2), instance('one', 2), instance('two', 2)],
      "lease 2 of 'billing/two'",
    ],
    ['a lease that was not given yet', [announced(1), instance('one', 5)], "lease 5 of 'billing/one'"],
    [
      'a time that is none',
      [announced(1), instance('one', 1, 'up', { registeredAtMs: '1' })],
      "'1' is not a whole number",
    ],
    ['one instance twice', [announced(2), instance('one', 1), instance('one', 2)], "lease 2 of 'billing/one'"],
    [
      'an instance without registration',
      [announced(1), instance('one', 1, 'up', { registration: null })],
      'is cut short',
    ],
    ['an instance without its end', [announced(1), lineOf(instance('one', 1)).slice(0, -1)], 'is cut short'],
    ['an instance of too few values', [announced(1), '[1,"up",1,{}]'], 'the wrong number of values'],
    ['an instance of too many values', [announced(1), '[1,"up",1,2,3,4,5,6,{}]'], 'the wrong number of values'],
    [
      'a time before all times',
      [announced(1), instance('one', 1, 'up', { registeredAtMs: -1 })],
      "'-1' is not a whole number",
    ],
    ['an instance that is no list', [announced(1), '{"leaseId":1,{}]'], 'is damaged'],
    ['a registration that is none', [announced(1), instance('one', 1, 'up', { registration: {} })], 'is incomplete'],
    [
      'a registration without the details for Consul that it announces',
      [announced(1), instance('one', 1, 'up', { registration: { ...registration('billing', 'one'), compat: {} } })],
      'is incomplete',
    ],
    ['a tombstone without cause', [announced(0, 1), { ...tombstone, cause: undefined }], "with the cause 'undefined'"],
    ['a tombstone without id', [announced(0, 1), { ...tombstone, id: undefined }], "a tombstone of 'a/undefined'"],
    ['a request without id', [announced(0, 0, 1), { ...request, requestId: undefined }], 'no id or no result'],
    ['a request whose result is none', [announced(0, 0, 1), { ...request, result: null }], 'no id or no result'],
    ['a request without result', [announced(0, 0, 1), { ...request, result: undefined }], 'no id or no result'],
    ['a result that is no JSON', [announced(0, 0, 1), '{"requestId":"r","atLeaseMs":1,"result":{}'], 'is damaged'],
  ] as const)('%s', (_, lines, message) => {
    expect(() => read(...lines)).toThrow(message);
  });

  test('the same lines without a contradiction are accepted', () => {
    const { instances, ...others } = read(
      announced(2, 1, 1),
      instance('one', 1),
      instance('two', 4),
      tombstone,
      request,
    );
    expect(instances).toEqual([instance('one', 1), instance('two', 4)]);
    expect(others).toMatchObject({
      tombstones: [tombstone],
      requests: [{ requestId: 'r', result: { type: 'done' } }],
    });
  });
});
