import { execFileSync } from 'node:child_process';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { backUpDirectory } from '../../../src/member/backup/backup-files.ts';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import { KeyStore } from '../../../src/state/registry/keys/key-store.ts';
import { ClaimTable } from '../../../src/state/registry/locks/claim-table.ts';
import { Elections } from '../../../src/state/registry/locks/elections.ts';
import { Locks } from '../../../src/state/registry/locks/locks.ts';
import { RegistryState } from '../../../src/state/registry/registry-state.ts';
import { SourceInstances } from '../../../src/state/registry/sources/source-instances.ts';
import { checkInvariants } from '../../harness/invariants.ts';
import { captureOf, stateOf } from '../../harness/machine-driver.ts';
import { releasedData } from '../../harness/released-data.ts';
import { SimulatedWorld } from '../../simulation/world.ts';
import { LockDriver } from './locks/lock-driver.ts';
import { RandomLog } from './random-commands.ts';

afterEach(() => {
  vi.restoreAllMocks();
  checkInvariants();
});

function applyRandomLogs(): void {
  for (let seed = 1; seed <= 10; seed++) {
    const [log, state] = [new RandomLog(seed), emptyState()];
    for (let index = 1; index <= 1_000; index++) state.apply(index, log.next(state));
  }
}

const neverGrant = () => vi.spyOn(ClaimTable.prototype, 'grant').mockReturnValue();

test.each<[string, () => void]>([
  ['The oldest claim holds a lock', neverGrant],
  ['fencing token is issued once', () => vi.spyOn(Locks.prototype, 'nextToken').mockReturnValue(1)],
  ['A key names the living session', () => vi.spyOn(KeyStore.prototype, 'freeing').mockImplementation(function* () {})],
  [
    'An eligible candidate has a leader',
    () => vi.spyOn(Elections.prototype, 'isUnsettled', 'get').mockReturnValue(false),
  ],
  [
    'No instance of an overdue source is up',
    () => vi.spyOn(SourceInstances.prototype, 'makeUnknown').mockReturnValue(),
  ],
])('random commands reveal a planted bug by the rule "%s"', (rule, plant) => {
  plant();
  expect(applyRandomLogs).toThrow(rule);
});

test.each<[string, Partial<Instance>]>([
  ['Only an unknown instance has a presumption', { presumed: 'up' }],
  ['No renewal lies in the future', { lastHeartbeatIndex: 100 }],
  ['Only a candidate', { leaderToken: 1 }],
  ['its drain has a holder', { maintenance: { draining: true, weight: 100, holders: [] } }],
])('a restored snapshot is checked for the rule "%s"', (rule, damage) => {
  const machine = new LockDriver();
  machine.register('web', 'web-1');
  const capture = captureOf(machine.state);
  const instances = Array.from(capture.instances, (instance) => ({ ...instance, ...damage }));
  expect(() => stateOf({ ...capture, instances })).toThrow(rule);
});

test('a broken invariant ends a simulated world with a violation', async () => {
  neverGrant();
  const world = new SimulatedWorld(null);
  world.after(1, () => new LockDriver().claim('a'));
  await world.runUntil(10, () => {});
  expect(world.violation?.check).toBe('state-invariant');
});

test.each(readdirSync(releasedData))('the snapshot and the log in %s keep the invariants', async (archive) => {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-invariants-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  execFileSync('tar', ['-xzf', join(releasedData, archive), '--no-same-owner', '-C', directory]);
  const broken: string[] = [];
  checkInvariants((message) => broken.push(message));
  const inspect = vi.fn(RegistryState.inspect);
  RegistryState.inspect = inspect;
  await backUpDirectory(join(directory, 'node-1'));
  expect(inspect).toHaveBeenCalled();
  expect(broken).toEqual([]);
});
