import { expect, test } from 'vitest';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import type { HostedCheck } from '../../../../src/shared/model/nodes/hosted.ts';
import { sameTargets } from '../../../../src/shared/replicated/nodes/hosted-checks.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { registration } from '../../../harness/machine-driver.ts';

/** The program `web` registers at a host agent with a new id at each start. */
class Host extends Incidents {
  /** An agent of 0.7.0 does not compare the checks of the ids at one address. */
  comparesIds = true;
  readonly #usedPorts = new Set<number>();

  launch(ID: string, Port: number, Meta = {}, status?: HostedCheck['status']): string {
    const node = { name: 'h1', address: '10.0.0.1', meta: {}, version: '0.7.0' };
    const check = { id: `service:${ID}`, name: '', notes: '', kind: 'tcp', output: '', of_node: false } as const;
    const checks = status ? [{ ...check, status }] : [];
    const check_targets = this.comparesIds && this.#usedPorts.has(Port) ? sameTargets : undefined;
    this.#usedPorts.add(Port);
    const service = { Name: 'web', ID, Port, Meta };
    const { body, own } = toHostedRegistration({ node, service, checks, check_targets });
    const fields = { interfaces: body.interfaces, permanent: true, ...own };
    const complete = { ...registration('web', body.id, body.metadata), ...fields };
    this.apply({ type: 'register', registration: complete, validateDependencies: false });
    return `web/${body.id}`;
  }
}

test.each([
  { processes: 2, min_up: '2', state: 'up', isBlocked: true },
  { processes: 2, min_up: '1', state: 'up', isBlocked: false },
  { processes: 1, min_up: '2', state: 'below_minimum', isBlocked: true },
  { processes: 1, min_up: '1', state: 'up', isBlocked: true },
])('two ids of $processes processes with the minimum $min_up are $state', async ({ processes, min_up, ...wanted }) => {
  const host = new Host();
  host.launch('a', 81, { min_up });
  host.launch('b', 80 + processes, { min_up });
  const { verdict, summary } = await host.why('web');
  expect({ state: verdict?.state, isBlocked: summary.includes('blocks every drain') }).toEqual(wanted);
});

test('two ids at one address of an agent of 0.7.0 count twice, as with that release', async () => {
  const host = new Host();
  host.comparesIds = false;
  for (const id of ['a', 'b']) host.launch(id, 80, { min_up: '2' });
  expect((await host.why('web')).verdict?.state).toBe('up');
});

test('why names a drain beside the failed checks of many earlier ids', async () => {
  const host = new Host();
  const ids = ['a', 'b', 'c', 'd', 'e', 'f'].map((id) => host.launch(id, 80, {}, 'critical'));
  host.drain(ids.at(-1) ?? '');
  expect((await host.why('web')).current_facts).toContainEqual(expect.objectContaining({ seen: 'drain' }));
});

test('why does not blame a deregistration for an id that a new one has replaced', async () => {
  const host = new Host();
  const earlier = host.launch('a', 80, {}, 'passing');
  host.wait(20);
  host.stop(earlier, 'a new id has taken its address');
  host.launch('b', 80, {}, 'critical');
  host.wait(2);
  host.launch('b', 80, {}, 'passing');
  host.launch('c', 81, {}, 'passing');
  expect((await host.why('web')).cause).toBe('check');
});
