import { expect, test } from 'vitest';
import { siteOfHeader } from '../../../../src/shared/replicated/drains/addresses.ts';
import { shortfallOf } from '../../../../src/shared/replicated/drains/guard.ts';
import { findRepeatedProcesses } from '../../../../src/shared/replicated/drains/processes.ts';
import { locatedOf } from '../../../../src/shared/replicated/drains/servers.ts';
import { SimulatedRandom } from '../../../simulation/random.ts';
import { drain, keyOf, Programs, undo, type Variant } from './programs-driver.ts';

const variants: Variant[] = [
  {},
  {},
  { Port: 81 },
  { Meta: { environment: 'staging' } },
  { Meta: { min_up: '3' } },
  { Meta: { manifest_server: 'one' } },
  { check: 'http://localhost/', status: 'critical' },
];

test.each([1, 2, 3, 4])('on the random day %d, the index of sites and the guard agree with a full scan', (seed) => {
  const random = new SimulatedRandom(`spare instances ${seed}`);
  const machine = new Programs('a member').add('a0 b0 c0 d0 e0 f0 g0 h0');
  const results = new Set<boolean>();
  for (let step = 0; step < 150; step++) {
    const id = random.pick([...'abcdefgh']) + random.pick([0, 1, 2]);
    const action = random.pick(['start', 'start', 'stop', 'undo', 'drain', 'drain']);
    const isListed = machine.listed.some(({ registration }) => registration.id === keyOf(id));
    if (action === 'start' || !isListed) machine.add(id, random.pick(variants));
    else if (action === 'stop') machine.stop(id);
    else if (action === 'undo') machine.change(id, undo);
    else {
      const min_up = random.pick([0, 2, 4, 6]);
      const hasRoom = shortfallOf(machine.listed, reachedBy(machine, id), min_up, 'ids') === null;
      expect(machine.change(id, { ...drain, min_up }) === 'accepted').toBe(hasRoom);
      results.add(hasRoom);
    }
    const sites = machine.state.catalog.service('web')?.sites();
    for (const instance of machine.listed) {
      const found = [...(sites?.groupsAt(locatedOf(instance)) ?? [])].flatMap((group) => group.list('all'));
      const scanned = machine.listed.filter((each) => siteOfHeader(each) === siteOfHeader(instance));
      expect(found.map(({ leaseId }) => leaseId).sort()).toEqual(scanned.map(({ leaseId }) => leaseId).sort());
    }
  }
  expect(results.size).toBe(2);
});

/** A plain drain of the id that has registered last reaches its whole process. The guard adds the workers of a server itself. */
function reachedBy({ listed }: Programs, id: string): string[] {
  const ofProcess = findRepeatedProcesses(listed).find((ids) => ids.some((each) => each.registration.id === keyOf(id)));
  const [last] = (ofProcess ?? []).toSorted((one, other) => other.lastHeartbeatMs - one.lastHeartbeatMs);
  return ofProcess && last?.registration.id === keyOf(id) ? ofProcess.map((each) => each.registration.id) : [keyOf(id)];
}
