/**
 * A fleet behind a wrong firewall rule looks like a fleet that was killed, so its instances become unhealthy and expire at
 * their usual times. Callers that use DNS or xDS have no cache that could bridge such a fault. For them, each member remembers
 * the instances that lose their traffic in a mass silence, as they were before. A name that would otherwise be empty gets these
 * *last addresses* (docs/failures-reference.md#mass-silence). No other read knows them, and no snapshot stores them.
 */

import { heartbeatsMissing } from '../../shared/replicated/checks/checks.ts';
import { conditionOf, isServing } from '../../shared/replicated/conditions.ts';
import type { EventHeader, InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import { memoryOfHeader } from '../../state/registry/catalog/packed-registration.ts';
import type { ProjectionHost } from '../../state/registry/projection.ts';

/** When most hosts are back, the others have this long to return too. */
const returnMs = 30_000;

/** The remembered registrations no longer count towards the quota once they have expired, so they have this limit. */
const maxBytes = 64 * 2 ** 20;

const none: readonly never[] = [];

export type ReadonlyLastAddresses = Pick<LastAddresses, 'of' | 'takeEndedServices'>;

export class LastAddresses {
  readonly #position: ProjectionHost['position'];
  readonly #byService = new Map<string, Map<string, InstanceHeader>>();
  #bytes = 0;
  #ended: readonly string[] = none;

  constructor(position: ProjectionHost['position']) {
    this.#position = position;
  }

  /** Returns the remembered instances of a service by their ids, or `undefined` if there is none. */
  of(service: string): ReadonlyMap<string, InstanceHeader> | undefined {
    return this.#byService.get(service);
  }

  /** Returns the services whose last addresses have ended since the previous call. That end has no event. */
  takeEndedServices(): readonly string[] {
    const ended = this.#ended;
    this.#ended = none;
    return ended;
  }

  /** Takes the event of a local instance. */
  take(event: EventHeader): void {
    if (!this.#isInGrace || event.type === 'expired') return;
    const { type, instance, previous } = event;
    if (type === 'deregistered' || !isOnlySilent(instance)) this.#forget(instance);
    else if (previous && isServing(previous)) this.#remember(previous);
  }

  /** Forgets the instances of a service in one environment, because an operator has said that they are gone for good. */
  retire(service: string, environment: Environment): void {
    const instances = [...(this.of(service)?.values() ?? none)];
    for (const instance of instances)
      if ((instance.registration.metadata.environment ?? 'production') === environment) this.#forget(instance);
    if (instances.length > 0) this.#ended = [...this.#ended, service];
  }

  /** Call this before the events of each command. */
  pass(): void {
    if (this.#byService.size === 0 || this.#isInGrace) return;
    this.#ended = [...this.#ended, ...this.#byService.keys()];
    this.#byService.clear();
    this.#bytes = 0;
  }

  get #isInGrace(): boolean {
    const { cluster, leaseMs } = this.#position;
    const silence = cluster.massSilence;
    return !!silence && leaseMs < Math.min(silence.fromLeaseMs + silence.graceMs, silence.untilLeaseMs + returnMs);
  }

  #remember(instance: InstanceHeader): void {
    const { registration } = instance;
    this.#forget(instance);
    if (this.#bytes + memoryOfHeader(registration) > maxBytes) return;
    this.#bytes += memoryOfHeader(registration);
    // A silent instance has lost its leadership for certain.
    const remembered = { ...instance, leaderToken: undefined };
    const instances = this.#byService.get(registration.name) ?? new Map();
    this.#byService.set(registration.name, instances.set(registration.id, remembered));
  }

  #forget({ registration: { name, id } }: InstanceHeader): void {
    const instances = this.#byService.get(name);
    const known = instances?.get(id);
    if (!instances || !known) return;
    this.#bytes -= memoryOfHeader(known.registration);
    instances.delete(id);
    if (instances.size === 0) this.#byService.delete(name);
  }
}

/** Returns whether only its missing heartbeats keep an instance out of traffic. */
function isOnlySilent(instance: InstanceHeader): boolean {
  const { health, drain } = conditionOf(instance);
  const hasOwnFailure = instance.checks?.some(
    ({ status, output }) => status === 'critical' && output !== heartbeatsMissing.output,
  );
  return health === 'unhealthy' && !drain && !instance.registration.source && !hasOwnFailure;
}
