import { expect, test } from 'vitest';
import { ServiceTable } from '../../../src/projections/views/service-table.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { MachineDriver } from '../../harness/machine-driver.ts';

function start() {
  const machine = new MachineDriver();
  machine.openTerm(1, false);
  for (const name of ['a', 'b', 'c']) machine.register(name, '1');
  return { machine, catalog: machine.state.catalog };
}

/** The entry of a service is its size. Deriving it pauses once. */
function createTable() {
  const derived: string[] = [];
  const table = new ServiceTable<number>(function* (name, service) {
    const size = service?.size;
    derived.push(name);
    yield;
    return size;
  });
  return { table, derived };
}

test('each table of a catalog derives only the services that have changed since its last reader', () => {
  const { machine, catalog } = start();
  const tables = [createTable(), createTable()];
  for (const { table } of tables) inOneGo(table.following(catalog));
  machine.register('b', '2');
  for (const { table, derived } of tables) {
    inOneGo(table.following(catalog));
    expect([derived, table.get('b')]).toEqual([['a', 'b', 'c', 'b'], 2]);
  }
});

test('the next reader finishes abandoned work, and notices that its service has left meanwhile', () => {
  const [{ machine, catalog }, { table }] = [start(), createTable()];
  table.following(catalog).next();
  machine.deregister('a', '1');
  inOneGo(table.following(catalog));
  expect(['a', 'b', 'c'].map((name) => table.get(name))).toEqual([undefined, 1, 1]);
});
