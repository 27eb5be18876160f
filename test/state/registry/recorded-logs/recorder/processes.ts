/** Programs that take a new id at each start, through Consul's API of a member or of a host agent. */

import { parseService } from '../../../../../src/shared/consul/definitions.ts';
import { toHostedRegistration } from '../../../../../src/shared/consul/hosted-registration.ts';
import { toRegistration } from '../../../../../src/shared/consul/mapping.ts';
import { completeChecks } from '../../../../../src/shared/replicated/checks/check-schemas.ts';
import { runSteps } from '../../../../../src/shared/replicated/drains/runs.ts';
import type { Command, Instance } from '../../../../../src/shared/replicated/machine.ts';
import {
  checkTargetsKey,
  replacingTargets,
  sameTargets,
} from '../../../../../src/shared/replicated/nodes/hosted-checks.ts';
import type { Registration } from '../../../../../src/shared/replicated/records.ts';
import { instanceOf } from '../../../../../src/state/registry/catalog/packed-registration.ts';
import { SeededRandom } from '../../../../consensus/transport/random-messages.ts';
import { ttl } from '../../../../harness/machine-driver.ts';
import type { Recorder } from './recorder.ts';

const addressOf = (host: string): string => `192.0.2.${host.slice(1)}`;

/** The version is part of the id, so a rollback registers an earlier id again. */
function defineService(version: number): Record<string, unknown> {
  return { Name: 'web', ID: `web-${version}`, Port: 80, Tags: ['primary'], Meta: { version: `1.${version}.0` } };
}

function registerAtMember(host: string, version: number): Registration {
  const address = addressOf(host);
  const service = { ...defineService(version), Check: { HTTP: `http://${address}/health`, Interval: '10s' } };
  const { body, compat } = toRegistration(parseService(service, host, address));
  const { name, id, interfaces, metadata } = body;
  const checks = completeChecks(body.checks ?? [], interfaces, ttl);
  const own = { checks, origin: { address }, permanent: true, compat } as const;
  return { name, id, version: body.version, interfaces, metadata, ttl, ...own };
}

/** @param version is `null` for the node itself */
function registerAtAgent(host: string, version: number | null, targets?: string): Registration {
  const node = { name: host, address: addressOf(host), meta: {}, version: '1.0.0' };
  const service = version === null ? null : defineService(version);
  const { body, own } = toHostedRegistration({ node, service, checks: [], maintenance: null });
  const metadata = { ...body.metadata, ...(targets && { [checkTargetsKey]: targets }) };
  const { name, id, interfaces } = body;
  return { name, id, version: body.version, interfaces, metadata, ...own, permanent: true };
}

const register = (registration: Registration): Command => ({
  type: 'register',
  registration,
  validateDependencies: false,
});

/** Returns an update through the native API, which keeps what Consul's API has stored. */
function update(random: SeededRandom, { registration, revision }: Instance): Command {
  const changes = random.oneOf<Partial<Registration>>([
    { version: '2.0.0' },
    { interfaces: { REST: 'http://192.0.2.9:81' } },
    { metadata: { ...registration.metadata, tags: ['replica'], zone: 'b' } },
  ]);
  const updated = { ...registration, ...changes };
  return { type: 'register', registration: updated, validateDependencies: false, updatesRevision: revision };
}

function chooseDrain(random: SeededRandom): { readonly draining: boolean } {
  const [draining, step] = [random.boolean(), random.oneOf(runSteps)];
  return random.oneOf<{ readonly draining: boolean } & Record<string, unknown>>([
    { draining },
    { draining, min_up: 2 },
    { draining, holder: 'maintenance', ...(draining && { reason: 'deploy' }) },
    { draining, holder: 'maintenance', ...(draining && { reason: 'stop' }) },
    { draining, restart: true, run: { id: 'run', due_in: 30, hold: 1 } },
    { draining: step !== 'cancel', restart: true, run: { id: 'run', step } },
  ]);
}

/** The hosts h1 and h2 have an agent, and h3 uses a member. */
function chooseCommand(random: SeededRandom, listed: readonly Instance[]): Command {
  const [lot, version, host] = [random.integer(20), random.integer(6), random.oneOf(['h1', 'h1', 'h2'])];
  const targets = random.oneOf([sameTargets, sameTargets, sameTargets, replacingTargets, 'a1b2', undefined]);
  const instance = listed[random.integer(Math.max(1, listed.length))];
  if (!instance || lot < 4) return register(registerAtAgent(host, version, targets));
  const { name, id, checks = [] } = instance.registration;
  if (lot < 7) return register(registerAtMember('h3', version));
  if (lot < 8) return update(random, instance);
  if (lot < 9) return { type: 'deregister', name, id, leaseId: null };
  if (lot < 11) return { type: 'heartbeats', leaseIds: listed.map(({ leaseId }) => leaseId).sort((a, b) => a - b) };
  if (lot < 12) return { type: 'set-check', name, id, check: checks.at(-1)?.id ?? '', status: 'passing', output: '' };
  if (lot < 13) return { type: 'set-node-maintenance', node: host, services: [{ name }], ...chooseDrain(random) };
  if (lot < 14) return { type: 'set-maintenance', name, id, weight: 7 };
  return { type: 'set-maintenance', name, id, ...chooseDrain(random) };
}

/** A program puts its id into maintenance before it stops. Its successor fails, and the earlier version starts again. */
function playRollback(recorder: Recorder, registrationOf: (version: number) => Registration): void {
  for (const version of [1, 2, 3, 2, 1]) {
    const { name, id } = registrationOf(version);
    recorder.send(register(registrationOf(version)));
    recorder.send({ type: 'set-maintenance', name, id, draining: false, holder: 'maintenance' });
    recorder.compareSnapshots();
    recorder.send({ type: 'set-maintenance', name, id, draining: true, holder: 'maintenance', reason: 'stop' });
  }
}

/** A drain is refused beside a process whose earlier id has a warning, and whose newer id has no result yet. */
export function playUncountedProcess(recorder: Recorder): void {
  const [earlier, peer] = [registerAtMember('h1', 1), registerAtMember('h2', 1)];
  const { name, id } = peer;
  for (const [own, status] of [
    [earlier, 'warning'],
    [peer, 'passing'],
  ] as const) {
    recorder.send(register(own));
    const { leaseId = 0, checks } = recorder.state.catalog.find(name, own.id) ?? {};
    const report = { leaseId, position: 0, revision: checks?.[0]?.revision ?? 0, status, output: '', removes: false };
    recorder.send({ type: 'report-checks', reports: [report] });
  }
  recorder.send(register(registerAtMember('h1', 2)));
  recorder.send({ type: 'set-maintenance', name, id, draining: true, min_up: 1 });
}

export function playProcesses(recorder: Recorder): void {
  const random = new SeededRandom(1);
  for (const host of ['h1', 'h2']) recorder.send(register(registerAtAgent(host, null)));
  playRollback(recorder, (version) => registerAtAgent('h1', version, sameTargets));
  playRollback(recorder, (version) => registerAtMember('h3', version));
  for (let count = 1; count <= 800; count++) {
    const listed = [...(recorder.state.catalog.service('web')?.headers() ?? [])].map(instanceOf);
    recorder.send(chooseCommand(random, listed));
    if (count % 100 === 0) recorder.restartFromSnapshot();
    else if (count % 10 === 0) recorder.compareSnapshots();
  }
}
