import { describe, expect, test } from 'vitest';
import { emptyState } from '../../../../src/projections/roster/projected-state.ts';
import type { Instance } from '../../../../src/shared/replicated/machine.ts';
import { Catalog } from '../../../../src/state/registry/catalog/catalog.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { captureOf, instancesIn } from '../../../harness/machine-driver.ts';
import { instancesOf, listed } from '../instances.ts';
import { RandomLog } from '../random-commands.ts';

const at = (ms: number) => ({ lastHeartbeatMs: ms, leaseRenewedAtMs: ms, lastHeartbeatIndex: ms });

function oneInstance() {
  const catalog = new Catalog();
  catalog.add(listed('billing', '1', 1));
  return catalog;
}

describe('an instance that is renewed', () => {
  test('keeps all its fields except its lease', () => {
    const catalog = oneInstance();
    const before = { ...catalog.byLease(1) };
    catalog.renew(1, at(10));
    catalog.renew(1, at(20));
    expect(catalog.byLease(1)).toEqual({ ...before, ...at(20) });
    expect(instancesOf(catalog, 'billing')).toEqual([catalog.byLease(1)]);
  });

  test('stays unchanged for the caller that added it', () => {
    const catalog = new Catalog();
    const added = listed('billing', '1', 1);
    const before = { ...added };
    catalog.add(added);
    catalog.renew(1, at(10));
    expect(catalog.byLease(1)).toMatchObject(at(10));
    expect(added).toEqual(before);
  });

  const waysOut: Readonly<Record<string, (catalog: Catalog) => Iterable<Instance | undefined>>> = {
    'by its name': (catalog) => [catalog.find('billing', '1')],
    'by its lease': (catalog) => [catalog.byLease(1)],
    'with all': (catalog) => [...catalog.all()],
    'with its service': (catalog) => instancesOf(catalog, 'billing'),
    'with its service, by its id': (catalog) => instancesOf(catalog, 'billing', { instance_id: '1' }),
    'in a page of all': (catalog) => catalog.select({}, 10, 0).instances,
    'in a page of one status': (catalog) => catalog.select({ status: 'up' }, 10, 0).instances,
    'in a page of one id': (catalog) => catalog.select({ instance_id: '1' }, 10, 0).instances,
    'in a page behind a cursor': (catalog) => catalog.select({}, 10, 0, { name: 'billing', id: '0' }).instances,
  };

  test.each(Object.entries(waysOut))('stays unchanged for a caller that got it %s', (_way, take) => {
    const catalog = oneInstance();
    catalog.renew(1, at(10));
    const [given] = take(catalog);
    expect(given).toMatchObject(at(10));
    catalog.renew(1, at(20));
    catalog.renew(1, at(30));
    expect(given).toMatchObject(at(10));
    expect([...take(catalog)]).toMatchObject([at(30)]);
  });
});

test.each([1, 2, 3, 4, 5])('whatever left a state never changes, however the state goes on (seed %i)', (seed) => {
  const log = new RandomLog(seed);
  const random = new SeededRandom(seed);
  const state = emptyState();
  const given: { readonly instance: Instance; readonly text: string }[] = [];
  const keep = (instances: Iterable<Instance | null | undefined>) => {
    for (const instance of instances) if (instance) given.push({ instance, text: JSON.stringify(instance) });
  };
  for (let index = 1; index <= 1_500; index++) {
    const { events } = state.apply(index, log.next(state));
    keep(events.flatMap((event) => [event.instance, event.previous]));
    const leaseId = 1 + random.integer(300);
    const found = [
      () => [state.catalog.byLease(leaseId)],
      () => [state.catalog.find('billing', '1')],
      () => instancesOf(state.catalog, 'orders'),
      () => state.catalog.select({ status: 'up' }, 3, random.integer(3)).instances,
      () => state.catalog.select({}, 100, 0).instances,
      () => instancesIn(captureOf(state)),
    ][random.integer(40)];
    if (found) keep(found());
  }
  expect(given.length).toBeGreaterThan(1_000);
  for (const { instance, text } of given) expect(JSON.stringify(instance)).toBe(text);
});
