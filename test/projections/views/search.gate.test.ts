import { beforeEach, expect, test } from 'vitest';
import { searching } from '../../../src/projections/views/search.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { SearchHit } from '../../../src/shared/model/overview.ts';
import { MachineDriver, registration } from '../../harness/machine-driver.ts';
import { slicesOfSlow } from '../../shared/base/pauses.ts';

let machine: MachineDriver;
beforeEach(() => {
  machine = new MachineDriver();
  machine.openTerm(1, false);
});

const search = (text: string, limit = 100): readonly SearchHit[] =>
  inOneGo(searching(machine.state.catalog, text, limit));
const found = (text: string, limit?: number) => search(text, limit).map(({ kind, match }) => `${kind} ${match}`);

test('exact matches come first, then services, tags, owners and instances, each with those first that begin with the text', () => {
  machine.register('shop', 'web-1', { owner: 'Web', tags: ['a-web', 'webby'] });
  machine.register('my-web', 'x');
  machine.register('web-shop', 'y');
  expect(found('web')).toEqual([
    'owner Web',
    'service web-shop',
    'service my-web',
    'tag webby',
    'tag a-web',
    'instance web-1',
    'instance web-shop',
    'instance my-web',
  ]);
  machine.register('web', 'WEB');
  expect(found('web', 3)).toEqual(['service web', 'owner Web', 'service web-shop']);
});

test('an instance with exactly this id is found among thousands that contain it', () => {
  for (let i = 0; i < 5_000; i++) machine.register(`s-${i % 50}`, `7-${i}`);
  machine.register('zebra', '7');
  expect(search('7', 1)).toEqual([{ kind: 'instance', service: 'zebra', instance: '7', match: '7', status: 'up' }]);
  expect(search('7', 100)).toHaveLength(100);
  expect(new Set(search('7', 100).map((hit) => JSON.stringify(hit))).size).toBe(100);
});

test('a text that all services and addresses contain finds the first of them without a pause', () => {
  for (let i = 1_000; i < 2_500; i++) machine.register(`web-${i}`, `pod-${i}`);
  search('web');
  const firstStep = (text: string) =>
    searching(machine.state.catalog, text, 2)
      .next()
      .value?.map(({ match }) => match);
  expect(['w', 'EB-', 'pod'].map(firstStep)).toEqual([
    ['web-1000', 'web-1001'],
    ['web-1000', 'web-1001'],
    ['pod-1000', 'pod-1001'],
  ]);
  expect(['b-2345', 'd-2345'].map(firstStep)).toEqual([['web-2345', 'web-2345'], ['pod-2345']]);
});

test('the beginning of a version does not find the end of other versions', () => {
  for (const [name, version] of Object.entries({ old: '1.2.0', recent: '2.0.0-rc.1' })) {
    const command = { type: 'register', validateDependencies: false } as const;
    machine.apply({ ...command, registration: { ...registration(name, 'x'), version } });
  }
  expect(found('2.0', 1)).toEqual(['instance 2.0.0-rc.1']);
  expect(found('RC.1')).toEqual(['instance 2.0.0-rc.1']);
});

test('tags, owners and regions have the number of their services', () => {
  for (const name of ['a', 'b'])
    for (const id of ['1', '2']) machine.register(name, id, { tags: ['core'], owner: 'us', region: 'eu-2' });
  expect(search('eu')).toEqual([{ kind: 'region', match: 'eu-2', services: 2 }]);
  expect(search('core')).toEqual([{ kind: 'tag', match: 'core', services: 2 }]);
  expect(search('US')).toEqual([{ kind: 'owner', match: 'us', services: 2 }]);
});

test('instances that end between two slices do no harm', () => {
  for (let i = 0; i < 20_000; i++) machine.register(`s-${i}`, 'one');
  const work = searching(machine.state.catalog, 's-1', 100);
  let pauses = 0;
  let step = work.next();
  for (; !step.done; step = work.next()) machine.deregister(`s-${pauses++}`, 'one');
  expect(pauses).toBeGreaterThan(0);
  expect(step.value).toHaveLength(100);
});

test.each([
  ['addresses', (long: string) => ({ interfaces: { CLI: long } })],
  ['owners', (long: string) => ({ metadata: { owner: long } })],
])('searches long %s for a long text in short slices', (_, change) => {
  for (let i = 0; i < 100; i++) {
    const long = 'a'.repeat(9_000) + i;
    const command = { type: 'register', validateDependencies: false } as const;
    machine.apply({ ...command, registration: { ...registration('s', `${i}`), ...change(long) } });
  }
  // Each of them takes a millisecond.
  const half = 'a'.repeat(250);
  expect(slicesOfSlow(searching(machine.state.catalog, `${half}b${half}`, 10))).toBeGreaterThan(20);
});

test('finds a missing service that others depend on, until it is registered', () => {
  machine.register('billing', '1', { dependencies: ['pdf-export'] });
  expect(search('PDF')).toEqual([{ kind: 'service', service: 'pdf-export', match: 'pdf-export' }]);
  machine.register('pdf-export', 'x');
  expect(search('pdf', 1)).toEqual([{ kind: 'service', service: 'pdf-export', match: 'pdf-export', status: 'up' }]);
});
