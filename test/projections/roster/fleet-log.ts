import type { ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { parseService } from '../../../src/shared/consul/definitions.ts';
import { toHostedRegistration } from '../../../src/shared/consul/hosted-registration.ts';
import { toRegistration } from '../../../src/shared/consul/mapping.ts';
import { writeReason } from '../../../src/shared/replicated/causes/recorded-reasons.ts';
import { completeChecks } from '../../../src/shared/replicated/checks/check-schemas.ts';
import { serverKey } from '../../../src/shared/replicated/drains/servers.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { Command, Instance, Stamp } from '../../../src/shared/replicated/machine.ts';
import type { Environment, Registration } from '../../../src/shared/replicated/records.ts';
import { decodeCommand } from '../../../src/state/registry/commands.ts';
import { entry, registration, ttl } from '../../harness/machine-driver.ts';
import { RandomLog } from '../../state/registry/random-commands.ts';

/** `RandomLog` uses these names too, so its sources and its odd commands reach the same services. */
export const fleetServices = ['billing', 'orders', 'users'] as const;

const kinds = ['plain', 'plain', 'worker', 'checked', 'consul', 'hosted'] as const;
const environments = ['production', 'production', 'staging', 'pr-7-on-staging'] as const;
const gapsMs = [300, 300, 1_000, 1_000, 6_000, 40_000] as const;

/** These gaps lie around the times of rule 7. The negative ones come from a leader with a wrong clock. */
const longGapsMs = [290_000, 610_000, 1_900_000, 3_700_000, 8 * 86_400_000, -3_000, -1_900_000, -7_400_000] as const;

const stopReasons = [
  undefined,
  'stopped by SIGTERM',
  'stopped by SIGTERM',
  'exit code 7',
  writeReason({ kind: 'replaced-by-new-id' }),
  writeReason({ kind: 'stopped-before-boot' }),
] as const;

type Act = (state: ProjectedState, listed: readonly Instance[]) => Command | undefined;

const keyOf = ({ registration: { name, id } }: Instance) => ({ name, id });
const nodeAt = (host: number) => ({ name: `host-${host}`, address: `10.0.0.${host + 1}`, meta: {}, version: '1.0.0' });

/**
 * A random log about a few programs on a few hosts, which take a new id at most starts. Each seed chooses its own services,
 * kinds of programs and frequencies of acts, because an even mix of everything seldom builds up a rare state.
 */
export class FleetLog extends RandomLog {
  #stamp: Stamp = { wallMs: 1_700_000_000_000, leaseMs: 0 };
  #starts = 0;
  readonly #hosts = 1 + this.random.integer(4);
  readonly #services = this.#someOf(fleetServices);
  readonly #kinds = this.#someOf(kinds);
  readonly #environments: readonly [Environment, ...Environment[]] = this.#someOf(environments);
  /** The rules take other paths in a large roster. */
  readonly #size = this.random.oneOf([4, 4, 8, 14, 14, 70]);
  /** These acts come before any other. */
  #planned: Act[] = Array.from({ length: this.#size - 2 }, () => () => this.#start(`p${this.#starts++}`));
  readonly #longGapEvery = this.random.oneOf([8, 40, 400]);

  readonly #acts = {
    start: (_, listed) => (listed.length < this.#size ? this.#start(`p${this.#starts++}`) : undefined),
    startEarlierId: () => this.#start(`p${Math.max(0, this.#starts - 1 - this.random.integer(6))}`),
    kill: (_, listed) => this.#withOne(listed, (each) => this.#kill(each, listed)),
    stop: (_, listed) => this.#withOne(listed, (each) => this.#stop(each)),
    beat: (_, listed) => ({ type: 'heartbeats', leaseIds: this.#mostOf(listed).map(({ leaseId }) => leaseId) }),
    fallSilent: (state, listed) => this.#withOne(listed, (each) => this.#expire(state, [each])),
    fallSilentTogether: (state, listed) => this.#expire(state, this.#mostOf(listed)),
    report: (_, listed) => this.#report(this.#mostOf(listed)),
    drain: (_, listed) =>
      this.#withOne(listed, (each) => ({
        type: 'set-maintenance',
        ...keyOf(each),
        draining: this.random.integer(4) > 0,
        force: true,
        ...this.#manner(),
      })),
    drainNode: () => ({
      type: 'set-node-maintenance',
      node: nodeAt(this.random.integer(this.#hosts)).name,
      draining: this.random.boolean(),
      services: fleetServices.map((name) => ({ name })),
      force: true,
      ...this.#manner(),
    }),
    boot: () => this.#register(this.#hosted(this.random.integer(this.#hosts), null)),
    expect: () => ({
      type: 'expect',
      name: this.random.oneOf(this.#services),
      environment: this.random.oneOf(this.#environments),
      count: this.random.oneOf([0, 0, 1, 2, 6]),
    }),
    coldStart: ({ position: { term } }) => ({ type: 'open-term', term, coldStart: true, leaderlessMs: 70_000 }),
    noteSilence: ({ massSilence }) => ({
      type: 'note-cluster',
      silence: { lasts: !massSilence?.lasts, hosts: 6, silentHosts: 5, graceMs: 60_000 },
    }),
    align: (state) => state.alignmentOf(0, 1) ?? undefined,
    // The caller takes a command of `RandomLog` instead.
    other: () => undefined,
  } satisfies Record<string, Act>;

  /** Each act stands here as often as this seed wants it. */
  readonly #lots: readonly [Act, ...Act[]] = [
    this.#acts.kill,
    ...[this.#acts.start, this.#acts.stop, this.#acts.drain, this.#acts.fallSilent].flatMap((act) =>
      this.#repeat(act, 12),
    ),
    ...[this.#acts.kill, this.#acts.report, this.#acts.other].flatMap((act) => this.#repeat(act, 6)),
    ...Object.values<Act>(this.#acts).flatMap((act) => this.#repeat(act, 3)),
  ];

  override next(state: ProjectedState): Uint8Array {
    const { random } = this;
    const gapMs = random.oneOf<number>(random.integer(this.#longGapEvery) === 0 ? longGapsMs : gapsMs);
    this.#stamp = { wallMs: this.#stamp.wallMs + gapMs, leaseMs: this.#stamp.leaseMs + Math.max(0, gapMs) };
    if (state.appliedIndex === 0)
      return entry('', { type: 'open-term', term: 1, coldStart: true, featureLevel: latestLevel }, this.#stamp);
    const listed = [...state.catalog.all()].filter(({ registration }) => !registration.source);
    const command = (this.#planned.shift() ?? random.oneOf(this.#lots))(
      state,
      listed.sort((one, other) => one.leaseId - other.leaseId),
    );
    if (command) return entry('', command, this.#stamp);
    const other = decodeCommand(super.next(state));
    return entry(other.requestId ?? '', other.command, this.#stamp);
  }

  #repeat(act: Act, below: number): Act[] {
    return Array.from({ length: this.random.integer(below) }, () => act);
  }

  #someOf<Item>(items: readonly [Item, ...Item[]]): readonly [Item, ...Item[]] {
    return [this.random.oneOf(items), ...items.filter(() => this.random.integer(4) === 0)];
  }

  #mostOf(listed: readonly Instance[]): Instance[] {
    return listed.filter(() => this.random.integer(3) > 0);
  }

  #withOne(listed: readonly Instance[], make: (instance: Instance) => Command): Command | undefined {
    const chosen = listed[this.random.integer(Math.max(1, listed.length))];
    return chosen && make(chosen);
  }

  #stop(instance: Instance): Command {
    return { type: 'deregister', ...keyOf(instance), leaseId: null, reason: this.random.oneOf(stopReasons) };
  }

  /** Starts the successor of a killed process, and plans what operators do before its id falls silent. */
  #kill(killed: Instance, listed: readonly Instance[]): Command {
    const { name, metadata } = killed.registration;
    const { environment = 'production' } = metadata;
    const peers = listed.filter((each) => each !== killed && each.registration.name === name && each.status === 'up');
    const [drained, stopped] = peers.sort((one, other) => one.revision - other.revision).slice(-2);
    const meanwhile: (Command | undefined)[] = [
      this.random.boolean() ? { type: 'expect', name, environment, count: this.random.oneOf([0, 0, 2]) } : undefined,
      drained && { type: 'set-maintenance', ...keyOf(drained), draining: true, force: true },
      ...(this.random.boolean() ? [drained, stopped] : []).map((each) => each && this.#stop(each)),
    ];
    this.#planned = [
      ...meanwhile.flatMap((each) => (each ? () => each : [])),
      (state) => this.#expire(state, [killed]),
    ];
    return this.#register({ ...killed.registration, id: `p${this.#starts++}` });
  }

  #manner(): object {
    const run = { id: `run-${this.random.integer(2)}` };
    return this.random.oneOf<object>([{}, {}, { restart: true }, { restart: true, run }]);
  }

  #expire({ position: { term } }: ProjectedState, silent: readonly Instance[]): Command {
    const items = silent.map(({ leaseId, lastHeartbeatIndex, status }) => ({
      leaseId,
      heartbeatIndex: lastHeartbeatIndex,
      to:
        status === 'unhealthy'
          ? ('removed' as const)
          : this.random.oneOf(['unhealthy', 'unhealthy', 'presumed'] as const),
    }));
    return { type: 'expire', term, items };
  }

  #report(listed: readonly Instance[]): Command {
    const status = this.random.oneOf(['passing', 'passing', 'critical'] as const);
    const reports = listed.flatMap(({ leaseId, checks = [] }) =>
      checks.map(({ revision }, position) => ({ leaseId, position, revision, status, output: '', removes: false })),
    );
    return { type: 'report-checks', reports };
  }

  #register(added: Registration): Command {
    return { type: 'register', registration: added, validateDependencies: false };
  }

  #start(id: string): Command {
    const { random } = this;
    const [name, kind, host] = [random.oneOf(this.#services), random.oneOf(this.#kinds), random.integer(this.#hosts)];
    const [environment, version] = [random.oneOf(this.#environments), random.oneOf(['1.0.0', '1.0.0', '1.1.0'])];
    const service = { Name: name, ID: id, Port: 80, Meta: { environment, version } };
    if (kind === 'hosted') return this.#register(this.#hosted(host, service));
    const node = nodeAt(host);
    const Check = { HTTP: `http://${node.address}/health`, Interval: '1s' };
    const { body, compat } = toRegistration(parseService({ ...service, Check }, node.name, node.address));
    const { interfaces } = body;
    const checks = completeChecks(body.checks ?? [], interfaces, ttl);
    if (kind === 'consul') {
      const mapped = registration(name, body.id, body.metadata);
      return this.#register({ ...mapped, version, interfaces, checks, compat, permanent: true });
    }
    const metadata = {
      // An unlabelled instance has production's roster, but other rules for its claim.
      ...((environment !== 'production' || this.#starts % 3 > 0) && { environment }),
      ...(name === 'users' && { dependencies: ['billing'], min_up: 2 }),
      ...(kind === 'worker' && { [serverKey]: `parent-${Math.floor(this.#starts / 4)}` }),
    };
    return this.#register({
      ...registration(name, id, metadata),
      version,
      interfaces,
      ...(kind === 'checked' && { checks }),
    });
  }

  /** Without a service, this is the node's own instance. A new claim shows that the node has booted. */
  #hosted(host: number, service: Record<string, unknown> | null): Registration {
    const claim = service ? undefined : { id: `boot-${this.random.integer(3)}` };
    const { body, own } = toHostedRegistration({
      node: nodeAt(host),
      claim,
      service,
      checks: [],
      maintenance: null,
      ...(service && { check_targets: 'same' }),
    });
    const { name, id, version, interfaces, metadata } = body;
    return { name, id, version, interfaces, metadata, ...own };
  }
}
