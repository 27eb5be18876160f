import { isDeepStrictEqual } from 'node:util';
import { RecentMap } from '../../shared/base/recent-map.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { shortLine } from '../../shared/base/text/printable.ts';
import { maxCauseCharacters, type RefusedService } from '../../shared/model/nodes/refused-services.ts';
import { writeReason } from '../../shared/replicated/causes/recorded-reasons.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import { containerStarting, engineCheckIdOf, engineSilent } from '../../shared/replicated/nodes/engine-check.ts';
import type { CheckOutcome, Probe } from '../services/check-runner.ts';
import { isEngineCheck, type OwnedService, readCheck, readService } from '../services/definitions.ts';
import type { Host } from '../services/host.ts';
import type { Inventory } from '../services/inventory.ts';
import { comesFrom, containerOrigin } from '../services/origins.ts';
import type { HostLog } from '../services/problems.ts';
import { withBootInReason } from '../services/saved-state.ts';
import type { PublishedPort } from './addresses.ts';
import { ComposeNames, type SavedNames, withInheritedDependencies } from './compose.ts';
import type { InspectedContainer, ListedContainer } from './engine.ts';
import { containerName, type PlannedService, planOf } from './plan.ts';
import { PortWatch, type WatchParts } from './port-watch.ts';
import { containerRunning, healthOf, merelyRuns, plainReasons, resultOf, withKnownHealth } from './states.ts';

/** The containers are listed this often, so an end whose event is lost goes unnoticed for at most this time. */
export const compareSeconds = 10;

/** The problems are part of the node's metadata, which has a size limit. The log has all of them. */
const maxShownProblems = 5;

const maxRememberedWarnings = 10_000;

/** The key of the engine's own problem. The other keys are the ids of containers. */
const engineKey = '';

const unreachable: CheckOutcome = {
  status: 'critical',
  output: 'The engine is silent, and the port of the container is closed',
};

type Planned = PlannedService & { readonly usesTcp: boolean; readonly needs: SavedNames };

export type ContainerHost = Pick<
  Host,
  'inventory' | 'node' | 'stopped' | 'resultOf' | 'adopt' | 'setResult' | 'showProblems'
>;

/** Puts the services of containers into the inventory of the host, and reports the containers that cannot have theirs. */
export class ContainerServices {
  readonly #host: ContainerHost;
  readonly #log: HostLog;
  readonly #readsVariables: boolean;
  readonly #names: ComposeNames;
  readonly #problems = new Map<string, RefusedService>();
  /** The containers whose latest inspection has failed. */
  readonly #unreadable = new Set<string>();
  /** The plan that the inventory has for each container, as JSON. */
  readonly #plans = new Map<string, string>();
  /** The settings without effect that the log has named, by the name of their container. */
  readonly #warned = new RecentMap<string, string>(maxRememberedWarnings);
  /** The watched ports, by the id of their service. */
  readonly #watches = new Map<string, PortWatch>();
  readonly #watchParts: WatchParts | undefined;
  /** An agent without saved containers may have lost its data, so the containers of its first list may be in use. */
  #presumesTraffic = false;

  constructor(host: ContainerHost, log: HostLog, readsVariables: boolean, watchParts?: WatchParts) {
    this.#watchParts = watchParts;
    this.#host = host;
    this.#log = log;
    this.#readsVariables = readsVariables;
    this.#names = new ComposeNames(readsVariables);
  }

  /** The containers that have a service or a problem. */
  get containerIds(): readonly string[] {
    const registered = this.#host.inventory.record.services.flatMap(({ container }) => container ?? []);
    return [...new Set([...registered, ...this.#problems.keys()])].filter((id) => id !== engineKey);
  }

  start(): void {
    this.#presumesTraffic = this.containerIds.length === 0 && !this.#host.inventory.record.hasSeenShutdown;
    const { composeServices = [], services } = this.#host.inventory.record;
    for (const { needs = {} } of [...composeServices, ...services]) this.#names.recall(needs);
  }

  /** All running containers are known now, so any other container is new. */
  noteCompared(): void {
    this.#presumesTraffic = false;
  }

  stop(): void {
    for (const id of this.#watches.keys()) this.#unwatch(id);
  }

  endAll(): Promise<void> {
    const { inventory } = this.#host;
    const ids = inventory.record.services.filter((each) => comesFrom('container', each)).map(({ id }) => id);
    return this.#host.adopt(inventory.atShutdown(), ids, writeReason({ kind: 'stopped', signal: 'SIGTERM' }));
  }

  learn(container: Pick<InspectedContainer, 'Name' | 'Config'>): void {
    this.#names.learn(container);
  }

  /** Registers or updates a container that runs. */
  put(inspected: InspectedContainer): void {
    const container = this.#completed(inspected);
    const { Id: id, State: state } = container;
    this.#unreadable.delete(id);
    let planned: readonly Planned[] = [];
    try {
      planned = this.#planned(container);
      this.#define(id, planned);
      const lost = planned.find(({ addressProblem }) => addressProblem);
      if (lost?.addressProblem) this.#beginProblem(id, lost.name, lost.addressProblem);
      else this.#endProblem(id);
    } catch (error) {
      const name = containerName(container);
      const service = container.Config?.Labels?.['manifest.service'] || name;
      this.#define(id, []);
      this.#beginProblem(id, service, `the container ${name} is not registered: ${errorText(error)}`);
    }
    for (const service of this.#servicesOf(id)) {
      const unchecked = planned.find((each) => each.id === service.id)?.uncheckedPort;
      // A passing health check does not show that a guessed port is the right one.
      const needsTest = unchecked?.isGuess ? resultOf(state).status === 'passing' : merelyRuns(state);
      const port = needsTest && unchecked;
      if (port) this.#watch(service, port, container);
      else this.#unwatch(service.id);
      this.#report(service, combinedResult(state, this.#watches.get(service.id)?.result));
    }
    this.#remember(container);
  }

  /** The parameter `startedAt` is the start of the run that has ended, if an inspection has shown it. */
  end(id: string, reason: string, startedAt?: string): void {
    const [service] = this.#servicesOf(id);
    // No run outlasts a boot, so such a run had ended before it.
    const hasEndedBeforeBoot = service?.predatesBoot && startedAt && service.health?.startedAt === startedAt;
    this.#define(id, [], hasEndedBeforeBoot ? withBootInReason(reason) : reason);
    this.#plans.delete(id);
    this.#unreadable.delete(id);
    this.#endProblem(id);
  }

  /**
   * Registers a container that has crashed before any inspection, so that its deregistration can record the reason.
   * Its check has no result, so it gets no traffic.
   */
  async recordCrash(container: InspectedContainer, reason: string): Promise<void> {
    const { Id: id } = container;
    try {
      const all = this.#planned(this.#completed(container), { hasEnded: true });
      const planned = all.filter((each) => !this.#host.inventory.service(each.id));
      const next = planned.reduce((inventory, each) => withPlanned(inventory, id, each), this.#host.inventory);
      await this.#host.adopt(
        next,
        planned.map((each) => each.id),
      );
    } catch (error) {
      const fields = { container: containerName(container), reason, cause: errorText(error) };
      this.#log.warn(fields, 'a container has crashed before it could be registered');
    }
    this.end(id, reason);
  }

  noteSilence(cause: string): void {
    if (!this.#problems.has(engineKey))
      this.#beginProblem(engineKey, 'containers', `its container engine does not respond: ${cause}`);
    for (const service of this.#host.inventory.record.services) this.#doubt(service);
  }

  /**
   * Tests the ports of the services that the engine has left in doubt, because containers often end with their engine.
   * It tests only the node's own address, because the agent may have no route to any other.
   */
  async probeDoubted(probe: Probe, signal: AbortSignal): Promise<void> {
    const { inventory, node } = this.#host;
    const probing = inventory.checks.filter(isEngineCheck).map(async (check) => {
      const service = inventory.service(check.serviceId);
      const isDoubted = () => [engineSilent.output, unreachable.output].includes(this.#host.resultOf(check).output);
      if (!service?.usesTcp || (service.address || node.address) !== node.address || !isDoubted()) return;
      const options = {
        ...check.options,
        type: 'tcp',
        target: endpointText({ host: node.address, port: service.port }),
        timeout: 2,
      } as const;
      const result = await probe({ ...check, kind: 'tcp', options }, signal);
      if (result && !signal.aborted && isDoubted())
        this.#report(service, result.status === 'critical' ? unreachable : engineSilent);
    });
    await Promise.all(probing);
  }

  endSilence(): void {
    if (this.#endProblem(engineKey)) this.#log.info({}, 'the container engine responds again');
  }

  noteUnreadable({ Id: id, Names: names }: ListedContainer, cause: string): void {
    const name = names?.[0]?.replace(/^\//, '') ?? id;
    this.#unreadable.add(id);
    this.#beginProblem(id, name, `the container ${name} cannot be inspected: ${cause}`);
    for (const service of this.#servicesOf(id)) this.#doubt(service);
  }

  /** Adds what the engine has forgotten about a container. */
  #completed(container: InspectedContainer): InspectedContainer {
    return {
      ...withInheritedDependencies(container, this.#host.inventory.record.composeServices),
      State: withKnownHealth(container.State, this.#servicesOf(container.Id)[0]?.health),
    };
  }

  /** Saves what the engine may forget about a registered container. The members get no update from this. */
  #remember(container: InspectedContainer): void {
    const [service] = this.#servicesOf(container.Id);
    if (!service) return;
    const [health, ofCompose] = [healthOf(container.State), this.#names.serviceOf(container)];
    let next = this.#host.inventory;
    if (!isDeepStrictEqual(service.health, health)) next = next.withHealth(container.Id, health);
    if (ofCompose && !next.record.composeServices?.some((each) => isDeepStrictEqual(each, ofCompose)))
      next = next.withComposeService(ofCompose);
    if (next !== this.#host.inventory) void this.#host.adopt(next, []);
  }

  #planned(container: InspectedContainer, { hasEnded = false } = {}): readonly Planned[] {
    const plan = planOf(container, {
      nodeAddress: this.#host.node.address,
      readsVariables: this.#readsVariables,
      namesOf: this.#names.namesOf,
      hasEnded,
    });
    if (plan.kind === 'wrong') throw new Error(plan.problem);
    if (!hasEnded) this.#warnOnce(containerName(container), plan.withoutEffect?.join(', '));
    return plan.kind === 'services'
      ? plan.services.map((each) => ({
          ...each,
          usesTcp: hasTcpPort(container, each),
          needs: this.#names.neededBy(container),
        }))
      : [];
  }

  #warnOnce(container: string, settings: string | undefined): void {
    if (!settings || this.#warned.get(container) === settings) return;
    this.#warned.set(container, settings);
    this.#log.warn({ container, settings }, 'a container has settings without effect');
  }

  /** Gives a container exactly these services. If it throws, nothing has changed. */
  #define(container: string, planned: readonly Planned[], reason: string = plainReasons.changed): void {
    const [before, text] = [this.#servicesOf(container), JSON.stringify(planned)];
    if (before.length === planned.length && (planned.length === 0 || this.#plans.get(container) === text)) return;
    const left = before.filter(({ id }) => !planned.some((each) => each.id === id));
    let next = this.#host.inventory;
    for (const { id } of left) next = next.withoutService(id);
    for (const each of planned) next = withPlanned(next, container, each);
    this.#plans.set(container, text);
    for (const { id } of left) this.#unwatch(id);
    for (const { id } of left) this.#log.info({ id, reason }, 'the service of a container is deregistered');
    const changed = [...left, ...planned].map(({ id }) => id);
    void this.#host.adopt(next, changed, reason);
  }

  #watch(service: OwnedService, port: PublishedPort, { Id: id, State: state }: InspectedContainer): void {
    const [earlier, run] = [this.#watches.get(service.id), `${id} ${state.StartedAt}`];
    if (!this.#watchParts || (earlier?.run === run && isDeepStrictEqual(earlier.port, port))) return;
    earlier?.end();
    const check = this.#host.inventory.checksFor(service.id).find(isEngineCheck);
    const known = check && (earlier?.run ?? run) === run ? this.#host.resultOf(check) : containerStarting;
    const watch = new PortWatch(
      port,
      run,
      this.#presumesTraffic && !port.isGuess && !known.output ? containerRunning : known,
    );
    this.#watches.set(service.id, watch);
    void watch.follow(this.#watchParts, (result) => {
      const isDoubted = this.#problems.has(engineKey) || this.#unreadable.has(id);
      this.#report(service, isDoubted && result.status === 'passing' ? engineSilent : combinedResult(state, result));
    });
  }

  #unwatch(serviceId: string): void {
    this.#watches.get(serviceId)?.end();
    this.#watches.delete(serviceId);
  }

  #servicesOf(id: string): readonly OwnedService[] {
    return this.#host.inventory.record.services.filter(({ container }) => container === id);
  }

  #report({ id }: OwnedService, result: CheckOutcome): void {
    const check = this.#host.inventory.checksFor(id).find(isEngineCheck);
    // The words before the colon name the state. The output of a health check after it may differ each time.
    const stateIn = ({ output }: CheckOutcome) => output.split(':')[0];
    if (check && stateIn(this.#host.resultOf(check)) !== stateIn(result)) this.#host.setResult(check, result);
  }

  /** A service with a probe of its own needs no engine, and one that has failed must not return to traffic. */
  #doubt(service: OwnedService): void {
    const own = this.#host.inventory.checksFor(service.id).filter(({ serviceId }) => serviceId !== '');
    if (own.every((check) => isEngineCheck(check) && this.#host.resultOf(check).status === 'passing'))
      this.#report(service, engineSilent);
  }

  #beginProblem(key: string, name: string, text: string): void {
    const [before, cause] = [this.#problems.get(key), shortLine(text.replace(/\.$/, ''), maxCauseCharacters)];
    if (before?.cause === cause) return;
    this.#log.warn({ cause: text }, key === engineKey ? 'the container engine is silent' : 'a container has a problem');
    const since_ms = before?.since_ms ?? Date.now();
    this.#problems.set(key, { name: shortLine(name, 64), of_token: false, since_ms, cause });
    this.#showProblems();
  }

  #endProblem(key: string): boolean {
    const hadProblem = this.#problems.delete(key);
    if (hadProblem) this.#showProblems();
    return hadProblem;
  }

  #showProblems(): void {
    const ofEngine = this.#problems.get(engineKey);
    this.#host.showProblems(
      'containers',
      ofEngine ? [ofEngine] : [...this.#problems.values()].slice(0, maxShownProblems),
    );
  }
}

function combinedResult(state: InspectedContainer['State'], ofPort: CheckOutcome | undefined): CheckOutcome {
  return ofPort?.status === 'critical' ? ofPort : resultOf(state);
}

function hasTcpPort({ Config, NetworkSettings }: InspectedContainer, { body }: PlannedService): boolean {
  const published = Object.entries(NetworkSettings?.Ports ?? {}).flatMap(
    ([key, bindings]) => (key.endsWith('/tcp') && bindings) || [],
  );
  return (
    published.some(({ HostPort }) => Number(HostPort) === body.Port) ||
    `${body.Port}/tcp` in (Config?.ExposedPorts ?? {})
  );
}

function withPlanned(inventory: Inventory, container: string, { id, body, usesTcp, needs }: Planned): Inventory {
  const holder = inventory.service(id);
  if (holder && !holder.container) {
    const origin = comesFrom('file', holder) ? 'A file' : 'A program';
    throw new Error(`${origin} has registered a service with the ID ${JSON.stringify(id)}. Rename one of them.`);
  }
  const origin = containerOrigin(container);
  const { service, checks } = readService(body, origin);
  const ofEngine = { ID: engineCheckIdOf(id), Name: 'Container', ServiceID: id, TTL: `${compareSeconds}s` };
  return inventory.withService(
    { service: { ...service, usesTcp, needs }, checks: [readCheck(ofEngine, origin), ...checks] },
    false,
  );
}
