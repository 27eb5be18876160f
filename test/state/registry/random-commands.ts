import type { ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { toHostedRegistration } from '../../../src/shared/consul/hosted-registration.ts';
import { auditResults } from '../../../src/shared/replicated/access/audit.ts';
import { completeChecks } from '../../../src/shared/replicated/checks/check-schemas.ts';
import { type CheckBody, checkStatuses, isProbed } from '../../../src/shared/replicated/checks/checks.ts';
import { runSteps } from '../../../src/shared/replicated/drains/runs.ts';
import { latestLevel, levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import { unpackRegistration } from '../../../src/shared/replicated/instance-header.ts';
import type { KeyOperation } from '../../../src/shared/replicated/keys/keys.ts';
import type { CheckReport, Command, ExpiryItem, Stamp } from '../../../src/shared/replicated/machine.ts';
import type { Metadata, Registration } from '../../../src/shared/replicated/records.ts';
import { codecOf, commandTypes } from '../../../src/state/registry/command-table.ts';
import { SeededRandom } from '../../consensus/transport/random-messages.ts';
import { sample } from '../../fields/samples.ts';
import { captureOf, entry } from '../../harness/machine-driver.ts';
import { claimIdOf, sessionRequest } from './locks/lock-commands.ts';
import { changing, opening, putOf } from './sources/source-commands.ts';
import { withoutBoundary } from './without-boundary.ts';

const names = ['billing', 'orders', 'users', 'billing-archive', '0'] as const;
const ids = ['1', '2', '10', 'a', 'B', 'b-1'] as const;

/** The ids of the source `b` overlap with those of ordinary instances. `us` is always remote, and `b` sometimes. */
const sourceNames = ['b', 'prod', 'us'] as const;

const sessionIds = ['s1', 's2', 's3'] as const;

const tokenNames = ['ci', 'deploy', 'ops', 'audit', 'backup', 'edge'] as const;

const hashOfToken = (name: string) => Buffer.from(name).toString('hex').padEnd(64, '0');

const checkChoices: readonly CheckBody[] = [
  { type: 'ttl' },
  { type: 'tcp', target: 'h:1', remove_after: 1 },
  { type: 'http', target: 'http://h:1/health', failures_before_critical: 2 },
];

/** Returns the fields of one of two runs, or none. */
function runAt({ appliedIndex, position }: ProjectedState): object {
  if (!position.has.restartRuns || appliedIndex % 3 === 0) return {};
  const [id, step] = [`run-${appliedIndex % 3}`, runSteps[appliedIndex % 7]];
  return step ? { draining: step !== 'cancel', run: { id, step } } : { run: { id, due_in: 30, hold: 5 } };
}

function hostedRegistration(): Registration {
  const node = { name: 'db-1', address: '10.0.0.7', meta: {}, version: '1.0.0' };
  const service = { Name: 'orders', Port: 80 };
  const { body, own } = toHostedRegistration({ node, service, checks: [], maintenance: null });
  const { name, id, version, interfaces, metadata } = body;
  return { name, id, version, interfaces, metadata, ...own };
}

/** Each type of command has a relative frequency, and a function that makes such a command. */
type Generators = {
  readonly [C in Command as C['type']]: readonly [weight: number, make: (state: ProjectedState) => Omit<C, 'type'>];
};

/**
 * Commands as a cluster's log may hold them: repeated request ids, stamps that go back, expiries that were overtaken,
 * terms that are over, leases that are gone.
 */
export class RandomLog {
  readonly random: SeededRandom;
  readonly #recentRequests: string[] = ['first'];
  #wallMs = 1_700_000_000_000;
  #leaseMs = 0;
  #term = 1;
  #requests = 0;
  /** Those given so far. They cannot be guessed, because they jump at a cold start. */
  readonly #leases: [number, ...number[]] = [1];
  #registered: Registration | null = null;

  constructor(seed: number) {
    this.random = new SeededRandom(seed);
  }

  /** Bytes of the next entry. @param state what the proposing leader knows, so that expiries name real leases */
  next(state: ProjectedState): Uint8Array {
    const given = this.#registered && state.catalog.find(this.#registered.name, this.#registered.id)?.leaseId;
    if (given && !this.#leases.includes(given)) this.#leases.push(given);
    const command = this.#command(state);
    this.#registered = command.type === 'register' ? unpackRegistration(command.registration) : null;
    return entry(codecOf(command.type).check === null ? '' : this.#requestId(), command, this.#stamp());
  }

  #requestId(): string {
    if (this.random.integer(8) === 0) {
      return this.#recentRequests[this.random.integer(this.#recentRequests.length)] ?? '';
    }
    const requestId = `request-${this.#requests++}`;
    this.#recentRequests.push(requestId);
    if (this.#recentRequests.length > 20) this.#recentRequests.shift();
    return requestId;
  }

  #sourceChange(state: ProjectedState) {
    const source = this.random.oneOf(sourceNames);
    const holder = captureOf(state).sources.find(({ name }) => name === source)?.holder;
    const put = () =>
      putOf(source, this.random.oneOf(['1', '2']), {
        name: this.random.oneOf(names),
        status: this.random.oneOf(['up', 'up', 'unhealthy'] as const),
        draining: this.random.integer(4) === 0,
      });
    return changing(source, holder?.leaseId ?? 1, {
      puts: [put(), put()],
      removals: [{ name: this.random.oneOf(names), id: `${source}-1` }],
      doubts: [{ name: this.random.oneOf(names), id: `${source}-2` }],
      position: this.random.oneOf([undefined, 0, 7]),
      omitted: this.random.oneOf([undefined, { count: 1, example: 'too large' }]),
      inSync: this.random.boolean(),
      close: this.random.integer(8) === 0,
    });
  }

  #stamp(): Stamp {
    this.#wallMs += this.random.integer(600) - 100;
    this.#leaseMs = Math.max(0, this.#leaseMs + this.random.integer(600) - 100);
    return { wallMs: this.#wallMs, leaseMs: this.#leaseMs };
  }

  readonly #generators: Generators = {
    register: [30, (state) => this.#register(state)],
    heartbeats: [30, (state) => ({ leaseIds: this.#someLeases(state) })],
    deregister: [
      10,
      () => ({
        ...this.#key(),
        leaseId: this.random.boolean() ? null : this.random.oneOf(this.#leases),
        ...(this.random.boolean() && { reason: 'exit code 7' }),
      }),
    ],
    expire: [
      14,
      (state) => ({
        term: this.random.integer(10) === 0 ? this.#term - 1 : this.#term,
        items: [
          ...this.#someLeases(state).map((leaseId) => this.#expiry(state, leaseId)),
          ...state.sources.dueAt(state.position.leaseMs),
        ],
      }),
    ],
    'open-term': [
      3,
      () => ({
        term: ++this.#term,
        coldStart: this.random.integer(3) === 0,
        ...this.random.oneOf<object>([
          {},
          { leader: 'node-1', leaderlessMs: 0 },
          { leader: 'node-2', leaderlessMs: 4_000, members: this.#members() },
        ]),
      }),
    ],
    'note-cluster': [
      2,
      (state) =>
        this.random.boolean()
          ? {
              members: this.#members(),
              ...(state.appliedIndex % 2 === 0 && {
                silence: { lasts: !state.massSilence?.lasts, hosts: 6, silentHosts: 5, graceMs: 60_000 },
              }),
            }
          : {
              slowClock: {
                sinceMs: this.#wallMs - 9_000,
                untilMs: this.#wallMs,
                slowest: this.random.oneOf(['', 'node-2']),
              },
            },
    ],
    'advance-clock': [2, () => ({})],
    'raise-level': [
      5,
      (state) => {
        const featureLevel = Math.min(latestLevel, state.position.featureLevel + this.random.integer(4));
        return {
          featureLevel,
          ...(featureLevel >= levelFor.keptNames && { keptNames: names.map((service) => ({ service })) }),
        };
      },
    ],
    'set-maintenance': [
      6,
      (state) => ({
        ...this.#key(),
        ...this.random.oneOf<object>([
          { draining: this.random.boolean() },
          { draining: true, reason: this.random.oneOf(['repair', 'a\tnew "disk"']) },
          { draining: this.random.boolean(), note: this.random.oneOf(['kernel', 'a\tnew "rack"']) },
          { draining: this.random.boolean(), restart: true, ...runAt(state) },
          { weight: this.random.oneOf([1, 100, 65_535]) },
        ]),
      }),
    ],
    // Only `#command` chooses this type, after it has registered the node.
    'set-node-maintenance': [
      0,
      (state) => ({
        node: 'db-1',
        draining: this.random.boolean(),
        services: names.map((name) => ({ name })),
        ...this.random.oneOf<object>([
          {},
          { min_up: 1 },
          { restart: true, ...runAt(state) },
          { reason: 'repair', force: true },
        ]),
      }),
    ],
    expect: [0, () => ({ name: this.random.oneOf(names), environment: 'production', count: this.random.integer(5) })],
    // The rosters are no part of what these logs compare. `test/projections/roster/alignment.test.ts` covers this command.
    'align-rosters': [0, () => ({ part: 0, parts: 1, lines: [], omitted: [], revision: 0, atMs: 0 })],
    resign: [
      4,
      (state) => {
        const leader = this.random.boolean() ? state.catalog.select({ leader: true }, 1, 0).instances[0] : undefined;
        const { name, id } = leader?.registration ?? this.#key();
        const listed = state.catalog.find(name, id)?.leaderToken;
        return { name, id, leaderToken: listed ?? this.random.oneOf(this.#leases) + 1 };
      },
    ],
    'set-check': [8, (state) => ({ ...this.#checkedKey(state), check: 'ttl', ...this.#result() })],
    'report-checks': [
      8,
      (state) => ({ reports: this.#someLeases(state).map((leaseId) => this.#report(state, leaseId)) }),
    ],
    'create-token': [
      3,
      () => {
        const name = this.random.oneOf(tokenNames);
        const rights = { write: names.filter(() => this.random.boolean()), admin: this.random.boolean() };
        const more = rights.admin
          ? {}
          : this.random.oneOf<object>([
              {},
              { environments: ['staging'] },
              { backup: true },
              { read_keys: [''], write_keys: ['a/'] },
            ]);
        return {
          name,
          hash: hashOfToken(name),
          ...rights,
          ...more,
          validMs: this.random.oneOf([null, 60_000]),
          actor: 'ops',
        };
      },
    ],
    'record-audit': [
      3,
      () => ({
        member: this.random.oneOf(['node-1', 'node-2']),
        batch: `batch-${this.random.integer(40)}`,
        reports: [
          {
            operation: 'create-token',
            ...(this.random.boolean() && { target: 'ci' }),
            identity: 'ops',
            address: '10.0.0.1',
            result: this.random.oneOf(auditResults),
            isRead: this.random.boolean(),
            atMs: this.#wallMs,
            lastMs: this.#wallMs,
            count: 1,
          },
        ],
      }),
    ],
    'transact-keys': [
      12,
      (state) => ({
        operations: Array.from({ length: 1 + this.random.integer(3) }, () => this.#keyOperation(state)),
        quota: { keys: this.random.oneOf([2, 100, 100]), bytes: 100_000 },
      }),
    ],
    'claim-lock': [
      6,
      () => ({
        ...this.#lock(),
        claimId: claimIdOf(this.random.oneOf(ids)),
        owner: this.random.oneOf(['', 'a\t"ü"']),
        ttl: 2 + this.random.integer(3),
        queue: this.random.integer(4) > 0,
        maxBytes: this.random.oneOf([2_000, 100_000, 100_000]),
      }),
    ],
    'release-claim': [3, () => ({ name: this.#lock().name, claimId: claimIdOf(this.random.oneOf(ids)) })],
    'open-source': [
      3,
      () => {
        const name = this.random.oneOf(sourceNames);
        const distances = { b: [undefined, 10], prod: [undefined], us: [10, 20] } as const;
        return opening(name, {
          holderId: this.random.oneOf(ids),
          times: { takeover_after: 3, unknown_after: 10, remove_after: 60 },
          distance: this.random.oneOf<number | undefined>(distances[name]),
        });
      },
    ],
    'change-source': [6, (state) => this.#sourceChange(state)],
    'delete-source': [1, () => ({ name: this.random.oneOf(sourceNames) })],
    'revoke-lock': [2, () => this.#lock()],
    'create-session': [
      5,
      (state) => ({
        session: sessionRequest(this.random.oneOf(sessionIds), {
          lifeMs: this.random.oneOf([null, 20_000]),
          lockDelayNs: this.random.oneOf([0, 10e9, 10e9]),
          behavior: this.random.oneOf(['release', 'delete'] as const),
          checks:
            this.random.integer(3) > 0 ? [] : [{ ...this.#checkedKey(state), check: 'ttl', shownId: 'service:a' }],
        }),
        maxBytes: 100_000,
      }),
    ],
    'destroy-session': [
      3,
      (state) => {
        // Only the end of a session that holds a key leaves a lock delay, so such sessions are preferred.
        const locked = state.keys.select({ key: '', isPrefix: true }).find(({ session }) => session);
        return { id: locked?.session ?? this.random.oneOf(sessionIds) };
      },
    ],
    'update-token': [
      1,
      (state) => {
        const other = this.random.oneOf(tokenNames);
        const { name = other, updates = 0 } = state.tokens.all()[0] ?? {};
        return {
          name,
          hash: hashOfToken(name),
          write: ['web'],
          admin: false,
          updates: this.random.integer(4) === 0 ? 7 : updates,
        };
      },
    ],
    'invite-nodes': [
      2,
      () => ({ nodes: '*', hash: this.#someHash(), write: [], admin: false, uses: 2, validMs: 600_000, secrets: [] }),
    ],
    'revoke-node-invitation': [1, () => ({ id: this.#someHash().slice(0, 12) })],
    'enrol-node': [
      2,
      (state) => {
        const name = `host-${this.random.oneOf(tokenNames)}`;
        const { hash = this.#someHash() } = state.nodeInvitations.all().at(-1) ?? {};
        return { invitation: hash, node: name, name, hash: hashOfToken(name) };
      },
    ],
    'delete-token': [2, () => ({ name: this.random.oneOf(tokenNames) })],
    'note-token-use': [2, () => ({ hashes: tokenNames.filter(() => this.random.boolean()).map(hashOfToken) })],
  };

  /** Each type stands here as often as its weight says. */
  readonly #lots = commandTypes.flatMap((type) => Array.from({ length: this.#generators[type][0] }, () => type));

  #someHash(): string {
    return hashOfToken(this.random.oneOf(tokenNames));
  }

  #command(state: ProjectedState): Command {
    // The drains of nodes and `expect` need late feature levels, so they come late in the log.
    const step = state.appliedIndex >= 900 ? state.appliedIndex % 10 : null;
    if (step === 0) return { type: 'register', registration: hostedRegistration(), validateDependencies: false };
    if (step === 1) return { type: 'set-node-maintenance', ...this.#generators['set-node-maintenance'][1](state) };
    if (step === 8 && state.appliedIndex > 990) return { type: 'expect', ...this.#generators.expect[1](state) };
    if (step === 2 && state.appliedIndex > 970) {
      const { name, id } = hostedRegistration();
      return { type: 'deregister', name, id, leaseId: null };
    }
    const type = this.#lots[this.random.integer(this.#lots.length)] ?? 'advance-clock';
    const isBounded = codecOf(type).check !== null && !(type in withoutBoundary) && this.random.integer(10) === 0;
    return { type, ...this.#generators[type][1](state), ...(isBounded && { within: ['staging'] }) } as Command;
  }

  #keyOperation(state: ProjectedState): KeyOperation {
    const key = this.random.oneOf(['a', 'a/1', 'a/2', 'b', 'b/\u{1f511}', 'b/\uffff']);
    const index = this.random.oneOf([0, state.keys.lastChangeOf({ key, isPrefix: false })]);
    const content = { key, value: Buffer.from([this.random.integer(256)]), flags: this.random.oneOf(['0', '7']) };
    const existing = state.sessions.all().find(() => this.random.integer(4) > 0);
    const session = existing?.id ?? this.random.oneOf(sessionIds);
    if (existing ? this.random.boolean() : this.random.integer(8) === 0) return { verb: 'lock', ...content, session };
    if (this.random.boolean()) return { verb: 'set', ...content };
    if (this.random.integer(3) === 0) return { verb: 'delete-tree', key };
    return this.random.oneOf<KeyOperation>([
      { verb: 'cas', ...content, index },
      { verb: 'unlock', ...content, session },
      { verb: 'check-session', key, session },
      { verb: this.random.oneOf(['delete-cas', 'check-index'] as const), key, index },
      { verb: this.random.oneOf(['get', 'get-or-empty', 'get-tree', 'check-not-exists'] as const), key },
      { verb: this.random.oneOf(['delete', 'delete-tree'] as const), key },
    ]);
  }

  #members() {
    const { random } = this;
    return ['node-1', 'node-2', 'node-3']
      .filter((id) => id === 'node-1' || random.boolean())
      .map((id) => ({ id, role: random.oneOf(['voter', 'standby']), generation: random.integer(2) }));
  }

  /** Few random keys name an instance with checks, so half of the results are for the oldest such instance. */
  #checkedKey(state: ProjectedState) {
    const instances = this.#leases.map((leaseId) => state.catalog.byLease(leaseId)?.registration);
    const checked = instances.find((each) => each?.checks?.some(({ id }) => id === 'ttl'));
    return checked && this.random.boolean() ? { name: checked.name, id: checked.id } : this.#key();
  }

  #lock() {
    const name = this.random.oneOf(['billing', 'orders']);
    return { name, ...(this.random.boolean() && { environment: 'staging' as const }) };
  }

  #key() {
    return { name: this.random.oneOf(names), id: this.random.oneOf(ids) };
  }

  #register(state: ProjectedState) {
    const { random } = this;
    const fresh = this.registration();
    const listed = state.catalog.find(fresh.name, fresh.id);
    const fence = random.boolean() ? {} : { leaseId: random.oneOf(this.#leases.slice(-40) as [number, ...number[]]) };
    const common = { validateDependencies: random.integer(4) === 0, ...fence };
    if (!listed || random.boolean()) {
      // A permanent instance keeps its lease if it registers again unchanged.
      return { registration: listed && random.integer(4) === 0 ? listed.registration : fresh, ...common };
    }
    // An update never changes the checks.
    const { checks, origin } = listed.registration;
    return {
      registration: { ...fresh, checks, origin },
      ...common,
      updatesRevision: listed.revision - random.integer(2),
    };
  }

  #result() {
    return { status: this.random.oneOf(checkStatuses), output: this.random.oneOf(['', 'HTTP 503', 'a\t"ü"']) };
  }

  #report(state: ProjectedState, leaseId: number): CheckReport {
    const position = this.random.integer(2);
    const current = state.catalog.byLease(leaseId)?.checks?.[position]?.revision ?? 0;
    const revision = this.random.integer(4) === 0 ? Math.max(0, current - 1) : current;
    return { leaseId, position, revision, ...this.#result(), removes: this.random.boolean() };
  }

  #someLeases(state: ProjectedState): number[] {
    // By looking only: what the state has handed out, it treats with more care.
    const listed = this.#leases.filter((id) => state.catalog.byLease(id));
    const gone = Array.from({ length: this.random.integer(3) }, () => this.random.oneOf(this.#leases) + 1);
    const bare = Array.from(state.bareLeases.all(), ({ leaseId }) => leaseId).filter(
      () => this.random.integer(8) === 0,
    );
    const some = [...listed, ...bare, ...gone].filter(() => this.random.integer(3) === 0);
    return [...new Set(some)].sort((a, b) => a - b);
  }

  #expiry(state: ProjectedState, leaseId: number): ExpiryItem {
    const lastHeartbeatIndex =
      state.catalog.byLease(leaseId)?.lastHeartbeatIndex ?? state.bareLeases.get(leaseId)?.renewedIndex ?? 0;
    const heartbeatIndex = this.random.integer(4) === 0 ? Math.max(0, lastHeartbeatIndex - 1) : lastHeartbeatIndex;
    return {
      leaseId,
      heartbeatIndex,
      to: this.random.boolean() ? (heartbeatIndex % 3 === 0 ? 'presumed' : 'unhealthy') : 'removed',
    };
  }

  /** Each optional field of the sample is in some of the registrations. */
  registration(): Registration {
    const { random } = this;
    const plain = this.#plainRegistration();
    const optional = Object.entries(sample).filter(([field]) => !(field in plain) && random.integer(3) === 0);
    const registration = { ...plain, ...Object.fromEntries(optional) };
    if (registration.candidate && !registration.permanent && !registration.checks) {
      return { ...registration, confirms_handover: true };
    }
    if (!registration.checks) return registration;
    const chosen = checkChoices.filter(() => random.boolean());
    const checks = completeChecks(chosen.length > 0 ? chosen : sample.checks, plain.interfaces, plain.ttl);
    return { ...registration, checks, ...(checks.some(isProbed) && { origin: { address: '10.0.0.1' } }) };
  }

  #plainRegistration(): Registration {
    const { random } = this;
    return {
      name: random.oneOf(names),
      id: random.oneOf(ids),
      version: random.oneOf(['1.0.0', '2.1.0-rc.1+build.5']),
      interfaces: random.oneOf<Record<string, string>>([
        { CLI: 'x' },
        { 10: 'ten', 9: 'nine', REST: 'http://h:1' },
        { gRPC: 'h:1', MCP: 'ü' },
      ]),
      metadata: this.#metadata(),
      ttl: {
        heartbeat_interval: 1 + random.integer(3),
        unhealthy_after: 4 + random.integer(1_000) / 7,
        remove_after: 200,
      },
    };
  }

  #metadata(): Metadata {
    const { random } = this;
    const some = <T>(choices: readonly T[]) => choices.filter(() => random.boolean());
    return {
      ...(random.boolean() ? { tags: some(['core', 'edge', 'x']) } : {}),
      ...(random.boolean() ? { dependencies: some(names) } : {}),
      ...(random.boolean() ? { environment: random.oneOf(['development', 'staging', 'production'] as const) } : {}),
      ...(random.boolean()
        ? { deep: { 2: [random.integer(9) / 3, null, 'Grüße 你好 \u0000'], 1: {} }, constructor: 1 }
        : {}),
    };
  }
}
