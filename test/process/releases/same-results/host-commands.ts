/** Random commands about hosts and their programs. They reach the rules for drains, nodes and previews, which `RandomLog` rarely does. */

import type { ProjectedState } from '../../../../src/projections/roster/projected-state.ts';
import type { NodeLimited } from '../../../../src/shared/replicated/access/node-limits.ts';
import { runSteps } from '../../../../src/shared/replicated/drains/runs.ts';
import type { Command, Instance, SetMaintenanceCommand } from '../../../../src/shared/replicated/machine.ts';
import { leftOnPurpose } from '../../../../src/shared/replicated/nodes/departure.ts';
import { engineSilent } from '../../../../src/shared/replicated/nodes/engine-check.ts';
import { agentService } from '../../../../src/shared/replicated/nodes/nodes.ts';
import type { InstanceKey } from '../../../../src/shared/replicated/queries/catalog-queries.ts';
import type { Registration } from '../../../../src/shared/replicated/records.ts';
import { instanceOf } from '../../../../src/state/registry/catalog/packed-registration.ts';
import type { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { sessionRequest } from '../../../state/registry/locks/lock-commands.ts';
import { changing, opening, putOf } from '../../../state/registry/sources/source-commands.ts';
import { HostRegistrations, hosts, services } from './host-registrations.ts';

type Drain = Omit<SetMaintenanceCommand, 'type' | 'name' | 'id'> & { readonly draining: boolean };

/** The state before the command, the host that sends it, and the listed instances. */
interface Scene {
  readonly state: ProjectedState;
  readonly host: string;
  readonly listed: readonly Instance[];
}

const hashOf = (text: string): string => Buffer.from(text).toString('hex').padEnd(64, '0');

export class HostCommands {
  readonly #random: SeededRandom;
  readonly #registrations: HostRegistrations;
  readonly #recent: Registration[] = [];
  /** The lease id of each source's latest holder. */
  readonly sourceLeases = new Map<string, number>();

  constructor(random: SeededRandom) {
    this.#random = random;
    this.#registrations = new HostRegistrations(random);
  }

  next(state: ProjectedState): Command & NodeLimited {
    const random = this.#random;
    const headers = [...services, agentService].flatMap((name) => [...(state.catalog.service(name)?.headers() ?? [])]);
    const host = random.oneOf(hosts);
    const command = this.#choose(this.#lots)?.({ state, host, listed: headers.map(instanceOf) });
    if (!command) return { type: 'advance-clock' };
    if (random.integer(12) === 0) return { ...command, onNode: { node: host, isOfToken: random.boolean() } };
    const canBeBounded = ['register', 'deregister', 'set-maintenance'].includes(command.type);
    return canBeBounded && random.integer(8) === 0 ? ({ ...command, within: ['staging'] } as Command) : command;
  }

  /** Each maker of a command has a relative frequency. */
  readonly #makers: readonly (readonly [weight: number, make: (scene: Scene) => Command])[] = [
    [10, (scene) => this.#register(this.#registrations.makeNative(scene.host), scene)],
    [8, (scene) => this.#register(this.#registrations.makeHosted(scene.host, 'service'), scene)],
    [4, (scene) => this.#register(this.#registrations.makeConsul(scene.host), scene)],
    [5, (scene) => this.#registerNode(scene)],
    [6, (scene) => this.#register(this.#choose(this.#recent) ?? this.#registrations.makeNative(scene.host), scene)],
    [4, (scene) => this.#registerElsewhere(scene)],
    [1, (scene) => this.#update(scene)],
    [8, (scene) => this.#deregister(scene)],
    [6, ({ listed }) => ({ type: 'heartbeats', leaseIds: listed.map(({ leaseId }) => leaseId).sort((a, b) => a - b) })],
    [6, (scene) => this.#expire(scene)],
    [18, (scene) => ({ type: 'set-maintenance', ...this.#chooseKey(scene), ...this.#chooseDrain(scene) })],
    [3, (scene) => ({ type: 'set-maintenance', ...this.#chooseKey(scene), weight: 7 })],
    [2, (scene) => this.#maintainDrained(scene)],
    [8, (scene) => this.#drainNode(scene)],
    [4, (scene) => this.#setCheck(scene)],
    [5, (scene) => this.#useSession(scene)],
    [5, (scene) => this.#useSource(scene)],
    [4, (scene) => this.#enrol(scene)],
    [1, (scene) => this.#makeRareCommand(scene)],
    [2, ({ state }) => ({ type: 'open-term', term: state.position.term + 1, coldStart: true })],
    [1, () => ({ type: 'expect', name: 'web', environment: 'production', count: this.#random.integer(4) })],
    [1, ({ state }) => this.#alignRosters(state)],
  ];

  readonly #lots = this.#makers.flatMap(([weight, make]) => Array.from({ length: weight }, () => make));

  #choose<Item>(items: readonly Item[]): Item | undefined {
    return items[this.#random.integer(Math.max(1, items.length))];
  }

  /** Returns a listed instance, or one that was registered recently and may have left. */
  #chooseKey({ listed }: Scene): InstanceKey {
    const drained = listed.filter(({ maintenance }) => maintenance);
    const candidates = this.#random.oneOf([listed, drained]).map(({ registration }) => registration);
    const { name = 'web', id = 'b-0' } = this.#choose(this.#random.integer(4) === 0 ? this.#recent : candidates) ?? {};
    return { name, id };
  }

  #register(registration: Registration, { state }: Scene): Command {
    if (this.#recent.push(registration) > 12) this.#recent.shift();
    const { name, id } = registration;
    const lastLease = state.tombstone(name, id)?.leaseId ?? state.catalog.find(name, id)?.leaseId;
    const leaseId = this.#random.boolean() ? lastLease : undefined;
    return { type: 'register', registration, validateDependencies: true, leaseId };
  }

  /** Registers a recent id in another environment, so that previews meet the ids and the drains of others. */
  #registerElsewhere(scene: Scene): Command & NodeLimited {
    const fresh = this.#registrations.makeNative(scene.host);
    const remains = scene.state.drainedTombstones(fresh.name);
    const { name, id } = this.#choose(remains) ?? this.#chooseKey(scene);
    const command = this.#register(name === agentService ? fresh : { ...fresh, name, id }, scene);
    return this.#random.integer(4) === 0 ? { ...command, onNode: { node: scene.host, isOfToken: false } } : command;
  }

  #update({ listed }: Scene): Command {
    const instance = this.#choose(listed);
    if (!instance) return { type: 'advance-clock' };
    const registration = { ...instance.registration, version: this.#random.oneOf(['1.0.0', '1.1.0']) };
    return { type: 'register', registration, validateDependencies: false, updatesRevision: instance.revision };
  }

  #registerNode(scene: Scene): Command {
    if (this.#random.boolean()) this.#registrations.reboot(scene.host);
    return this.#register(this.#registrations.makeHosted(scene.host, 'node'), scene);
  }

  #deregister(scene: Scene): Command {
    const command = { type: 'deregister', ...this.#chooseKey(scene), leaseId: null } as const;
    return this.#random.boolean() ? command : { ...command, reason: 'exit code 1' };
  }

  #expire({ state, listed }: Scene): Command {
    const to = this.#random.oneOf(['unhealthy', 'removed', 'presumed'] as const);
    const silent = listed.filter(({ maintenance }) => this.#random.integer(maintenance ? 4 : 10) === 0);
    const items = silent.map(({ leaseId, lastHeartbeatIndex }) => ({
      leaseId,
      heartbeatIndex: lastHeartbeatIndex,
      to,
    }));
    return { type: 'expire', term: state.position.term, items };
  }

  #chooseDrain({ state }: Scene): Drain {
    const random = this.#random;
    const [draining, id, step] = [random.integer(3) > 0, `run-${random.integer(2)}`, random.oneOf(runSteps)];
    const kind = random.oneOf<Drain>([
      { draining },
      { draining, note: 'kernel' },
      { draining, holder: 'maintenance', reason: 'disk' },
      { draining, restart: true },
      { draining, restart: true, run: { id, due_in: 30, hold: 1 } },
      { draining: step !== 'cancel', restart: true, run: { id, step } },
    ]);
    if (random.integer(3) > 0) return kind;
    return {
      ...kind,
      ...random.oneOf<object>([{ force: true }, { min_up: 3 }, { arrivedAtIndex: state.appliedIndex }]),
    };
  }

  #maintainDrained({ listed }: Scene): Command {
    const drained = listed.find(({ maintenance }) => maintenance?.draining && !maintenance.reason);
    const { name = 'web', id = 'b-0' } = drained?.registration ?? {};
    return { type: 'set-maintenance', name, id, draining: true, holder: 'maintenance', reason: 'disk' };
  }

  #drainNode(scene: Scene): Command {
    const random = this.#random;
    const environments = random.integer(6) === 0 ? ['production'] : undefined;
    const allowed = [...services, agentService].filter(() => random.integer(20) > 0);
    const limits = allowed.map((name) => ({ name, environments }));
    return { type: 'set-node-maintenance', node: scene.host, services: limits, ...this.#chooseDrain(scene) };
  }

  #setCheck({ listed }: Scene): Command {
    const { name = 'web', id = 'b-0', checks } = this.#choose(listed.filter((each) => each.checks))?.registration ?? {};
    const status = this.#random.oneOf(['passing', 'critical'] as const);
    const result = this.#random.integer(3) === 0 ? engineSilent : { status, output: '' };
    return { type: 'set-check', name, id, check: checks?.at(-1)?.id ?? 'own', ...result };
  }

  /** Takes the next step in the life of the host's session. The small quota sends some sessions to the reserves. */
  #useSession({ state, host, listed }: Scene): Command {
    if (state.sessions.holdsLock(host)) return { type: 'destroy-session', id: host };
    if (state.sessions.find(host)) {
      const lock = {
        verb: 'lock',
        key: `leader/${host}`,
        value: Buffer.from(host),
        flags: '0',
        session: host,
      } as const;
      return { type: 'transact-keys', operations: [lock], quota: { keys: 100, bytes: 100_000 } };
    }
    const { name = '', id = '', checks = [] } = this.#choose(listed)?.registration ?? {};
    const watched = checks.map((check) => ({ name, id, check: check.id, shownId: check.id }));
    const session = sessionRequest(host, { node: host, lockDelayNs: 0, checks: watched });
    return { type: 'create-session', session, maxBytes: this.#random.oneOf([1, 100_000, 100_000]) };
  }

  /** The local source `b` uses the ids of the native programs. Only the remote source `eu` has the service `ledger`. */
  #useSource({ state }: Scene): Command {
    const source = this.#random.oneOf(['b', 'eu']);
    const leaseId = this.sourceLeases.get(source) ?? 0;
    if (!state.sources.isHeldWith(source, leaseId)) {
      const variant = this.#random.oneOf([{}, {}, {}, { origin: 'ca-2' }, { environments: ['staging'] }]);
      return opening(source, { ...(source === 'eu' && { distance: 10 }), ...variant });
    }
    const puts = [0, 1].map(() => {
      const environment = this.#registrations.chooseEnvironment();
      return putOf(source, String(this.#random.integer(3)), {
        name: source === 'eu' && this.#random.boolean() ? 'ledger' : this.#random.oneOf(services),
        metadata: environment ? { environment } : {},
        draining: this.#random.integer(4) === 0,
      });
    });
    const limit = this.#random.integer(3) === 0 && { environments: ['staging'] };
    return changing(source, leaseId, { puts, inSync: this.#random.boolean(), ...limit });
  }

  /** Takes a step in the life of the host h4. Only a host that owns nothing can enrol, so no other command uses h4. */
  #enrol({ state }: Scene): Command & NodeLimited {
    const [node, invitation] = ['h4', hashOf('hosts')];
    const offer = { nodes: '*', hash: invitation, write: [], admin: false, uses: 99, validMs: 1e9, secrets: [] };
    if (!state.nodeInvitations.all().some(({ hash }) => hash === invitation)) return { type: 'invite-nodes', ...offer };
    const registration = this.#registrations.makeHosted(node, 'node');
    const { name, id } = registration;
    if (state.catalog.find(name, id)) {
      const farewell = this.#random.boolean() && { reason: leftOnPurpose, onNode: { node, isOfToken: true } };
      return { type: 'deregister', name, id, leaseId: null, ...farewell };
    }
    if (this.#random.boolean()) return { type: 'register', registration, validateDependencies: false };
    // The actor marks the token as an enrolled one.
    const actor = `invitation ${invitation.slice(0, 12)} (192.0.2.4)`;
    return { type: 'enrol-node', invitation, node, name: node, hash: hashOf(`${state.appliedIndex}`), actor };
  }

  /** Returns a command that needs a higher feature level than others of its type. */
  #makeRareCommand({ host }: Scene): Command {
    const token = { hash: hashOf(host), write: [], admin: false, read_services: ['web'] };
    return this.#random.oneOf<Command>([
      { type: 'create-token', name: host, ...token, validMs: null },
      { type: 'update-token', name: host, ...token, updates: 0 },
      { type: 'invite-nodes', nodes: host, ...token, uses: 1, validMs: 1_000, secrets: [] },
      { type: 'revoke-lock', name: 'billing', actor: 'ops' },
    ]);
  }

  /** The part is empty, so that the log does not depend on the rules of the rosters. */
  #alignRosters({ position: { revision, wallMs } }: ProjectedState): Command {
    return { type: 'align-rosters', part: 0, parts: 1, lines: [], omitted: [], revision, atMs: wallMs };
  }
}
