/** Incidents that need several steps in the right order, which the random logs rarely have. */

import { parseService } from '../../../../../src/shared/consul/definitions.ts';
import { toHostedRegistration } from '../../../../../src/shared/consul/hosted-registration.ts';
import { toRegistration } from '../../../../../src/shared/consul/mapping.ts';
import type { HostedCheck } from '../../../../../src/shared/model/nodes/hosted.ts';
import { completeChecks } from '../../../../../src/shared/replicated/checks/check-schemas.ts';
import type { ExpiryItem, Instance } from '../../../../../src/shared/replicated/machine.ts';
import { agentService } from '../../../../../src/shared/replicated/nodes/nodes.ts';
import type { Environment, Registration } from '../../../../../src/shared/replicated/records.ts';
import { instanceOf } from '../../../../../src/state/registry/catalog/packed-registration.ts';
import { registration, ttl } from '../../../../harness/machine-driver.ts';
import { sessionRequest } from '../../locks/lock-commands.ts';
import { changing, opening, putOf } from '../../sources/source-commands.ts';
import type { Recorder } from './recorder.ts';

const [minuteMs, hourMs, dayMs] = [60_000, 3_600_000, 86_400_000];

const hasPingChecks = ({ state }: Recorder): boolean => state.position.featureLevel >= 16;

function register(recorder: Recorder, own: Registration): void {
  recorder.send({ type: 'register', registration: own, validateDependencies: false });
}

function listed(recorder: Recorder, ...services: readonly string[]): Instance[] {
  return services.flatMap((name) => [...(recorder.state.catalog.service(name)?.headers() ?? [])]).map(instanceOf);
}

function renew(recorder: Recorder, instances: readonly Instance[], afterMs?: number): void {
  const leaseIds = instances.map(({ leaseId }) => leaseId).sort((one, other) => one - other);
  recorder.send({ type: 'heartbeats', leaseIds }, afterMs);
}

function expire(recorder: Recorder, instances: readonly Instance[], to: ExpiryItem['to']): void {
  const items = instances.map(({ leaseId, lastHeartbeatIndex }) => ({
    leaseId,
    heartbeatIndex: lastHeartbeatIndex,
    to,
  }));
  recorder.send({ type: 'expire', term: recorder.state.position.term, items });
}

function wait(recorder: Recorder, afterMs: number): void {
  recorder.send({ type: 'advance-clock' }, afterMs);
  recorder.compareSnapshots();
}

/** The log gets the rosters and the claims as they were, so that a replay must also read their stored form. */
function alignRosters(recorder: Recorder): void {
  recorder.send({ type: 'advance-clock' });
  const alignment = recorder.state.alignmentOf(0, 1);
  if (alignment) recorder.send(alignment);
}

/** Each environment loses its last instance by a stop, a crash or an expiry. A peer region loses its copy too. */
function playClaims(recorder: Recorder): void {
  const environments: readonly Environment[] = ['production', 'staging', 'staging-qa', 'pr-1-on-staging'];
  const endings = ['stopped', 'crashed', 'expired'];
  for (const name of endings) {
    register(recorder, registration(name, 'unlabelled'));
    for (const environment of environments) register(recorder, registration(name, environment, { environment }));
  }
  const opened = recorder.send(opening('eu', { distance: 10 }));
  const leaseId = (opened.type === 'source-opened' && opened.leaseId) || 0;
  const copy = putOf('eu', '1', { name: 'expired', metadata: { environment: 'production' } });
  recorder.send(changing('eu', leaseId, { puts: [copy], inSync: true }));
  renew(recorder, listed(recorder, ...endings), 2 * hourMs);

  // The sync sends its copy again between the reading of the rosters and their alignment.
  const overtaken = recorder.state.alignmentOf(0, 1);
  recorder.send(changing('eu', leaseId, { puts: [copy] }));
  if (overtaken) recorder.send(overtaken);

  for (const id of ['unlabelled', ...environments]) {
    recorder.send({ type: 'deregister', name: 'stopped', id, leaseId: null });
    recorder.send({ type: 'deregister', name: 'crashed', id, leaseId: null, reason: 'exit code 1' });
    const silent = () => listed(recorder, 'expired').filter((each) => each.registration.id === id);
    for (const to of ['unhealthy', 'removed'] as const) expire(recorder, silent(), to);
    alignRosters(recorder);
  }
  for (const name of endings) register(recorder, registration(name, 'laptop', { environment: 'development' }));
  recorder.send({ type: 'expect', name: 'crashed', environment: 'production', count: 0 });
  recorder.send({ type: 'delete-source', name: 'eu' });
  for (const afterMs of [30 * minuteMs, hourMs, dayMs, 8 * dayMs]) {
    wait(recorder, afterMs);
    alignRosters(recorder);
  }
}

/** All instances fall silent. Some return in the grace, the registry restarts, and the others expire. */
function playMassSilence(recorder: Recorder): void {
  const interfaces = { REST: 'http://192.0.2.1:80' };
  const kinds: readonly Partial<Registration>[] = [
    {},
    { candidate: true, confirms_handover: true },
    { interfaces, checks: completeChecks([{ type: 'ttl' }], interfaces, ttl) },
  ];
  for (const [at, kind] of [...kinds, ...kinds, ...kinds, ...kinds].entries())
    register(recorder, { ...registration('quiet', `q-${at}`, { min_up: 2 }), ...kind });
  const quiet = (from = 0, to?: number) => listed(recorder, 'quiet').slice(from, to);
  const silence = { hosts: 12, silentHosts: 12, graceMs: 5 * minuteMs };
  for (const coldStart of [false, true]) {
    renew(recorder, quiet());
    recorder.send({ type: 'note-cluster', silence: { ...silence, lasts: true } }, 30_000);
    expire(recorder, quiet(), 'presumed');
    recorder.restartFromSnapshot();
    recorder.send({ type: 'set-maintenance', name: 'quiet', id: 'q-0', draining: !coldStart });
    renew(recorder, quiet(0, 3));
    recorder.send({ type: 'open-term', term: recorder.state.position.term + 1, coldStart });
    expire(recorder, quiet(3), 'presumed');
    recorder.send({ type: 'note-cluster', silence: { ...silence, lasts: false } }, silence.graceMs);
    expire(recorder, quiet(3), 'unhealthy');
    expire(recorder, quiet(-2), 'removed');
    recorder.compareSnapshots();
  }
}

/** @param service is `null` for the node itself */
function registerAtAgent(recorder: Recorder, host: number, service: string | null, boot: string): void {
  const node = { name: `h${host}`, address: `192.0.2.${host}`, meta: {}, version: '1.0.0' };
  const kind = service === 'rpc' && hasPingChecks(recorder) ? 'h2ping' : 'http';
  const check: HostedCheck = { id: 'own', name: '', notes: '', output: '', of_node: false, status: 'passing', kind };
  const { body, own } = toHostedRegistration({
    node,
    service: service === null ? null : { Name: service, Port: service === 'rpc' ? 81 : 80 },
    checks: service === null ? [] : [check],
    maintenance: null,
    claim: { id: boot },
  });
  const { name, id, version, interfaces, metadata } = body;
  register(recorder, { name, id, version, interfaces, metadata, ...own, permanent: true });
}

/** A node drains with a minimum for each service and reboots. Its agent is late, and then silent, during the proof of the boot. */
function playReboot(recorder: Recorder): void {
  const services = ['site', 'rpc'];
  const boot = (host: number, id: string): void => {
    for (const service of [null, ...services]) registerAtAgent(recorder, host, service, id);
  };
  for (const host of [1, 2, 3]) boot(host, 'first');
  const drain = (node: string, min_up: number) => {
    const limits = [{ name: agentService }, { name: 'site', min_up }, { name: 'rpc', min_up: 1 }];
    return { type: 'set-node-maintenance', node, services: limits, draining: true, restart: true } as const;
  };
  recorder.send({ ...drain('h1', 3), run: { id: 'refused', due_in: 600, hold: 60 } });
  recorder.send({ ...drain('h1', 2), run: { id: 'run', due_in: 600, hold: 60 } });
  recorder.send({ ...drain('h1', 2), run: { id: 'run', step: 'begin' } });
  recorder.send(drain('h2', 2));
  expire(recorder, listed(recorder, agentService).slice(0, 1), 'unhealthy');
  boot(1, 'second');
  for (const seconds of [5, 14, 5, 90, 5, 10, 10, 10, 10, 10, 10, 10, 10]) {
    renew(recorder, listed(recorder, agentService, ...services), seconds * 1_000);
    recorder.compareSnapshots();
  }
  recorder.send(drain('h2', 2));
}

/** The members probe these instances. One check names a target that the instance's interface yields too. */
function playProbes(recorder: Recorder): void {
  if (!hasPingChecks(recorder)) return;
  const address = '192.0.2.7';
  for (const [ID, target] of Object.entries({ ping: { H2PING: `${address}:80` }, port: { TCP: `${address}:80` } })) {
    const service = { Name: 'probed', ID, Port: 80, Check: { ...target, Interval: '10s' } };
    const { body, compat } = toRegistration(parseService(service, 'h7', address));
    const checks = completeChecks(body.checks ?? [], body.interfaces, ttl);
    const own = { interfaces: body.interfaces, checks, origin: { address, explicit: [0] }, compat };
    register(recorder, { ...registration(body.name, body.id, body.metadata), ...own, permanent: true });
  }
  for (const status of ['passing', 'critical'] as const) {
    const reports = listed(recorder, 'probed').map(({ leaseId, checks }) => {
      return { leaseId, position: 0, revision: checks?.[0]?.revision ?? 0, status, output: '', removes: false };
    });
    recorder.send({ type: 'report-checks', reports });
  }
}

/** A backup has a leader and a session with a lock. Others compete for both after the restore. */
function playRestore(recorder: Recorder): void {
  const compete = (id: string): void => {
    register(recorder, { ...registration('elected', id), candidate: true, confirms_handover: true });
    recorder.send({ type: 'create-session', session: sessionRequest(id), maxBytes: 100_000 });
    const lock = { verb: 'lock', key: 'leader', value: Buffer.from(id), flags: '0', session: id } as const;
    recorder.send({ type: 'transact-keys', operations: [lock], quota: { keys: 100, bytes: 100_000 } });
  };
  compete('before');
  recorder.takeBackup();
  recorder.restoreBackup(recorder.state.position.wallMs + minuteMs);
  recorder.send({ type: 'open-term', term: 1, coldStart: true });
  for (const afterMs of [1_000, 30_000, 10 * minuteMs]) {
    wait(recorder, afterMs);
    compete(`after-${afterMs}`);
  }
}

export function playIncidents(recorder: Recorder): void {
  for (const play of [playClaims, playMassSilence, playReboot, playProbes, playRestore]) {
    play(recorder);
    recorder.restartFromSnapshot();
  }
}
