import { beforeEach, expect, test } from 'vitest';
import type { MemberSettings } from '../../../src/member/context/settings.ts';
import { nothing, Quotas, sizeOfRegistration } from '../../../src/member/log/quotas.ts';
import type { RegistryError } from '../../../src/shared/replicated/errors.ts';
import type { Metadata } from '../../../src/shared/replicated/records.ts';
import { MachineDriver, registration } from '../../harness/machine-driver.ts';
import { testContext, testReports } from '../test-context.ts';

let machine: MachineDriver;

beforeEach(() => {
  machine = new MachineDriver();
});

const quotas = (settings: Partial<MemberSettings>, heapBytes = 2 ** 32) =>
  new Quotas(
    testContext({ settings: { maxInstances: 1_000, ...settings }, state: machine.state }),
    testReports({ smallestHeapBytes: heapBytes }),
  );

const long = (bytes: number): Metadata => ({ note: 'x'.repeat(bytes) });

test('above a quota new instances are rejected with the option that raises it', () => {
  machine.register('billing', 'one');
  machine.register('billing', 'two');
  const check = (settings: Partial<MemberSettings>) => () =>
    quotas(settings).check(registration('billing', 'three'), nothing);
  expect(check({ maxInstances: 3 })).not.toThrow();
  const full = expect.objectContaining({ code: 'rate_limit_exceeded', retryAfterSeconds: 10 } as RegistryError);
  expect(check({ maxInstances: 2 })).toThrow(full);
  expect(check({ maxInstances: 2 })).toThrow(/max-instances is 2\..*raise max-instances on all members/);
  expect(() => quotas({ maxInstances: 2 }).check(registration('manifest', 'manifest-a'), nothing)).not.toThrow();
  expect(check({ maxStateBytes: 5_000 })).toThrow(/max-state-bytes is 5000\..*raise max-state-bytes/);
});

test('the advice on a full registry does not lead to a quota that the heap cannot hold', () => {
  const reserved = { instances: 0, bytes: 2 ** 40 };
  const heapBytes = 68 * 2 ** 20;
  const byDefault = quotas({}, heapBytes);
  const moreMemory = /or give all members more memory \(--max-old-space-size\)\. .* only raise max-state-bytes/;
  expect(() => byDefault.check(registration('billing', 'one'), reserved)).toThrow(moreMemory);
  expect(byDefault.rejection?.message).toMatch(moreMemory);
  const withOption = quotas({ maxStateBytes: 5_000 }, heapBytes);
  expect(() => withOption.check(registration('billing', 'one'), reserved)).toThrow(
    'raise max-state-bytes on all members. Above 2228224, give them more memory first',
  );
});

test('the last eighth of the memory is for listed instances, which cannot exceed the quota either', () => {
  const id = (i: number) => `i-${i}`;
  for (let i = 0; i < 100; i++) machine.register('billing', id(i), long(1_000));
  const { memoryBytes } = machine.state.catalog;
  const again = (bytes: number, quota: number) => () =>
    quotas({ maxStateBytes: quota }).check(registration('billing', id(7), long(bytes)), nothing);
  const add = (quota: number) => () =>
    quotas({ maxStateBytes: quota }).check(registration('billing', 'new', long(1_000)), nothing);
  expect(add(1.2 * memoryBytes)).not.toThrow();
  expect(add(1.1 * memoryBytes)).toThrow('max-state-bytes');
  expect(again(2_000, 1.1 * memoryBytes)).not.toThrow();
  expect(again(2_000, memoryBytes)).toThrow('max-state-bytes');
  // This holds even when a quota was lowered.
  expect(again(1_000, memoryBytes / 2)).not.toThrow();
});

test('index entries for new values count although the record has the same length', () => {
  const tags = (prefix: string) => ({ tags: Array.from({ length: 100 }, (_, i) => `${prefix}-${100 + i}`) });
  for (let i = 0; i < 10; i++) machine.register('billing', `i-${i}`, tags('a'));
  const before = machine.state.catalog.memoryBytes;
  const added = quotas({}).check(registration('billing', 'i-1', tags('b')), nothing);
  machine.register('billing', 'i-1', tags('b'));
  expect(machine.state.catalog.memoryBytes - before).toBeGreaterThan(0);
  expect(added.bytes).toBeGreaterThanOrEqual(machine.state.catalog.memoryBytes - before);
});

test('one client cannot take what is left for all others by making its records longer', () => {
  for (let i = 0; i < 100; i++) machine.register('billing', `i-${i}`);
  const maxStateBytes = 2 * machine.state.catalog.memoryBytes;
  const limited = quotas({ maxStateBytes });
  const grow = (id: string, holderBytes: number) => {
    limited.check(registration('billing', id, long(500)), nothing, { instances: 100, bytes: holderBytes });
    machine.register('billing', id, long(500));
  };
  const growAll = () => {
    for (let i = 0; i < 100; i++) grow(`i-${i}`, machine.state.catalog.memoryBytes);
  };
  expect(growAll).toThrow('half full');
  expect(machine.state.catalog.memoryBytes / maxStateBytes).toBeCloseTo(0.75, 1);
  // Another client can still update its instance.
  expect(() => grow('i-99', 1_000)).not.toThrow();
});

test('one client cannot take what is left for all others, and has no limit below half of a quota', () => {
  const half = quotas({ maxInstances: 10 });
  const allowed = (held: number) => {
    try {
      half.check(registration('billing', 'new'), nothing, { instances: held, bytes: 0 });
      return true;
    } catch {
      return false;
    }
  };
  for (let i = 0; i < 5; i++) {
    expect(allowed(i)).toBe(true);
    machine.register('billing', `i-${i}`);
  }
  expect([5, 4, 1].map(allowed)).toEqual([false, true, true]);
});

test('a listed instance can change its record although its client holds much, and reserves only what it adds', () => {
  for (let i = 0; i < 8; i++) machine.register('billing', `i-${i}`);
  const { memoryBytes } = machine.state.catalog;
  const mostlyFull = quotas({ maxInstances: 10, maxStateBytes: 1.5 * memoryBytes });
  const longer = registration('billing', 'i-3', long(10));
  const added = mostlyFull.check(longer, nothing, { instances: 8, bytes: memoryBytes });
  expect(added.instances).toBe(0);
  expect(added.bytes).toBeLessThan(sizeOfRegistration(longer).bytes);
});

test('a listed instance can register with a new version of the same length although its client holds much', () => {
  for (let i = 0; i < 100; i++) machine.register('billing', `i-${i}`, { tags: ['a'] });
  const { memoryBytes } = machine.state.catalog;
  const deploy = (tag: string, maxStateBytes: number) => () => {
    const next = { ...registration('billing', 'i-3', { tags: [tag] }), version: '1.0.1' };
    quotas({ maxStateBytes }).check(next, nothing, { instances: 100, bytes: memoryBytes });
  };
  expect(deploy('a', 1.1 * memoryBytes)).not.toThrow();
  expect(deploy('b', 1.1 * memoryBytes)).toThrow('half full');
  expect(deploy('a', memoryBytes)).toThrow('The registry is full');
});

test('without an option the memory of the smallest member decides', () => {
  const mebibyte = 2 ** 20;
  expect(quotas({}, 184 * mebibyte).limit.bytes).toBe(30 * mebibyte);
  // 100,000 common instances fit into the heap that Node has on a machine with 4 GiB.
  const common = registration('billing', 'one', { tags: ['core'], description: 'Sends invoices', owner: 'finance' });
  expect(quotas({}, 2_048 * mebibyte).limit.bytes).toBeGreaterThan(100_000 * sizeOfRegistration(common).bytes);
});

test('unconfirmed handovers keep new candidates out once they fill their share of the heap, until they end', () => {
  const candidate = (name: string) =>
    ({
      type: 'register',
      registration: { ...registration(name, 'a'), candidate: true, confirms_handover: true },
      validateDependencies: false,
    }) as const;
  machine.openTerm(1, false);
  machine.apply({ type: 'raise-level', featureLevel: 13 });
  machine.apply(candidate('running'));
  for (let job = 0; job < 100; job++) {
    machine.apply(candidate(`job-${job}`));
    machine.deregister(`job-${job}`, 'a');
  }
  const check = (name: string) => () => quotas({}, 2 ** 21).checkRate(candidate(name), { instances: 1, bytes: 1 });
  expect(check('new')).toThrow(/too many leaders that left without confirming/);
  expect(check('running')).not.toThrow();
  machine.pass(30_000);
  machine.apply({ type: 'advance-clock' });
  expect(check('new')).not.toThrow();
});
