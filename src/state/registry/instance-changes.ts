import { type CheckResult, type CheckState, statusOfChecks } from '../../shared/replicated/checks/checks.ts';
import type { Capabilities } from '../../shared/replicated/feature-levels.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import type { ChangeType, Registration } from '../../shared/replicated/records.ts';
import { registrationToJson } from '../../shared/replicated/stored/logged-registration.ts';
import type { Catalog } from './catalog/catalog.ts';
import type { Renewal } from './catalog/renewal.ts';
import { afterLostLock, type CheckMoment, withResult } from './check-states.ts';
import { presumptionWith, withPresumption } from './presumptions.ts';

/**
 * A command handles this many instances before it yields. The limit is a count because the state machine must not read a
 * clock.
 */
export const sliceInstances = 200;

/** The counters and clocks of the state machine. */
export interface ChangeHost {
  revision: number;
  readonly has: Capabilities;
  readonly entryIndex: number;
  readonly wallMs: number;
  readonly leaseMs: number;
}

/** Records the event for the change that produced the current revision. */
type Announce = (type: ChangeType, instance: InstanceHeader, previous: InstanceHeader | null) => void;

/**
 * The steps with which the lifecycle and its features change a listed instance. Each step stores the next version of the
 * instance, and announces it. This class has no state of its own.
 */
export class InstanceChanges {
  readonly announce: Announce;
  readonly #host: ChangeHost;
  readonly #catalog: Catalog;

  constructor(host: ChangeHost, catalog: Catalog, announce: Announce) {
    this.#host = host;
    this.#catalog = catalog;
    this.announce = announce;
  }

  /** Lists the next version of an instance, which has the current revision. */
  replace(previous: InstanceHeader, instance: InstanceHeader): void {
    this.#catalog.replace(previous, instance);
    this.announce(instance.status === previous.status ? 'updated' : 'status', instance, previous);
  }

  /** Gives an instance another registration under the same lease, and returns the listed instance. */
  update(previous: Instance, registration: Registration): Instance {
    // An update that changes nothing gets no revision, so it wakes no watch and no long poll.
    if (isSameRegistration(registration, previous)) return previous;
    const instance = { ...previous, registration, revision: ++this.#host.revision };
    this.replace(previous, instance);
    return instance;
  }

  /** Stores the result of the check at this position. */
  setResult(previous: InstanceHeader, position: number, result: CheckResult): void {
    const now = this.nextMoment();
    const checks = (previous.checks ?? []).map((state, at) =>
      at === position ? withResult(state, result, now) : state,
    );
    this.setStates(previous, checks, presumptionWith(previous, checks));
  }

  /** Stores the states of all checks, and the status that follows from them. */
  setStates(previous: InstanceHeader, checks: readonly CheckState[], presumed: Instance['presumed']): void {
    if (presumed === previous.presumed && checks.every((state, at) => state === previous.checks?.[at])) return;
    const instance = { ...previous, status: statusOfChecks(checks), revision: ++this.#host.revision, checks };
    this.replace(previous, withPresumption(instance, presumed));
  }

  presumeUnhealthy(instance: InstanceHeader): void {
    this.replace(instance, withPresumption({ ...instance, revision: ++this.#host.revision }, 'unhealthy'));
  }

  /** Takes a presumed instance that may be a former primary out of traffic, until the registry observes it again. */
  doubt(leaseId: number): void {
    const instance = this.#catalog.byLease(leaseId);
    if (!instance?.presumed) return;
    if (instance.checks) this.setStates(instance, afterLostLock(instance, this.nextMoment()), undefined);
    else this.presumeUnhealthy(instance);
  }

  /** Returns the time and the revision of the next change. */
  nextMoment(): CheckMoment {
    return { wallMs: this.#host.wallMs, leaseMs: this.#host.leaseMs, revision: this.#host.revision + 1 };
  }

  /** Returns the values that restart a lease at the current log entry. */
  renewal(lastHeartbeatMs = this.#host.wallMs): Renewal {
    return { lastHeartbeatMs, leaseRenewedAtMs: this.#host.leaseMs, lastHeartbeatIndex: this.#host.entryIndex };
  }
}

export function isSameRegistration(registration: Registration, listed: Instance): boolean {
  return registrationToJson(registration) === registrationToJson(listed.registration);
}
