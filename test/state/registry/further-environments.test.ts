import { describe, expect, onTestFinished, test } from 'vitest';
import { findingServiceStates } from '../../../src/projections/views/verdict/service-states.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { toHostedRegistration } from '../../../src/shared/consul/hosted-registration.ts';
import { unpackRegistration } from '../../../src/shared/replicated/instance-header.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { Incidents } from '../../harness/incidents.ts';
import { tolerateGuardedErrors } from '../../harness/invariants.ts';
import { bytesOf, captureOf, hashOf, registration, throughSnapshot } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { Candidates } from './locks/candidates.ts';
import { claimCommand } from './locks/lock-commands.ts';
import { contentsOf } from './private-state.ts';
import { changing, opening, putOf } from './sources/source-commands.ts';

const [separate, preview] = ['staging-qa', 'pr-12-on-staging'] as const;
const metadataIn = (environment: Environment | undefined) => (environment ? { environment } : {});

function registering(environment: Environment | undefined, id = 'a'): Extract<Command, { type: 'register' }> {
  return {
    type: 'register',
    registration: registration('billing', id, metadataIn(environment)),
    validateDependencies: false,
  };
}

function openedSource(machine: Incidents) {
  const { leaseId } = Object(machine.apply(opening('k8s')).result);
  return (environment: Environment, suffix = 'a') =>
    machine.apply(changing('k8s', leaseId, { puts: [putOf('k8s', suffix, { metadata: { environment } })] })).result;
}

const rostersOf = ({ state }: Pick<Incidents, 'state'>) => state.rosters.of('billing').map((each) => each.environment);

describe('a listed id', () => {
  const moves: [from: Environment | undefined, to: Environment | undefined, isAllowed: boolean][] = [
    [undefined, 'staging', true],
    ['staging', 'production', true],
    ['production', undefined, true],
    [undefined, separate, true],
    [separate, separate, true],
    [preview, preview, true],
    [undefined, preview, false],
    ['staging', preview, false],
    ['staging', separate, false],
    [separate, 'staging', false],
    [preview, 'pr-13-on-staging', false],
    [separate, undefined, false],
  ];

  /** `taken-ids.test.ts` covers a registration from another address. */
  function atOneAddress(environment: Environment | undefined): ReturnType<typeof registering> {
    const command = registering(environment);
    return {
      ...command,
      registration: { ...unpackRegistration(command.registration), interfaces: { TCP: '10.0.0.1:80' } },
    };
  }

  test.each(moves)('moves from %s to %s: %s', (from, to, isAllowed) => {
    for (const isUpdate of [false, true]) {
      const machine = new Incidents();
      machine.apply(atOneAddress(from));
      const { revision } = machine.state.position;
      const { result } = machine.apply({ ...atOneAddress(to), ...(isUpdate && { updatesRevision: revision }) });
      expect(result.type).toBe(isAllowed ? 'registered' : 'refused');
      expect(machine.state.catalog.registrationOf('billing', 'a')?.metadata.environment).toBe(isAllowed ? to : from);
      expect(hashOf(throughSnapshot(machine.state))).toBe(hashOf(machine.state));
    }
  });

  test.each(['production', 'staging', separate, undefined] as const)(
    'of a preview goes to a registration in %s, which inherits nothing and keeps the id',
    (environment) => {
      const machine = new Incidents();
      const leaseOf = () => machine.state.catalog.find('billing', 'a')?.leaseId;
      machine.apply(registering(environment));
      const formerLease = leaseOf();
      machine.stop('billing/a');
      machine.apply(registering(preview));
      const previewLease = leaseOf();
      machine.apply({ type: 'set-maintenance', name: 'billing', id: 'a', draining: true });
      const updatesRevision = machine.state.catalog.find('billing', 'a')?.revision;
      expect(machine.apply({ ...registering(environment), updatesRevision }).result.type).toBe('refused');

      expect(machine.apply({ ...registering(environment), leaseId: formerLease }).result.type).toBe('registered');
      for (const leaseId of [previewLease, undefined])
        expect(machine.apply({ ...registering(preview), leaseId }).result.type).toBe('refused');
      const listed = machine.state.catalog.find('billing', 'a');
      expect([listed?.registration.metadata.environment, listed?.maintenance]).toEqual([environment, undefined]);
      expect(hashOf(throughSnapshot(machine.state))).toBe(hashOf(machine.state));
    },
  );

  test('is free for another environment once its instance has left', () => {
    const machine = new Incidents();
    machine.start('billing', { environment: 'staging' });
    machine.stop('billing');
    expect(machine.apply(registering(preview)).result.type).toBe('registered');
  });

  test('follows its source into a preview and back, and the rosters follow too', () => {
    const machine = new Incidents();
    const put = openedSource(machine);
    const serving = (['staging', preview, 'pr-13-on-staging', 'staging'] as const).map((environment) => {
      expect(put(environment)).toMatchObject({ refused: [] });
      return machine.state.rosters.of('billing').map((each) => `${each.environment} ${each.serving}`);
    });
    expect(serving).toEqual([['staging 1'], ['staging 0'], ['staging 0'], ['staging 1']]);
  });

  test('follows its host agent', () => {
    const machine = new Incidents();
    const node = { name: 'h1', address: 'h1', meta: {}, version: '1.0.0' };
    const { body, own } = toHostedRegistration({
      node,
      service: { Name: 'db', Port: 80 },
      checks: [],
      maintenance: null,
    });
    for (const environment of ['staging', separate] as const) {
      const hosted = { ...registration(body.name, body.id, { ...body.metadata, environment }), ...own };
      expect(machine.apply({ ...registering(environment), registration: hosted }).result.type).toBe('registered');
    }
    // The agent reports only the changes of its own instances.
    machine.register(body.name, 'other', { environment: 'staging' });
    const ofPreview = { ...registration(body.name, 'other', { ...body.metadata, environment: preview }), ...own };
    expect(machine.apply({ ...registering(preview), registration: ofPreview }).result.type).toBe('refused');
  });
});

test('a service runs in at most 100 further environments, and an environment that ends makes room', () => {
  const machine = new Incidents();
  const put = openedSource(machine);
  for (let at = 0; at < 100; at++) machine.register('billing', `i${at}`, { environment: `pr-${at}-on-staging` });
  const tooMany = { cause: 'too-many-environments' };
  expect(machine.apply(registering(separate)).result).toMatchObject({ details: tooMany });
  expect(put(separate)).toMatchObject({ refused: [tooMany] });
  for (const environment of ['pr-7-on-staging', 'staging', undefined] as const)
    expect(machine.apply(registering(environment, `in-${environment}`)).result.type).toBe('registered');
  machine.register('orders', 'a', { environment: separate });
  machine.stop('billing/i0');
  expect(machine.apply(registering(separate)).result.type).toBe('registered');
});

test('a service keeps the rosters of 100 separate environments, and forgets the one that ended first', () => {
  const machine = new Incidents();
  machine.start('billing/old', { environment: 'staging' });
  machine.crash('billing/old');
  machine.start('billing/broken', { environment: 'staging-broken' });
  machine.lapse('billing/broken');
  for (let at = 0; at < 102; at++) {
    machine.wait(1);
    machine.start(`billing/i${at}`, { environment: `staging-${at}` });
    machine.crash(`billing/i${at}`);
  }
  const latest = Array.from({ length: 99 }, (_, at) => `staging-${at + 3}`);
  expect(rostersOf(machine)).toEqual(['staging', 'staging-broken', ...latest]);
  expect(rostersOf({ state: throughSnapshot(machine.state) })).toEqual(rostersOf(machine));
});

test.each([separate, preview])(
  'a handover and a lock in %s outlast a snapshot, and the handover ends',
  (environment) => {
    const machine = new Candidates({ confirms_handover: true, metadata: { environment } });
    expect(machine.apply(claimCommand('a', { environment })).result).toMatchObject({ claim: { state: 'held' } });
    const token = machine.tokenOf('a');
    machine.deregister('billing', 'a');
    machine.restart(throughSnapshot(machine.state));
    expect(machine.leaders).toEqual([]);
    expect(machine.resign('a', token, ['staging']).result).toMatchObject({ code: 'forbidden' });
    machine.resign('a', token, ['staging-*', 'pr-*-on-staging']);
    expect(machine.leaders).toEqual(['b']);
    expect(machine.state.claims.lock({ name: 'report', environment })?.holder?.owner).toBe('a');
  },
);

test('a restart of the registry and a snapshot give a preview no roster, and keep that of a separate environment', () => {
  const machine = new Incidents();
  machine.start('orders', { environment: preview });
  for (const id of ['a', 'b']) {
    machine.start(`billing/p${id}`, { environment: preview });
    machine.start(`billing/q${id}`, { environment: separate });
  }
  for (const id of ['pa', 'qa']) machine.crash(`billing/${id}`);
  machine.newTerm(true);
  for (const state of [machine.state, throughSnapshot(machine.state)]) {
    expect(state.rosters.of('orders')).toEqual([]);
    expect(state.rosters.of('billing')).toMatchObject([{ environment: separate, serving: 1, usual: 2 }]);
  }
});

test('previews that come and go leave nothing in the state, the snapshot or the metrics', () => {
  // Checking the invariants after each entry would take most of the time.
  onTestFinished(tolerateGuardedErrors());
  const machine = new Incidents();
  machine.start('billing/base', { environment: 'staging' });
  const measure = () => {
    // This outlasts the tombstones, the remembered requests, the claims of crashed previews and the notes of their ends.
    for (let hours = 0; hours < 27; hours++) machine.wait(3_600);
    const { state } = machine;
    const { catalog, rosters, position } = state;
    const records = { catalog, rosters, history: machine.history.recent, nowMs: position.wallMs };
    const capture = captureOf(state);
    return {
      series: inOneGo(findingServiceStates(records)).services,
      environments: catalog.service('billing')?.environments,
      hasFurther: catalog.hasFurtherEnvironments,
      estimate: catalog.memoryBytes,
      remembered: { ...state.rememberedBytes, requests: 0 },
      snapshotKiB: Math.round(bytesOf(capture).length / 1_024),
    };
  };
  const before = measure();
  for (let number = 0; number < (isLongRun ? 10_000 : 500); number++) {
    const environment = `pr-${number}-on-staging` as const;
    const instance = `${number % 5 === 0 ? `only-${number}` : 'billing'}/i${number}`;
    machine.start(instance, { environment, role: { candidate: true, confirms_handover: true } });
    if (number % 3 === 0) machine.lapse(instance, 'removed');
    else machine.stop(instance, `exit code ${number % 2}`);
    if (number % 20 === 0) machine.wait(20);
  }
  expect(measure()).toEqual(before);
  // The buffers that the state reuses still have the latest rows.
  const mentioned = JSON.stringify(contentsOf(machine.state, new Set())).match(/pr-\d+-on-staging/g);
  expect(new Set(mentioned).size).toBeLessThan(100);
});
