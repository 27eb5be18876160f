import { expect } from 'vitest';
import type { Records } from '../../../../src/projections/views/verdict/index.ts';
import type { Cause } from '../../../../src/shared/model/causes/explanation.ts';
import { sourcePutOf } from '../../../../src/shared/model/sources/instance-puts.ts';
import { isTakenAsUp } from '../../../../src/shared/replicated/conditions.ts';
import type { Instance } from '../../../../src/shared/replicated/machine.ts';
import type { Environment } from '../../../../src/shared/replicated/records.ts';
import type { ChangeSourceCommand } from '../../../../src/shared/replicated/sources/source-commands.ts';
import { defaultSourceTimes, type SourceInstance } from '../../../../src/shared/replicated/sources/sources.ts';
import { Incidents } from '../../../harness/incidents.ts';
import { registration } from '../../../harness/machine-driver.ts';

/** `web` needs `db` in production, nothing needs `mail`, `api` has a check, and the source `k8s` owns `front`. */
export const services = ['db', 'mail', 'api', 'front'] as const;
export const environments = ['production', 'staging'] as const;

export interface Place {
  readonly service: (typeof services)[number];
  readonly environment: Environment;
}

type Source = 'k8s' | 'us';

/** A registry with a source and a peer region, on which a test stages one step after another. */
export class World extends Incidents {
  readonly #leases = new Map<Source, number>();
  #ids = 0;

  constructor() {
    super();
    this.start('web', { environment: 'production', dependencies: ['db'] });
  }

  get records(): Records {
    const { state, refusals } = this;
    const { catalog, copies, position } = state;
    return {
      catalog,
      copies,
      refusals,
      rosters: state.rosters,
      clusterEvents: state.clusterEvents(),
      history: this.history.recent,
      nowMs: position.wallMs,
    };
  }

  instancesAt({ service, environment }: Place): readonly Instance[] {
    const all = this.state.catalog.service(service)?.sorted() ?? [];
    return [...all].filter(({ registration }) => registration.metadata.environment === environment);
  }

  servingAt(place: Place): readonly Instance[] {
    return this.instancesAt(place).filter((each) => isTakenAsUp(each) && !each.maintenance?.draining);
  }

  /** Starts an instance that is not ready at first if it has a check or a source, and returns its id. */
  async launch(place: Place, version: string, whileStarting?: () => Promise<void>): Promise<string> {
    const { service, environment } = place;
    const id = `${service === 'front' ? 'k8s' : service}-${++this.#ids}`;
    if (service === 'front') this.put('k8s', place, id, { status: 'unhealthy' }, version);
    else this.start(`${service}/${id}`, { environment, version, hasCheck: service === 'api' });
    await whileStarting?.();
    if (service === 'front') this.put('k8s', place, id, { status: 'up' }, version);
    if (service === 'api') this.report(`api/${id}`, 'passing');
    return id;
  }

  put(source: Source, place: Place, id: string, report: Partial<SourceInstance>, version = '1.0.0'): void {
    const record = { ...registration(place.service, id, { environment: place.environment }), version };
    this.change(source, { puts: [sourcePutOf(source, record, report)] });
  }

  change(name: Source, items: Partial<ChangeSourceCommand> = {}): void {
    if (!this.#leases.has(name)) {
      const holder = { kind: 'test', origin: '', holder: 'sync', holderId: 'one', times: defaultSourceTimes };
      const { result } = this.apply({ type: 'open-source', name, ...holder, ...(name === 'us' && { distance: 100 }) });
      this.#leases.set(name, Object(result).leaseId);
    }
    const rest = {
      leaseId: this.#leases.get(name) ?? 0,
      inSync: true,
      close: false,
      quota: { instances: 999, bytes: 1e9 },
    };
    const { result } = this.apply({ type: 'change-source', name, puts: [], removals: [], ...rest, ...items });
    expect(result.type, JSON.stringify(result)).toBe('source-changed');
  }

  /** Lets each instance that is presumed up after a restart show that it still runs. */
  confirmPresumed(): void {
    // A restart ends the leases of the sources, so their holders open them again.
    this.#leases.clear();
    for (const { registration, presumed } of [...this.state.catalog.all()]) {
      const { name, id, version, source, checks, metadata } = registration;
      if (presumed !== 'up') continue;
      if (source)
        this.put('k8s', { service: 'front', environment: metadata.environment ?? 'production' }, id, {}, version);
      else if (checks) this.report(`${name}/${id}`, 'passing');
      else this.beat(`${name}/${id}`);
    }
  }

  /** Lets so much time pass without the sync of one source that its instances become unknown. */
  silence(name: Source): void {
    this.wait(defaultSourceTimes.unknown_after + 1);
    this.change(name === 'us' ? 'k8s' : 'us');
    this.apply({ type: 'expire', term: this.state.position.term, items: this.state.sources.dueAt(this.leaseMs) }, '');
    this.#leases.delete(name);
  }
}

export const refusedFrom = '192.0.2.9';

export interface Step {
  /** The true cause if the step makes a service that was up need attention. A harmless step has none. */
  readonly cause?: Cause;
  /** True if the step makes an instance fail, so that its service must need attention afterwards. */
  readonly fails?: true;
  /** The services to which the step applies. Without them, the step needs no serving instance. */
  readonly of?: readonly Place['service'][];
  /** @param target a serving instance, as `SERVICE/ID` */
  take(world: World, place: Place, target: string, check: () => Promise<void>): unknown;
}

const idOf = (target: string): string => target.split('/')[1] ?? '';

export const steps = {
  register: {
    take: (world, place) => world.launch(place, world.instancesAt(place)[0]?.registration.version ?? '1.0.0'),
  },
  crash: { cause: 'crash', fails: true, of: ['db', 'mail', 'api'], take: (world, _, target) => world.crash(target) },
  'stop cleanly': {
    cause: 'deregistration',
    of: ['db', 'mail', 'api'],
    take: (world, _, target) => world.stop(target, 'exit code 0'),
  },
  expire: {
    cause: 'heartbeats',
    fails: true,
    of: ['db', 'mail'],
    take(world, _, target) {
      world.wait(40, target);
      world.lapse(target);
      world.wait(40);
      world.lapse(target, 'removed');
    },
  },
  'fail a check': {
    cause: 'check',
    fails: true,
    of: ['api'],
    take: (world, _, target) => world.report(target, 'critical', 'HTTP 500'),
  },
  drain: { cause: 'drain', of: ['db', 'mail', 'api'], take: (world, _, target) => world.drain(target) },
  'roll out a version': {
    of: services,
    async take(world, place, target, check) {
      const { version } = world.state.catalog.find(place.service, idOf(target))?.registration ?? {};
      await world.launch(place, `1.${world.state.position.revision}.0`, check);
      world.wait(5);
      if (place.service !== 'front') return world.stop(target, 'stopped by SIGTERM');
      world.put('k8s', place, idOf(target), { status: 'unhealthy', draining: true }, version);
      await check();
      world.change('k8s', { removals: [{ name: 'front', id: idOf(target) }] });
    },
  },
  'refuse heartbeats': {
    cause: 'heartbeats',
    fails: true,
    of: ['db', 'mail'],
    take(world, { service }, target) {
      world.wait(10, target);
      world.refusals.add({ address: refusedFrom, name: service, id: idOf(target), lacksRight: false }, world.wallMs);
      world.wait(30, target);
      world.lapse(target);
    },
  },
  'serve from a region': {
    take: (world, place) => world.put('us', place, `us-${place.environment}`, { status: 'up' }),
  },
  'cut a region': { take: (world) => world.silence('us') },
  'stop a sync': { cause: 'source', take: (world) => world.silence('k8s') },
  'restart the registry': {
    cause: 'registry',
    async take(world, _place, _target, check) {
      world.newTerm(true);
      await check();
      world.confirmPresumed();
    },
  },
  'let an hour pass': { take: (world) => world.wait(3_700) },
} as const satisfies Record<string, Step>;
