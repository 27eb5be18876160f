import type { Entry } from '../../../src/consensus/raft/types.ts';
import { emptyState } from '../../../src/projections/roster/projected-state.ts';
import type { Command, CommandResult, Instance, RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import { isRenewal } from '../../../src/shared/replicated/sources/source-commands.ts';
import type { SourceRecord, SourceTimes } from '../../../src/shared/replicated/sources/sources.ts';
import { decodeCommand } from '../../../src/state/registry/commands.ts';
import { checkTraffic } from '../traffic-checks.ts';
import type { SimulatedWorld } from '../world.ts';
import { generationOf, type Origin, sourceName, sourceTimes } from './origin.ts';

interface Lease {
  readonly id: number;
  readonly holderId: string;
  renewedAtMs: number;
}

/**
 * Checks each committed entry against what sources promise. The class keeps its own account of the lease and of the
 * deadlines, so that it does not repeat a mistake of the state machine. All times are on the lease clock.
 */
export class SourceChecks {
  readonly counts = {
    sourceChanges: 0,
    sourceTakeovers: 0,
    deposedChanges: 0,
    sourceExpiries: 0,
    sourceColdStarts: 0,
  };
  readonly #world: SimulatedWorld;
  readonly #origin: Origin;
  readonly #state = emptyState();
  /** The instances of the source by their ids, as the events show them. */
  readonly #listed = new Map<string, Instance>();
  /** A holder has removed these ids, so the origin no longer has them. */
  readonly #removed = new Set<string>();
  readonly #requests = new Set<string>();
  #lease: Lease | null = null;
  /** When the source was last in sync or was created; `null` while the source does not exist. */
  #syncedAtMs: number | null = null;
  #nowMs = 0;

  constructor(world: SimulatedWorld, origin: Origin) {
    this.#world = world;
    this.#origin = origin;
  }

  get source(): SourceRecord | undefined {
    return this.#state.sources.record(sourceName);
  }

  get listed(): readonly Instance[] {
    return [...this.#listed.values()];
  }

  get equalsOrigin(): boolean {
    const { instances } = this.#origin;
    return (
      this.#listed.size === instances.length &&
      instances.every(({ id, version, status, draining }) => {
        const listed = this.#listed.get(id);
        const isDraining = listed?.maintenance?.draining ?? false;
        return listed?.registration.version === version && listed.status === status && isDraining === draining;
      })
    );
  }

  committed({ index, kind, data }: Entry): void {
    if (kind === 'membership') {
      this.#state.skip(index);
      return;
    }
    const { command, stamp } = decodeCommand(data);
    const existed = this.source !== undefined;
    const outcome = this.#state.apply(index, data);
    this.#nowMs = Math.max(this.#nowMs, stamp.leaseMs);
    checkTraffic(this.#world, this.#state, command, outcome.events);
    if (!this.#isRepetition(command, outcome.requestId)) this.#checkLease(command, outcome.result);
    else if (outcome.events.length > 0)
      this.#world.violate('applied-twice', `request ${outcome.requestId} has an effect again at ${index}`);
    for (const event of outcome.events) {
      if (event.instance.registration.source !== sourceName) continue;
      this.#checkEvent(command, event);
      const { type, instance } = event;
      if (type === 'deregistered' || type === 'expired') this.#listed.delete(instance.registration.id);
      else this.#listed.set(instance.registration.id, instance);
    }
    if (!existed || this.source) return;
    this.#expectAge('remove_after', 'the source is removed');
    this.#lease = null;
    this.#syncedAtMs = null;
  }

  /** A member may pass a request on twice. The second entry only repeats the first result, unless it is a renewal. */
  #isRepetition(command: Command, requestId: string | null): boolean {
    const isRemembered = command.type === 'open-source' || (command.type === 'change-source' && !isRenewal(command));
    if (!isRemembered || requestId === null) return false;
    const isKnown = this.#requests.has(requestId);
    this.#requests.add(requestId);
    return isKnown;
  }

  #checkLease(command: Command, result: CommandResult): void {
    if (command.type === 'open-term' && command.coldStart && this.source) {
      this.counts.sourceColdStarts++;
      this.#lease = null;
    }
    if (command.type === 'open-source' && result.type === 'source-opened' && result.leaseId !== undefined)
      this.#opened(result.leaseId, command.holderId);
    if (command.type !== 'change-source') return;
    if (result.type !== 'source-changed') {
      this.counts.deposedChanges++;
      return;
    }
    if (command.leaseId !== this.#lease?.id) {
      const message = `a change with lease ${command.leaseId} applies, but the current lease is ${this.#lease?.id}`;
      this.#world.violate('deposed-holder', message);
      return;
    }
    this.counts.sourceChanges++;
    this.#lease.renewedAtMs = this.#nowMs;
    if (command.inSync) this.#syncedAtMs = this.#nowMs;
    if (command.close) this.#lease = null;
  }

  #opened(id: number, holderId: string): void {
    const previous = this.#lease;
    if (previous && previous.holderId !== holderId) {
      this.counts.sourceTakeovers++;
      const silentMs = this.#nowMs - previous.renewedAtMs;
      // A source that has become stale has lost its holder, however recently that holder renewed.
      if (silentMs < sourceTimes.takeover_after * 1_000 && !this.#hasAge('unknown_after'))
        this.#world.violate('early-takeover', `a standby takes over ${silentMs} ms after a renewal of the holder`);
    }
    this.#lease = { id, holderId, renewedAtMs: this.#nowMs };
    this.#syncedAtMs ??= this.#nowMs;
  }

  #checkEvent(command: Command, event: RegistryEvent): void {
    const { type, instance, previous } = event;
    const { id } = instance.registration;
    const endsPresumption = type === 'updated' && previous?.presumed && !instance.presumed;
    const becomesUnknown = (type === 'status' || endsPresumption) && instance.status === 'unknown';
    if (command.type === 'change-source') {
      if (type === 'deregistered') this.#checkRemoval(event);
      else this.#checkPut(event);
    } else if (command.type === 'expire' && (becomesUnknown || type === 'expired')) {
      this.counts.sourceExpiries++;
      this.#expectAge(becomesUnknown ? 'unknown_after' : 'remove_after', `${id} gets the event ${type}`);
      this.#lease = null;
    } else if (!(command.type === 'open-term' && command.coldStart && becomesUnknown))
      this.#world.violate('needless-event', `the command ${command.type} causes the event ${type} of ${id}`);
  }

  /** A put may only add an instance, bring a newer version of it, or end its status `unknown`. */
  #checkPut({ type, instance: { registration }, previous }: RegistryEvent): void {
    const { id, version } = registration;
    if (this.#removed.has(id)) this.#world.violate('outdated-put', `${id} is put after its removal`);
    if (!previous) return;
    const progress = generationOf(registration) - generationOf(previous.registration);
    if (progress < 0)
      this.#world.violate('outdated-put', `${id} goes back from ${previous.registration.version} to ${version}`);
    if (progress === 0 && !(type === 'status' && previous.status === 'unknown'))
      this.#world.violate('needless-event', `${id} has not changed, and gets the event ${type}`);
  }

  #checkRemoval({ instance, serviceSize = 0 }: RegistryEvent): void {
    const { name, id } = instance.registration;
    const wanted = this.#origin.instancesOf(name);
    this.#removed.add(id);
    if (wanted.some((each) => each.id === id))
      this.#world.violate('wanted-removed', `${id} is removed although the origin has it`);
    if (serviceSize < wanted.length)
      this.#world.violate('early-removal', `${id} is removed before its successor is put: ${name} has ${serviceSize}`);
  }

  #hasAge(time: keyof SourceTimes): boolean {
    return this.#syncedAtMs !== null && this.#nowMs - this.#syncedAtMs >= sourceTimes[time] * 1_000;
  }

  #expectAge(time: keyof SourceTimes, what: string): void {
    if (this.#hasAge(time)) return;
    this.#world.violate('unfair-expiry', `${what} at ${this.#nowMs}, before ${time} since ${this.#syncedAtMs}`);
  }
}
