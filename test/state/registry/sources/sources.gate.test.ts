import { beforeEach, describe, expect, test } from 'vitest';
import { reasonOf } from '../../../../src/projections/history/change-reasons.ts';
import { recordsJson } from '../../../../src/server/api/record-json.ts';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import type { Command } from '../../../../src/shared/replicated/machine.ts';
import type { ChangeSourceCommand } from '../../../../src/shared/replicated/sources/source-commands.ts';
import { maxSources } from '../../../../src/shared/replicated/sources/sources.ts';
import { newRecord } from '../../../../src/state/registry/catalog/views.ts';
import { decodeClientCommand, encodeCommand } from '../../../../src/state/registry/commands.ts';
import {
  captureOf,
  entry,
  MachineDriver,
  registration,
  stateOf,
  throughSnapshot,
} from '../../../harness/machine-driver.ts';
import { changing, opening, putOf } from './source-commands.ts';

let machine: MachineDriver;
let leaseId: number;

function open(...args: Parameters<typeof opening>): number | undefined {
  const { result } = machine.apply(opening(...args));
  if (result.type !== 'source-opened') throw new Error(`The opening ended as '${result.type}'.`);
  return result.leaseId;
}

const change = (changes: Partial<ChangeSourceCommand>) => machine.apply(changing('prod', leaseId, changes));
const put = (...args: [suffix: string, instance?: Parameters<typeof putOf>[2]]) =>
  change({ puts: [putOf('prod', ...args)] });
const source = () => machine.state.sources.record('prod');
const listed = (suffix: string) => machine.state.catalog.find('billing', `prod-${suffix}`);
const dueExpiry = (): Command => ({ type: 'expire', term: 1, items: machine.state.sources.dueAt(machine.leaseMs) });
const leaseEnded = { type: 'source-refused', cause: 'lease-ended' };

beforeEach(() => {
  machine = new MachineDriver();
  machine.openTerm(1, false);
  machine.apply({ type: 'raise-level', featureLevel: levelFor.sources });
  leaseId = open('prod') ?? 0;
  change({ puts: [putOf('prod', 'a'), putOf('prod', 'b', { status: 'unhealthy' })], inSync: true });
});

test('the commands have no effect below their feature level', () => {
  const older = new MachineDriver();
  older.openTerm(1, false);
  expect([older.apply(opening('prod')).result, older.state.sources.size]).toEqual([{ type: 'done' }, 0]);
});

describe('the holder', () => {
  test('keeps a standby out until it has been silent for takeover_after, and is then fenced', () => {
    machine.pass(14_000);
    change({});
    machine.pass(14_999);
    expect(open('prod', { holderId: 'second' })).toBeUndefined();
    machine.pass(1);
    expect(open('prod', { holderId: 'second', holder: 'sync-2' })).toBeGreaterThan(leaseId);
    expect(put('c')).toMatchObject({ result: leaseEnded, events: [] });
    expect(source()).toMatchObject({ holder: 'sync-2', state: 'behind', age: 29, instances: 2 });
  });

  test('can open the source again at once, and can hand it over by closing it', () => {
    leaseId = open('prod') ?? 0;
    change({ close: true });
    expect(open('prod', { holderId: 'second' })).toBeGreaterThan(leaseId);
  });

  test.each([{ origin: 'ca-2' }, { kind: 'consul' }])('cannot have %o while the source has instances', (other) => {
    expect(machine.apply(opening('prod', other)).result).toMatchObject({ cause: 'other-origin' });
    change({ removals: ['a', 'b'].map((suffix) => ({ name: 'billing', id: `prod-${suffix}` })) });
    expect(open('prod', other)).toBeDefined();
  });

  test('leaves no remembered result behind when it only renews', () => {
    const before = machine.state.rememberedBytes.requests;
    change({ inSync: true });
    expect(machine.state.rememberedBytes.requests).toBe(before);
  });
});

describe('a change', () => {
  test('causes an event only for what differs, and keeps the lease id of an instance', () => {
    const before = listed('a');
    expect(put('a').events).toEqual([]);
    const events = [put('a', { status: 'unhealthy' }), put('a', { version: '2.0.0' })].flatMap((each) => each.events);
    expect(events.map((event) => [event.type, event.actor, reasonOf(event)])).toEqual([
      ['status', 'source prod', 'the source prod reports it as unhealthy'],
      ['updated', 'source prod', undefined],
    ]);
    expect(listed('a')?.leaseId).toBe(before?.leaseId);
  });

  test('gives records that show the source, and that the filter finds', () => {
    machine.register('billing', 'vm-1');
    put('a', { draining: true });
    const { instances, total } = machine.state.catalog.select({ source: 'prod' }, 10, 0);
    const records = instances.map(newRecord);
    expect([total, ...records.map((record) => record.source)]).toEqual([2, 'prod', 'prod']);
    expect(records.map((record) => recordsJson.one(record))).toEqual(records.map((each) => JSON.stringify(each)));
  });

  test('neither replaces nor removes the instances of other owners', () => {
    machine.register('billing', 'prod-vm');
    machine.apply(changing('prod-x', open('prod-x') ?? 0, { puts: [putOf('prod-x', '1')] }));
    const removals = ['prod-vm', 'prod-x-1'].map((id) => ({ name: 'billing', id }));
    expect(change({ puts: [putOf('prod', 'vm'), putOf('prod', 'x-1'), putOf('prod', 'c')], removals })).toMatchObject({
      result: { refused: [{ owner: null }, { owner: 'prod-x' }] },
      events: [{ type: 'registered' }],
    });
  });

  test("keeps an operator's drain and weight until the source reports other values", () => {
    machine.apply({ type: 'set-maintenance', name: 'billing', id: 'prod-a', draining: true, weight: 5 });
    put('a', { version: '2.0.0' });
    expect(listed('a')?.maintenance).toEqual({ draining: true, weight: 5 });
    put('a', { weight: 7 });
    expect(listed('a')?.maintenance).toEqual({ draining: true, weight: 7 });
    put('a', { draining: true });
    put('a');
    expect(listed('a')?.maintenance).toBeUndefined();
  });

  test('refuses the items outside the environments of its caller', () => {
    const metadata = { environment: 'staging' } as const;
    const puts = [putOf('prod', 'a', { metadata }), putOf('prod', 'c'), putOf('prod', 'd', { metadata })];
    const { result } = change({ puts, removals: [{ name: 'billing', id: 'prod-b' }], environments: ['staging'] });
    expect(result).toMatchObject({ refused: ['a', 'c', 'b'].map((id) => ({ id: `prod-${id}`, cause: 'outside' })) });
    expect(source()?.instances).toBe(3);
  });

  test.each(['removals', 'doubts'])('ends the lease of a holder whose %s are outside its environments', (items) => {
    change({ [items]: [{ name: 'billing', id: 'prod-b' }], environments: ['staging'], inSync: true });
    expect(change({ inSync: true }).result).toMatchObject({ cause: 'lease-ended' });
  });

  test.each([
    ['source-full', 'instances', 0, { instances: 5, bytes: 1e9 }],
    ['registry-full', 'instances', 4, { instances: 6, bytes: 1e9 }],
    ['registry-full', 'bytes', 0, { instances: 100, bytes: 1 }],
  ])('refuses a new instance with %s for %s, but still drains a listed one', (cause, unit, others, quota) => {
    for (let count = 0; count < others; count++) machine.register('orders', `vm-${count}`);
    const { result } = change({ puts: [putOf('prod', 'c'), putOf('prod', 'a', { draining: true })], quota });
    expect(result).toMatchObject({ refused: [{ id: 'prod-c', cause, unit }] });
    expect(listed('a')?.maintenance?.draining).toBe(true);
  });

  test('gives a source at most half of the memory, even after a snapshot', () => {
    const puts = Array.from({ length: 200 }, (_, number) => putOf('prod', String(number)));
    const command = changing('prod', leaseId, { puts, quota: { instances: 10_000, bytes: 100_000 } });
    const restored = throughSnapshot(machine.state);
    const { result } = machine.apply(command);
    expect(result).toMatchObject({
      refused: expect.arrayContaining([expect.objectContaining({ cause: 'source-full' })]),
    });
    expect(restored.apply(restored.appliedIndex + 1, entry('r', command, machine)).result).toEqual(result);
  });

  test('may be larger than other commands, but has only instances of its own source', () => {
    const decoding = (command: Command) => () => decodeClientCommand('r', encodeCommand('r', command));
    const metadata = { note: 'x'.repeat(900) };
    const puts = Array.from({ length: 500 }, (_, number) => putOf('prod', String(number), { metadata }));
    expect(decoding(changing('prod', 1, { puts }))).not.toThrow();
    expect(decoding(changing('other', 1, { puts }))).toThrow('must begin with "other-"');
  });
});

test('other writers cannot register, deregister or renew the instance of a source', () => {
  const refusal = { type: 'refused', code: 'owned_by_source', details: { source: 'prod' } };
  for (const each of [registration('billing', 'prod-a'), putOf('prod', 'new').registration])
    expect(machine.apply({ type: 'register', registration: each, validateDependencies: false }).result).toEqual(
      refusal,
    );
  expect(machine.deregister('billing', 'prod-a')).toEqual(refusal);
  expect(machine.heartbeat(listed('b')?.leaseId ?? 0)).toEqual({ type: 'heartbeats', leases: [null] });
});

test('the number of sources is limited', () => {
  for (let number = 1; number < maxSources; number++) open(`source-${number}`);
  expect(machine.apply(opening('more')).result).toMatchObject({ cause: 'too-many' });
});

test('a source is deleted with its instances, unless it has a holder or is outside the environments', () => {
  const deleting = (environments?: string[]) => machine.apply({ type: 'delete-source', name: 'prod', environments });
  expect(deleting().result).toMatchObject({ cause: 'held' });
  machine.pass(15_000);
  expect(deleting(['staging']).result).toMatchObject({ cause: 'outside' });
  expect(deleting().result).toEqual({ type: 'source-deleted', removed: 2 });
  expect([deleting().result, machine.state.catalog.size]).toMatchObject([{ cause: 'missing' }, 0]);
});

describe('a source that is not in sync', () => {
  test('becomes stale although its holder renews, and is removed later', () => {
    machine.pass(600_000);
    change({});
    const stale = machine.apply(dueExpiry()).events;
    expect(stale).toMatchObject([{ instance: { status: 'unknown' }, reason: 'the source prod was not renewed' }]);
    expect([source()?.state, listed('b')?.status, change({}).result]).toEqual(['stale', 'unhealthy', leaseEnded]);
    machine.pass(85_800_000);
    expect(machine.apply(dueExpiry()).events.map(({ type }) => type)).toEqual(['expired', 'expired']);
    expect(source()).toBeUndefined();
  });

  test('is kept if a sync overtakes the expiry', () => {
    machine.pass(600_000);
    const expiry = dueExpiry();
    change({ inSync: true });
    expect([machine.apply(expiry).events, source()?.state]).toEqual([[], 'current']);
  });

  test('is not removed under a new holder that brings a shorter remove_after', () => {
    machine.pass(7_200_000);
    open('prod', { times: { takeover_after: 15, unknown_after: 600, remove_after: 3_600 } });
    machine.apply(dueExpiry());
    expect(source()?.instances).toBe(2);
  });

  test('gives a new holder time for its first sync, and becomes unknown again if that holder dies', () => {
    machine.pass(600_000);
    machine.apply(dueExpiry());
    leaseId = open('prod') ?? 0;
    put('a');
    machine.pass(599_999);
    expect(machine.apply(dueExpiry()).events).toEqual([]);
    machine.pass(1);
    machine.apply(dueExpiry());
    expect(listed('a')?.status).toBe('unknown');
  });
});

test('a cold start makes the instances unknown, and lets any holder open the source at once', () => {
  expect(machine.openTerm(2, false).events).toEqual([]);
  expect(machine.openTerm(3, true).events.map((event) => reasonOf(event))).toEqual(['the registry restarted']);
  expect([listed('a')?.status, listed('b')?.status, change({}).result]).toEqual(['unknown', 'unhealthy', leaseEnded]);
  leaseId = open('prod', { holderId: 'second' }) ?? 0;
  change({ puts: [putOf('prod', 'a')], inSync: true });
  expect([listed('a')?.status, source()?.state]).toEqual(['up', 'current']);
});

test('a restore makes the source stale', () => {
  const backup = captureOf(throughSnapshot(machine.state));
  const state = stateOf({ ...backup, header: { ...backup.header, term: 0 } });
  const { events } = state.apply(
    state.appliedIndex + 1,
    entry('', { type: 'open-term', term: 1, coldStart: true }, machine),
  );
  expect(events).toMatchObject([{ reason: 'the registry was restored from a backup' }]);
  expect([state.sources.record('prod')?.state, state.sources.isHeldWith('prod', leaseId)]).toEqual(['stale', false]);
});

test('a snapshot whose instances have no source is damaged', () => {
  expect(() => stateOf({ ...captureOf(machine.state), sources: [] })).toThrow(
    "the source of 'billing/prod-a' is missing",
  );
});
