import { expect, test } from 'vitest';
import { concerns, toChangeEvent, topicsFor, topicsOf } from '../../../src/projections/history/watching.ts';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import { parseRegistration } from '../../../src/shared/model/validation/instance-requests.ts';
import type { Instance, RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import type { ChangeType, Metadata, Status } from '../../../src/shared/replicated/records.ts';

function instance(metadata: Metadata = {}, status: Status = 'up', leaseId = 1): Instance {
  const body = { name: 'web', id: 'web-1', version: '1.0.0', interfaces: { CLI: 'web' }, metadata };
  return {
    registration: parseRegistration(body, defaultTtlPolicy, (name) => name),
    leaseId,
    status,
    registeredAtMs: 0,
    lastHeartbeatMs: 0,
    leaseRenewedAtMs: 0,
    lastHeartbeatIndex: 1,
    revision: 3,
  };
}

function change(type: ChangeType, after: Instance, previous: Instance | null): RegistryEvent {
  return { type, revision: 4, atMs: 0, instance: after, previous };
}

test('an event matches the watches for both the new and the previous state of its instance', () => {
  const event = change('updated', instance({ tags: ['new'] }), instance({ tags: ['old'] }));
  const watchers: InstanceFilter[] = [{ tags: ['new'] }, { tags: ['old'] }, { tags: ['other'] }, { services: ['web'] }];
  expect(watchers.map((filter) => concerns(event, filter))).toEqual([true, true, false, true]);
});

test('a watcher of healthy instances receives the event of an instance that is no longer healthy', () => {
  const event = change('status', instance({}, 'unhealthy'), instance({}, 'up'));
  expect(concerns(event, { status: 'up' })).toBe(true);
  expect(concerns(event, { status: 'unhealthy' })).toBe(true);
  expect(concerns(event, { status: 'unknown' })).toBe(false);
});

test('an instance that is gone is down', () => {
  const last = instance({}, 'unhealthy');
  const event = change('expired', last, last);
  expect(concerns(event, { status: 'down' })).toBe(true);
  expect(concerns(event, { status: 'unhealthy' })).toBe(true);
  expect(concerns(event, { status: 'up' })).toBe(false);
  expect(toChangeEvent(event, {})).toMatchObject({
    type: 'expired',
    revision: 4,
    record: { name: 'web', status: 'down', revision: 4, changed: ['status'] },
  });
});

test('whatever concerns a watcher is among the events of its topic', () => {
  const sides = [{}, { tags: ['a'] }, { tags: ['a', 'b'], dependencies: ['db'] }, { dependencies: ['db', 'queue'] }];
  const filters: InstanceFilter[] = [
    {},
    { services: ['web'] },
    { services: ['api'] },
    { tags: ['a'] },
    { tags: ['b', 'a'] },
    { dependency: 'db' },
    { dependency: 'db', tags: ['b'] },
    { status: 'up' },
    { name: 'we' },
    { services: ['api', 'web'] },
  ];
  let concerned = 0;
  for (const after of sides) {
    for (const before of [null, ...sides]) {
      const event = change('updated', instance(after), before && instance(before));
      for (const filter of filters) {
        if (!concerns(event, filter)) continue;
        concerned++;
        expect(topicsFor(filter).filter((topic) => topicsOf(event).has(topic))).toHaveLength(1);
      }
    }
  }
  expect(concerned).toBeGreaterThan(50);
});

test('a change of one service is no topic of the watchers of another (watch fan-out)', () => {
  const event = change('updated', instance(), instance());
  expect(topicsOf(event)).not.toContain(topicsFor({ services: ['api'] })[0]);
});

test('metadata with its keys in another order has not changed', () => {
  const event = change(
    'updated',
    instance({ owner: 'a', region: 'b' }, 'up', 2),
    instance({ region: 'b', owner: 'a' }, 'up', 1),
  );
  expect(toChangeEvent(event, {}).record.changed).toEqual(['lease_id']);
});

test('a change names what differs, and is one object for all who watch', () => {
  const event = change('updated', instance({ owner: 'b' }, 'up', 2), instance({ owner: 'a' }, 'unhealthy', 1));
  expect(toChangeEvent(event, {}).record.changed).toEqual(['status', 'lease_id', 'metadata']);
  expect(toChangeEvent(event, {})).toBe(toChangeEvent(event, { owner: 'b' } as InstanceFilter));
  expect(toChangeEvent(change('registered', instance(), null), {}).record).not.toHaveProperty('changed');
});
