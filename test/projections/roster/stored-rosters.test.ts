import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { RosterTable } from '../../../src/projections/roster/roster-table.ts';
import { inOneGo, slice } from '../../../src/shared/base/slices.ts';
import { RegistryState } from '../../../src/state/registry/registry-state.ts';
import { tolerateGuardedErrors } from '../../harness/invariants.ts';
import { bytesOf, captureOf, decodeCapture, hashOf, stateOf, throughSnapshot } from '../../harness/machine-driver.ts';
import { Stage } from './stage.ts';

let stage: Stage;
beforeEach(() => {
  stage = new Stage();
  for (const name of ['web', 'db']) {
    for (const id of 'abc') stage.start(`${name}/${id}`);
    stage.crash(`${name}/c`);
  }
});

/** Loads the snapshot of the stage, with the line that begins with `start` rewritten. */
function loadWith(start: string, rewrite: (line: Record<string, unknown>) => unknown) {
  const lines = bytesOf(captureOf(stage.state)).toString().split('\n');
  const at = lines.findIndex((line) => line.startsWith(start));
  const line = rewrite(JSON.parse(lines[at] ?? ''));
  lines[at] = typeof line === 'string' ? line : JSON.stringify(line);
  return stateOf(decodeCapture(Buffer.from(lines.join('\n'))));
}

test('a state cannot be built or restored without a projection, so it cannot lose the rosters', () => {
  // @ts-expect-error The projection is missing.
  expect(() => new RegistryState()).toThrow(TypeError);
  // @ts-expect-error The projection is missing.
  expect(() => inOneGo(RegistryState.restoring(captureOf(stage.state)))).toThrow(TypeError);
});

const ofWeb = '{"service":"web"';
const listed = { id: 'a', version: '1.0.0', fate: 'unhealthy', atMs: 0, revision: 0 };

test.each([
  { service: 7 },
  { environment: 'moon' },
  { serving: -1 },
  { servingSinceMs: 0.5 },
  { vacancies: {} },
  { vacancies: [{ of: listed, kind: 'failure', sinceMs: 0 }] },
  { notes: [null] },
  { relapses: [{}] },
  { last: {} },
  'no JSON',
  'null',
])('a stored roster with %o begins again from the catalog, and the others stay', (damage) => {
  onTestFinished(tolerateGuardedErrors());
  const state = loadWith(ofWeb, (line) => (typeof damage === 'string' ? damage : { ...line, ...damage }));
  expect(hashOf(state)).toBe(hashOf(stage.state));
  expect(state.rosters.of('web')).toMatchObject([{ serving: 2, usual: 2 }]);
  expect(state.rosters.of('db')).toMatchObject([{ serving: 2, usual: 3 }]);
  expect(state.guard.take()).toMatchObject([{ part: 'roster', count: 1 }]);
});

test('a retired service with a failed instance has no roster after a snapshot either', () => {
  stage.start('old');
  stage.lapse('old');
  stage.apply({ type: 'expect', name: 'old', environment: 'production', count: 0 });
  expect(stage.state.rosters.of('old')).toEqual([]);
  expect(stateOf(decodeCapture(bytesOf(captureOf(stage.state)))).rosters.of('old')).toEqual([]);
});

test('a dead id of a retired service passes no vacancy to a drain, so a snapshot keeps the surplus', () => {
  stage.start('geo/other', { host: 'host-b' });
  for (const id of ['killed', 'successor']) stage.start(`geo/${id}`, { host: 'host-a' });
  stage.apply({ type: 'expect', name: 'geo', environment: 'production', count: 0 });
  stage.drain('geo/other');
  stage.lapse('geo/killed');
  for (const { rosters } of [stage.state, throughSnapshot(stage.state)])
    expect(rosters.of('geo')).toMatchObject([{ serving: 1, usual: 0, surplus: [expect.any(Number)] }]);
});

test('the latest stop is the next place for a starting instance, also if an earlier stop became vacant later', () => {
  for (const id of ['early', 'late', 'killed']) stage.start(`geo/${id}`, { host: `host-${id}` });
  stage.wait(3_600);
  stage.pass(1_000);
  stage.start('geo/successor', { host: 'host-killed' });
  stage.drain('geo/early');
  for (const id of ['early', 'late']) stage.stop(`geo/${id}`, 'stopped by SIGTERM');
  stage.lapse('geo/killed');
  for (const state of [stage.state, throughSnapshot(stage.state)]) {
    expect(state.rosters.of('geo')[0]?.unclaimed.newest()?.of.id).toBe('late');
    expect(state.rosters.of('geo')[0]?.unclaimed.size).toBe(2);
  }
});

test('a time from a clock that was ahead ends when the clock reaches the start of the service, without any event', () => {
  const hourMs = 3_600_000;
  stage.pass(2 * hourMs);
  for (const id of 'ab') stage.start(`geo/${id}`);
  stage.pass(3 * hourMs);
  stage.crash('geo/b');
  const vacanciesAfter = (stepMs: number) => {
    stage.wallMs += stepMs;
    stage.apply({ type: 'advance-clock' });
    return stage.state.rosters.of('geo')[0]?.vacancies.size;
  };
  expect(vacanciesAfter(-4 * hourMs)).toBe(1);
  expect(vacanciesAfter(hourMs)).toBe(0);
});

test('`expect` gives the service of the nodes no roster, because a snapshot would drop it', () => {
  stage.apply({ type: 'expect', name: 'manifest-agent', environment: 'production', count: 2 });
  expect(stage.state.rosters.of('manifest-agent')).toEqual([]);
});

test.each(['changed', 'storing'])(
  'a failed service is still down after a snapshot that an error in %s has hit',
  (method) => {
    onTestFinished(tolerateGuardedErrors());
    stage.start('old');
    const broken = vi.spyOn(RosterTable.prototype, method as 'changed').mockImplementation(() => {
      throw new Error('broken');
    });
    stage.lapse('old');
    const bytes = bytesOf(captureOf(stage.state));
    broken.mockRestore();
    expect(stateOf(decodeCapture(bytes)).rosters.of('old')).toMatchObject([{ serving: 0, usual: 1 }]);
  },
);

test.each([0, 7])('the stored count %i gives way to that of the catalog, and the vacancies stay', (serving) => {
  expect(loadWith(ofWeb, (line) => ({ ...line, serving })).rosters.of('web')).toMatchObject([{ serving: 2, usual: 3 }]);
});

test('an invalid event of the registry itself is dropped, and the instances stay', () => {
  onTestFinished(tolerateGuardedErrors());
  stage.apply({ type: 'expect', name: 'web', environment: 'production', count: 2 });
  const state = loadWith('{"number":', (line) => ({ ...line, atMs: -1 }));
  expect(state.catalog.size).toBe(4);
  expect(state.clusterEvents()).toEqual([]);
  expect(state.guard.take()).toMatchObject([{ part: 'journal', count: 1 }]);
});

test('the long texts of a snapshot of 0.5.0 are shortened, and a successor still finds its site', () => {
  const node = 'n'.repeat(9_000);
  stage.start('web/d', { host: 'host-d', manifest_node: node });
  stage.start('web/e', { host: 'host-e' });
  for (const id of 'de') stage.crash(`web/${id}`);
  const site = `production host-d:80 ${node}`;
  const asReleased = (line: Record<string, unknown>) =>
    JSON.stringify(line, (_, value) =>
      value?.id === 'd' && value.fate ? { ...value, site, label: `d on ${node}` } : value,
    );
  Object.assign(stage, { state: loadWith(ofWeb, asReleased) });
  expect(JSON.stringify(captureOf(stage.state).rosters).length).toBeLessThan(node.length);
  stage.start('web/successor', { host: 'host-d', manifest_node: node });
  expect(stage.state.rosters.of('web')[0]?.vacancies.all()).toMatchObject([{ of: { id: 'e' } }]);
});

test.each([
  [{ manifest_node: 'db-1' }, {}],
  [{}, { manifest_node: 'db-1' }],
])('an instance of manifest-agent that changes its metadata from %o to %o leaves no count behind', (first, second) => {
  stage.start('manifest-agent/a', first);
  stage.start('manifest-agent/a', second);
  stage.stop('manifest-agent/a');
  for (const state of [stage.state, throughSnapshot(stage.state)])
    expect(state.rosters.of('manifest-agent')).toEqual([]);
});

test('a capture pauses between rosters, and still has all of them as they were at its first step', () => {
  const expected = captureOf(stage.state).rosters;
  const isOver = vi.spyOn(slice, 'isOver').mockReturnValue(true);
  const capturing = stage.state.capturing();
  capturing.next();
  isOver.mockRestore();
  for (const id of 'ab') stage.crash(`db/${id}`);
  stage.start('new');
  expect(inOneGo(capturing).rosters).toEqual(expected);
});
