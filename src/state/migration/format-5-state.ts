import { firstLevel } from '../../shared/replicated/feature-levels.ts';
import { unpackRegistration } from '../../shared/replicated/instance-header.ts';
import type {
  Command,
  DeregisterCommand,
  ExpireCommand,
  HeartbeatsCommand,
  Instance,
  OpenTermCommand,
  RegisterCommand,
  Tombstone,
} from '../../shared/replicated/machine.ts';
import type { Status } from '../../shared/replicated/records.ts';
import { instanceOf } from '../registry/catalog/packed-registration.ts';
import { decodeCommand } from '../registry/commands.ts';
import { defaultRegistryLimits, RequestMemory, Tombstones } from '../registry/memories.ts';
import { CaptureDecoder, emptySections, type RegistryCapture } from '../registry/snapshot.ts';
import type { OldData } from './format-5-reader.ts';

/**
 * The offset that each term adds to the migrated index and revision. It far exceeds any number of uncommitted entries.
 */
const numbersPerTerm = 100_000_000;

/**
 * The state after the last entry of the old log, as the beginning of a new cluster.
 *
 * Its index and revision grow with the term of that entry, and then with the length of the log. That is the order of a Raft
 * election: the member with the greatest index has every acknowledged write, and its state replaces those of the others.
 */
export function finalState({ chunks, commands, last }: OldData): RegistryCapture {
  const state = new OldState(chunks.length > 0 ? decodeSnapshot(chunks) : null);
  for (const { index, data } of commands) state.apply(index, data);
  return state.capture(last.index, last.term * numbersPerTerm);
}

/** Decodes a snapshot of format 5. Only its header differs from the current format. */
function decodeSnapshot([first = Buffer.alloc(0), ...others]: readonly Buffer[]): RegistryCapture {
  const end = first.indexOf('\n');
  const header = { ...JSON.parse(first.toString('utf8', 0, end)), ...addedToHeader };
  const decoder = new CaptureDecoder();
  for (const chunk of [Buffer.from(JSON.stringify(header)), first.subarray(end), ...others]) decoder.push(chunk);
  return decoder.finish();
}

/**
 * The header fields that format 5 lacks. Founding revision 0 makes the old leases belong to this cluster, so they still
 * fence off older processes.
 */
const addedToHeader = { format: firstLevel, foundingRevision: 0, fingerprint: 0 };

/**
 * Replays commands by the rules of the old release. The current rules would assign lease ids that the clients do not
 * have.
 */
class OldState {
  /** The instances by lease id, in ascending order. */
  readonly #instances = new Map<number, Instance>();
  /** Lease ids by service and instance id. */
  readonly #services = new Map<string, Map<string, number>>();
  readonly #tombstones = new Tombstones(defaultRegistryLimits);
  readonly #requests = new RequestMemory(defaultRegistryLimits);
  readonly #now: Record<'term' | 'revision' | 'nextLeaseId' | 'wallMs' | 'leaseMs', number>;
  #index = 0;

  constructor(snapshot: RegistryCapture | null) {
    const { term = 0, revision = 0, nextLeaseId = 1, wallMs = 0, leaseMs = 0 } = snapshot?.header ?? {};
    this.#now = { term, revision, nextLeaseId, wallMs, leaseMs };
    for (const instance of snapshot?.instances ?? []) this.#add(instanceOf(instance));
    for (const tombstone of snapshot?.tombstones ?? []) this.#tombstones.add(tombstone);
    for (const request of snapshot?.requests ?? []) this.#requests.remember(request);
  }

  /**
   * Returns the state for a snapshot. Remembered request ids are omitted, because the processes that sent them have
   * ended.
   */
  capture(lastIndex: number, offset: number): RegistryCapture {
    const numbers = { term: 0, appliedIndex: offset + lastIndex, revision: offset + this.#now.revision };
    const header = { ...addedToHeader, ...this.#now, ...numbers };
    return { ...emptySections(), header, instances: [...this.#instances.values()], tombstones: this.#tombstones.all() };
  }

  apply(index: number, data: Uint8Array): void {
    const { requestId, stamp, command } = decodeCommand(data);
    const now = this.#now;
    this.#index = index;
    now.wallMs = Math.max(now.wallMs, stamp.wallMs);
    now.leaseMs = Math.max(now.leaseMs, stamp.leaseMs);
    this.#tombstones.forget(now.leaseMs);
    this.#requests.forget(now.leaseMs);
    if (requestId !== null && this.#requests.find(requestId)) return;
    this.#execute(command);
    if (requestId === null || command.type === 'heartbeats') return;
    this.#requests.remember({ requestId, atLeaseMs: now.leaseMs, result: { type: 'done' } });
  }

  #execute(command: Command): void {
    if (command.type === 'register') this.#register(command);
    else if (command.type === 'heartbeats') this.#renew(command);
    else if (command.type === 'deregister') this.#deregister(command);
    else if (command.type === 'expire') this.#expire(command);
    else if (command.type === 'open-term') this.#openTerm(command);
  }

  #renew({ leaseIds }: HeartbeatsCommand): void {
    for (const leaseId of leaseIds) {
      const instance = this.#instances.get(leaseId);
      if (instance) this.#change(instance, 'up', { ...this.#renewal, lastHeartbeatMs: this.#now.wallMs });
    }
  }

  #deregister(command: DeregisterCommand): void {
    const instance = this.#find(command);
    if (instance && [null, instance.leaseId].includes(command.leaseId)) this.#remove(instance, 'deregistered');
  }

  #expire({ term, items }: ExpireCommand): void {
    if (term !== this.#now.term) return;
    for (const { leaseId, heartbeatIndex, to } of items) {
      const instance = this.#instances.get(leaseId);
      if (instance?.lastHeartbeatIndex !== heartbeatIndex) continue;
      if (to === 'removed') this.#remove(instance, 'expired');
      else if (instance.status === 'up') this.#change(instance, 'unhealthy');
    }
  }

  #openTerm({ term, coldStart }: OpenTermCommand): void {
    this.#now.term = Math.max(this.#now.term, term);
    if (coldStart) for (const instance of this.#instances.values()) this.#change(instance, 'unknown', this.#renewal);
  }

  get #renewal(): Pick<Instance, 'leaseRenewedAtMs' | 'lastHeartbeatIndex'> {
    return { leaseRenewedAtMs: this.#now.leaseMs, lastHeartbeatIndex: this.#index };
  }

  #register({ registration, validateDependencies }: RegisterCommand): void {
    const { name, metadata } = registration;
    const lacksDependency = metadata.dependencies?.some((each) => each !== name && !this.#services.get(each)?.size);
    if (validateDependencies && lacksDependency) return;
    const now = this.#now;
    const before = this.#find(registration);
    if (before) this.#instances.delete(before.leaseId);
    this.#add({
      registration: unpackRegistration(registration),
      leaseId: now.nextLeaseId++,
      status: 'up',
      registeredAtMs: before?.registeredAtMs ?? now.wallMs,
      lastHeartbeatMs: now.wallMs,
      ...this.#renewal,
      revision: ++now.revision,
    });
    this.#tombstones.clear(registration.name, registration.id);
  }

  #find({ name, id }: { readonly name: string; readonly id: string }): Instance | undefined {
    return this.#instances.get(this.#services.get(name)?.get(id) ?? 0);
  }

  #add(instance: Instance): void {
    const { name, id } = instance.registration;
    this.#instances.set(instance.leaseId, instance);
    this.#services.set(name, (this.#services.get(name) ?? new Map<string, number>()).set(id, instance.leaseId));
  }

  #change(instance: Instance, status: Status, renewal: Partial<Instance> = {}): void {
    const revision = status === instance.status ? instance.revision : ++this.#now.revision;
    this.#instances.set(instance.leaseId, { ...instance, ...renewal, status, revision });
  }

  #remove({ registration: { name, id }, leaseId }: Instance, cause: Tombstone['cause']): void {
    this.#instances.delete(leaseId);
    this.#services.get(name)?.delete(id);
    this.#tombstones.add({ name, id, leaseId, cause, atWallMs: this.#now.wallMs, atLeaseMs: this.#now.leaseMs });
    this.#now.revision++;
  }
}
