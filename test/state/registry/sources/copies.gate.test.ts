import { beforeEach, describe, expect, test, vi } from 'vitest';
import { inOneGo, slice } from '../../../../src/shared/base/slices.ts';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import type { Command } from '../../../../src/shared/replicated/machine.ts';
import type { ChangeSourceCommand } from '../../../../src/shared/replicated/sources/source-commands.ts';
import { asCopy } from '../../../../src/shared/replicated/sources/source-puts.ts';
import { newRecord } from '../../../../src/state/registry/catalog/views.ts';
import { decodeClientCommand, encodeCommand } from '../../../../src/state/registry/commands.ts';
import { maxCopiesPerEntry } from '../../../../src/state/registry/sources/source-table.ts';
import {
  bytesOf,
  captureOf,
  MachineDriver,
  registration,
  stateOf,
  throughSnapshot,
} from '../../../harness/machine-driver.ts';
import { changing, opening, putOf } from './source-commands.ts';

let machine: MachineDriver;
let leases: Record<string, number>;

const remote = (name: string, distance = 100) => opening(name, { kind: 'manifest', distance });

function open(command: ReturnType<typeof opening>) {
  const outcome = machine.apply(command);
  if (outcome.result.type === 'source-opened') leases[command.name] = outcome.result.leaseId ?? 0;
  return outcome;
}

const change = (changes: Partial<ChangeSourceCommand>, source = 'us') =>
  machine.apply(changing(source, leases[source] ?? 0, changes));
const key = (id: string) => ({ name: 'billing', id });
const copy = (id: string) => machine.state.copies.find('billing', id);
const source = () => machine.state.sources.record('us');
const dueExpiry = (): Command => ({ type: 'expire', term: 1, items: machine.state.sources.dueAt(machine.leaseMs) });

beforeEach(() => {
  machine = new MachineDriver();
  leases = {};
  machine.openTerm(1, false);
  machine.apply({ type: 'raise-level', featureLevel: levelFor.sources });
  machine.register('billing', 'local');
  open(remote('us'));
  change({ puts: [putOf('us', 'a'), putOf('us', 'b', { status: 'unhealthy' })], inSync: true });
});

describe('a copy', () => {
  test('counts as a registered dependency, from feature level 10 on', () => {
    change({ puts: [putOf('us', 'c', { name: 'geo' })] });
    const isAccepted = (dependency: string) => {
      const maps = { ...registration('maps', dependency), metadata: { dependencies: [dependency] } };
      machine.apply({ type: 'register', registration: maps, validateDependencies: true });
      return machine.state.catalog.find('maps', dependency) !== undefined;
    };
    expect(isAccepted('geo')).toBe(false);
    machine.apply({ type: 'raise-level', featureLevel: levelFor.copiedDependencies });
    expect([isAccepted('geo'), isAccepted('nowhere')]).toEqual([true, false]);
  });

  test('is only in the catalog of its region, and has the name and the distance of its source', () => {
    const { catalog, copies } = machine.state;
    expect([catalog.size, copies.size, copies.of('us')?.size, copies.of('eu')]).toEqual([1, 2, 2, undefined]);
    expect([...(copies.of('us')?.all() ?? [])].map(newRecord)[0]).toMatchObject({
      id: 'us-a',
      source: 'us',
      datacenter: 'us',
      distance: 100,
    });
    expect(source()).toMatchObject({ remote: true, distance: 100, instances: 2 });
    expect(change({ puts: [putOf('us', 'a')] }).events).toEqual([]);
  });

  test('cannot bring its own region or distance into the log', () => {
    const forged = asCopy(putOf('us', 'c').registration, 1);
    const commands: Command[] = [
      changing('us', 1, { puts: [{ registration: forged, status: 'up' }] }),
      { type: 'register', registration: { ...registration('a', 'b'), datacenter: 'us' }, validateDependencies: false },
      remote('nearest'),
    ];
    const decoding = (command: Command) => () => decodeClientCommand('id', encodeCommand('id', command));
    for (const command of commands) expect(decoding(command)).toThrow();
    expect(decoding(remote('us'))).not.toThrow();
  });

  test('cannot be drained, deregistered or renewed', () => {
    const refusal = { code: 'owned_by_source', details: { source: 'us', datacenter: 'us' } };
    expect(machine.apply({ type: 'set-maintenance', ...key('us-a'), draining: true }).result).toMatchObject(refusal);
    expect(machine.deregister('billing', 'us-a')).toMatchObject(refusal);
    expect(machine.heartbeat(copy('us-a')?.leaseId ?? 0)).toMatchObject({ leases: [null] });
  });

  test('does not satisfy a dependency', () => {
    change({ puts: [putOf('us', 'c', { name: 'orders' })] });
    expect(() => machine.register('shop', '1', { dependencies: ['orders'] }, true)).toThrow('refused');
  });

  test('changes the index of the copies, and not that of the local instances', () => {
    const { state } = machine;
    const local = () => [state.lastChange(), state.lastChange('billing'), state.lastChange('orders')];
    const before = local();
    open(remote('eu'));
    const steps = [
      () => change({ puts: [putOf('eu', 'a')] }, 'eu'),
      () => change({ doubts: [key('us-a')] }),
      () => change({ removals: [key('eu-a')] }, 'eu'),
      () => change({ removals: [key('us-a'), key('us-b')] }),
    ];
    for (const step of steps) {
      step();
      for (const { copies, position } of [state, throughSnapshot(state)])
        expect([copies.lastChange(), copies.lastChange('billing')]).toEqual([position.revision, position.revision]);
    }
    expect(local()).toEqual(before);
    const last = state.copies.lastChange('billing');
    machine.register('billing', 'other');
    expect(state.copies.lastChange('billing')).toBe(last);
  });
});

describe('a local instance with the id of a copy', () => {
  test('replaces the copy and ends the lease of its holder, whose put is then refused', () => {
    const { events } = machine.apply({
      type: 'register',
      registration: registration('billing', 'us-a'),
      validateDependencies: false,
    });
    expect(events.map(({ type, instance }) => [type, instance.registration.datacenter])).toEqual([
      ['deregistered', 'us'],
      ['registered', undefined],
    ]);
    expect(change({}).result).toMatchObject({ cause: 'lease-ended' });
    open(remote('us'));
    expect(change({ puts: [putOf('us', 'a')], removals: [key('us-a')] })).toMatchObject({
      result: { refused: [{ cause: 'other-owner', owner: null }] },
      events: [],
    });
  });

  test('wins even if it belongs to a local source, while another region does not', () => {
    change({ puts: [putOf('us', 'east-1'), putOf('us', 'west-1')] });
    open(remote('us-west'));
    expect(change({ puts: [putOf('us-west', '1')] }, 'us-west').result).toMatchObject({ refused: [{ owner: 'us' }] });
    open(opening('us-east'));
    change({ puts: [putOf('us-east', '1')] }, 'us-east');
    expect([copy('us-east-1'), machine.statusOf('billing', 'us-east-1')]).toEqual([undefined, 'up']);
  });

  test('leaves the copy alone if its registration is refused', () => {
    const register = { type: 'register', validateDependencies: true } as const;
    const staging = registration('billing', 'us-a', { environment: 'staging' });
    expect(machine.apply({ ...register, registration: staging, within: ['staging'] }).result).toMatchObject({
      code: 'forbidden',
    });
    machine.apply({ ...register, registration: registration('billing', 'us-a', { dependencies: ['none'] }) });
    expect(source()).toMatchObject({ instances: 2, holder: 'sync-1' });
  });

  test('keeps its tombstone when a copy takes the id after its expiry', () => {
    const { lease_id } = machine.register('billing', 'us-c');
    machine.expire(lease_id, 'removed');
    change({ puts: [putOf('us', 'c')] });
    expect(machine.state.tombstone('billing', 'us-c')).toMatchObject({ cause: 'expired' });
    expect(machine.deregister('billing', 'us-c', lease_id)).toMatchObject({ code: 'service_not_found' });
  });
});

describe('the holder', () => {
  test('makes the instances that are up unknown by a doubt, and up again by a put', () => {
    const { events } = change({ doubts: ['us-a', 'us-b', 'us-none', 'local'].map(key) });
    expect(events.map(({ instance }) => [instance.registration.id, instance.status])).toEqual([['us-a', 'unknown']]);
    change({ puts: [putOf('us', 'a')] });
    expect(copy('us-a')?.status).toBe('up');
  });

  test('leaves its position and its omissions to the next holder of the same origin', () => {
    const omitted = { count: 3, example: 'too large' };
    change({ position: 0, omitted, inSync: true });
    change({});
    open(remote('us'));
    expect(source()).toMatchObject({ position: 0, omitted });
    change({ position: 9, inSync: true, removals: ['us-a', 'us-b'].map(key) });
    expect([source()?.position, source()?.omitted]).toEqual([9, undefined]);
    open({ ...remote('us'), origin: 'other' });
    expect(source()).not.toHaveProperty('position');
  });

  test('changes the distance of all copies when it opens the source with another one', () => {
    expect(open(remote('us')).events).toEqual([]);
    expect(open({ ...remote('us', 5), holderId: 'standby' }).events).toEqual([]);
    expect(open(remote('us', 5)).events.map(({ type, instance }) => [type, instance.registration.distance])).toEqual([
      ['updated', 5],
      ['updated', 5],
    ]);
    expect(change({ puts: [putOf('us', 'a')] }).events).toEqual([]);
  });

  test('gets more time for its first copy only while that copy makes progress', () => {
    const isDue = () => machine.state.sources.dueAt(machine.leaseMs).length > 0;
    change({ close: true });
    machine.apply({ type: 'delete-source', name: 'us' });
    open(remote('us'));
    machine.pass(599_000);
    change({ puts: [putOf('us', 'a')] });
    machine.pass(599_000);
    change({ puts: [putOf('us', 'a')] });
    expect([isDue(), source()?.age]).toEqual([false, 1_198]);
    machine.pass(1_000);
    expect(isDue()).toBe(true);
  });

  test('can change remote only while the source is empty', () => {
    const local = opening('us', { kind: 'manifest' });
    expect(open(local).result).toMatchObject({ cause: 'other-remote' });
    change({ removals: ['us-a', 'us-b'].map(key) });
    open(local);
    change({ puts: [putOf('us', 'a')] });
    expect([machine.state.copies.of('us'), machine.statusOf('billing', 'us-a')]).toEqual([undefined, 'up']);
    expect(open(remote('us')).result).toMatchObject({ cause: 'other-remote' });
  });
});

describe('the quotas', () => {
  const bytes = 100_000_000;
  const refusedBy = (quota: ChangeSourceCommand['quota'], ...put: Parameters<typeof putOf>) => {
    const { result } = change({ quota, puts: [putOf(...put)] }, put[0]);
    return result.type === 'source-changed' ? result.refused : result;
  };

  test('give all regions together half of each quota', () => {
    open(remote('eu'));
    expect(refusedBy({ instances: 6, bytes }, 'eu', 'a')).toEqual([]);
    expect(refusedBy({ instances: 6, bytes }, 'eu', 'b')).toMatchObject([{ cause: 'copies-full', unit: 'instances' }]);
    const full = { instances: 100, bytes: 2 * machine.state.copies.memoryBytes };
    expect(refusedBy(full, 'eu', 'a', { metadata: { note: 'more' } })).toMatchObject([
      { cause: 'copies-full', unit: 'bytes' },
    ]);
    expect(refusedBy(full, 'eu', 'a', { draining: true, status: 'unhealthy' })).toEqual([]);
    expect(copy('eu-a')?.maintenance?.draining).toBe(true);
  });

  test('keep the last quarter for local instances, which count the copies', () => {
    for (const id of ['1', '2', '3']) machine.register('billing', id);
    expect(refusedBy({ instances: 8, bytes }, 'us', 'c')).toMatchObject([{ cause: 'reserved-for-local' }]);
    open(opening('prod'));
    expect(refusedBy({ instances: 6, bytes }, 'prod', 'a')).toMatchObject([{ cause: 'registry-full' }]);
    expect(refusedBy({ instances: 8, bytes }, 'prod', 'a')).toEqual([]);
  });
});

describe('a snapshot', () => {
  test('keeps the copies apart, with the same estimate of their memory', () => {
    open(remote('eu'));
    machine.register('billing', 'later');
    change({ puts: [putOf('us', 'c')] });
    const { catalog, copies, storedBytes } = throughSnapshot(machine.state);
    expect([catalog.size, copies.of('us')?.size, copies.of('eu')?.size]).toEqual([2, 3, 0]);
    expect(storedBytes).toBe(machine.state.storedBytes);
    expect(captureOf(machine.state).header.copies).toBe(3);
  });

  test('has no change of a copy that came while it paused', () => {
    const expected = bytesOf(captureOf(machine.state)).toString();
    const isOver = vi.spyOn(slice, 'isOver').mockReturnValue(true);
    const capturing = machine.state.capturing();
    expect(capturing.next().done).toBe(false);
    isOver.mockRestore();
    change({ puts: [putOf('us', 'c')], removals: [key('us-a')] });
    expect(bytesOf(inOneGo(capturing)).toString()).toBe(expected);
  });

  test('is damaged if a copy belongs to a local source', () => {
    const capture = captureOf(machine.state);
    const sources = capture.sources.map(({ distance: _distance, ...local }) => local);
    expect(() => stateOf({ ...capture, sources })).toThrow('has another region than its source');
  });
});

describe('a large region', () => {
  const up = () => machine.state.copies.of('us')?.counts().up;

  // With `us-a`, one more copy is up than one entry may change.
  const puts = Array.from({ length: maxCopiesPerEntry }, (_, at) => putOf('us', `${at}`));
  beforeEach(() => {
    for (let first = 0; first < puts.length; first += 500) change({ puts: puts.slice(first, first + 500) });
  });

  test('becomes unknown and is removed in several entries, so that heartbeats come between them', () => {
    machine.pass(600_000);
    const expiry = dueExpiry();
    expect(machine.apply(expiry).events).toHaveLength(maxCopiesPerEntry);
    expect(machine.apply(expiry).events).toEqual([]);
    expect(throughSnapshot(machine.state).sources.dueAt(machine.leaseMs)).toHaveLength(1);
    machine.apply(dueExpiry());
    expect([up(), machine.state.sources.dueAt(machine.leaseMs)]).toEqual([0, []]);
    machine.pass(86_400_000);
    expect(machine.apply(dueExpiry()).events).toHaveLength(maxCopiesPerEntry);
    machine.apply(dueExpiry());
    expect([source(), machine.state.copies.of('us')]).toEqual([undefined, undefined]);
  });

  test('is wholly unknown before a new holder gets its lease', () => {
    machine.pass(600_000);
    machine.apply(dueExpiry());
    expect([open(remote('us')).result.type, up()]).toEqual(['source-opened', 0]);
  });

  test('is wholly unknown after the first entry of a cold start', () => {
    machine.openTerm(2, true);
    expect([up(), source()?.state]).toEqual([0, 'stale']);
  });

  test('gets a new distance and is deleted by repeated commands', () => {
    expect(open(remote('us', 5)).result).toEqual({ type: 'done' });
    expect(open({ ...remote('us', 7), holderId: 'rival' }).events).toEqual([]);
    expect(open(remote('us', 5)).events).toHaveLength(2);
    change({ close: true });
    const deleting = () => machine.apply({ type: 'delete-source', name: 'us' }, 'same').result;
    const deleted = { type: 'source-deleted', removed: maxCopiesPerEntry + 2 };
    expect([deleting(), deleting(), deleting()]).toEqual([{ type: 'done' }, deleted, deleted]);
  });
});
