import { memoryBudget, sharesBesideState } from '../../shared/base/runtime/memory-budget.ts';
import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import { type ErrorCode, RegistryError } from '../../shared/replicated/errors.ts';
import { type RegistrationHeader, unpackRegistration } from '../../shared/replicated/instance-header.ts';
import type { Command } from '../../shared/replicated/machine.ts';
import { membersService } from '../../shared/replicated/members-service.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import type { ChangeSourceCommand } from '../../shared/replicated/sources/source-commands.ts';
import { memoryOf } from '../../shared/replicated/stored/logged-registration.ts';
import {
  bytesPerIndexedValue,
  estimateNewIndexMemory,
  shareForUpdates,
} from '../../shared/replicated/stored/memory-estimate.ts';
import { indexMemoryOf, memoryOfHeader } from '../../state/registry/catalog/packed-registration.ts';
import type { ClientCommand } from '../../state/registry/commands.ts';
import { shareOpenToCopies } from '../../state/registry/sources/source-quota.ts';
import type { MemberContext, Reports } from '../context/member-context.ts';
import { ruleOf } from './command-rules.ts';

const retryAfterSeconds = 10;

/** The status stops reporting rejected writes when there has been no rejection for this long. */
const quietMs = 60_000;

/** An amount of registered instances: how many, and their estimated memory. */
export interface Amount {
  readonly instances: number;
  readonly bytes: number;
}

/** Limits what all registrations together take, so that no member runs out of memory. */
export class Quotas {
  readonly #context: MemberContext;
  readonly #reports: Reports;
  /** The instances that have registered again since the remembered results of writes exceeded their memory limit. */
  readonly #registeredAgain = new Set<string>();
  #lastRejection: { readonly finding: Finding; readonly atMs: number } | null = null;

  constructor(context: MemberContext, reports: Reports) {
    this.#context = context;
    this.#reports = reports;
  }

  get limit(): Amount {
    const { maxInstances, maxStateBytes } = this.#context.settings;
    return { instances: maxInstances, bytes: maxStateBytes ?? memoryBudget(this.#reports.smallestHeapBytes).state };
  }

  /** The quota for the memory of all claims, and also that for the memory of all sessions. */
  get leaseBytes(): number {
    return Math.floor(this.limit.bytes * sharesBesideState.leases);
  }

  /** What the local instances and the copies from other regions take together. */
  get used(): Amount {
    const state = this.#context.state;
    return { instances: state.storedInstances, bytes: state.storedBytes };
  }

  /**
   * Checks a registration against the quotas. A registration that adds nothing to the state always passes.
   * @param reserved what the registrations in progress will add
   * @param holder what the registering client already uses. Once half of a quota is used, a client must not use more
   *   than is left for all others. The records of listed instances can grow until three quarters are used, because a
   *   gateway stands for many services, which must be able to update
   * @returns the most that the registration adds to the state
   * @throws RegistryError `rate_limit_exceeded` when there is no room for this registration
   */
  check(registration: RegistrationHeader, reserved: Amount, holder?: Amount): Amount {
    const listed = this.#context.state.catalog.registrationOf(registration.name, registration.id);
    const added = listed ? growthOf(unpackRegistration(registration), listed) : sizeOfRegistration(registration);
    // Only members register this service. Clients must be able to find the members even while the registry is full.
    if (registration.name === membersService) return added;
    const { limit, used } = this;
    const forUpdates = { instances: 0, bytes: limit.bytes * shareForUpdates };
    // An instance has one version at a time, so a client cannot fill the registry with new ones.
    const isNewVersion = listed && listed.version !== registration.version && added.bytes <= bytesPerIndexedValue;
    for (const unit of ['instances', 'bytes'] as const) {
      if (added[unit] === 0) continue;
      const left = limit[unit] - used[unit] - reserved[unit];
      if (added[unit] > left - (listed ? 0 : forUpdates[unit])) throw this.#rejecting(unit, full);
      if (!holder || left - added[unit] >= limit[unit] / (listed ? 4 : 2)) continue;
      if (holder[unit] + added[unit] > left && !isNewVersion) throw this.#rejecting(unit, tooMuchForOne);
    }
    return added;
  }

  /**
   * Returns the most that the change of a source adds to the state. The state machine checks each put against the
   * quotas, but the registrations that follow the change in the log must count it too.
   * @param reserved what the earlier writes in the log will add
   */
  sizeOfChange({ name, puts }: ChangeSourceCommand, reserved = nothing): Amount {
    const { state } = this.#context;
    const catalog = state.copies.of(name) ?? state.catalog;
    const size = puts.reduce((total, { registration }) => {
      const listed = catalog.registrationOf(registration.name, registration.id);
      return sum(total, listed ? growthOf(registration, listed) : sizeOfRegistration(registration));
    }, nothing);
    if (catalog === state.catalog) return size;
    // Copies that the state machine will refuse must not keep local registrations out while they wait in the log.
    const { limit, used } = this;
    const capped = (unit: keyof Amount): number =>
      Math.max(0, Math.min(size[unit], Math.floor(limit[unit] * shareOpenToCopies) - used[unit] - reserved[unit]));
    return { instances: capped('instances'), bytes: capped('bytes') };
  }

  /**
   * Limits the rate of writes. Every member remembers the results of recent writes and the recently removed instances,
   * so the smallest heap in the cluster limits how many of them there may be.
   * @param added what the command adds to the state
   * @throws RegistryError when the write has to wait until earlier writes are forgotten
   */
  checkRate(command: ClientCommand, added: Amount): void {
    const state = this.#context.state;
    if (ruleOf(command).passesRateLimit(command, state)) return;
    const { requests, tombstones } = state.rememberedBytes;
    const limit = this.#rememberedLimit;
    if (requests <= limit && this.#registeredAgain.size > 0) this.#registeredAgain.clear();
    if (requests > limit && !this.#mayRegisterAgain(command, added)) {
      throw this.#tooFast('service_unavailable', 'writes in the last minute');
    }
    if (command.type === 'register') this.#checkHandovers(command.registration);
    if (command.type !== 'register' || added.instances === 0 || tombstones <= limit) return;
    const { name, id } = command.registration;
    // An instance that returns replaces its own tombstone.
    if (name === membersService || state.tombstone(name, id)) return;
    throw this.#tooFast('rate_limit_exceeded', 'removed instances in the last 10 min');
  }

  /** Forgetting a handover could let two leaders work at once. So the limit keeps out the candidates that could add one. */
  #checkHandovers({ name, id, confirms_handover }: RegistrationHeader): void {
    const { state } = this.#context;
    if (!confirms_handover || state.rememberedBytes.handovers <= this.#rememberedLimit / 4) return;
    if (state.catalog.registrationOf(name, id)?.confirms_handover) return;
    throw this.#tooFast('rate_limit_exceeded', 'leaders that left without confirming their handover');
  }

  /**
   * A service that restarts must get a new lease even above the limit. Each listed instance may do so once, which
   * bounds the memory.
   */
  #mayRegisterAgain(command: Command, added: Amount): boolean {
    const key = registeredAgainBy(command, added);
    return key !== null && !this.#registeredAgain.has(key);
  }

  /**
   * Notes that a command has passed `checkRate` and entered the log. A command that the leader sends back does not
   * count.
   */
  proposed(command: Command, added: Amount): void {
    const key = registeredAgainBy(command, added);
    if (key !== null && this.#context.state.rememberedBytes.requests > this.#rememberedLimit) {
      this.#registeredAgain.add(key);
    }
  }

  get #rememberedLimit(): number {
    return memoryBudget(this.#reports.smallestHeapBytes).remembered;
  }

  #tooFast(code: ErrorCode, what: string): RegistryError {
    const problem = `There were too many ${what} for the memory of the members.`;
    this.#rejected(finding('writes-rejected', [this.#context.settings.nodeId], problem));
    const remedy = 'Retry later, or give all members more memory (--max-old-space-size).';
    return new RegistryError(code, `${problem} ${remedy}`, { retryAfterSeconds });
  }

  #rejecting(unit: keyof Amount, problem: string): RegistryError {
    const option = optionOf[unit];
    const share = problem === full ? '' : ': one client address uses as much of this quota as is left for all others';
    const remedy = `Deregister instances that are not needed, or ${this.#remedy(unit)}`;
    this.#rejected(finding('registrations-rejected', [this.#context.settings.nodeId], option + share, remedy));
    const message = `${problem}: ${option} is ${this.limit[unit]}. Heartbeats and deregistrations still succeed. ${remedy}`;
    return new RegistryError('rate_limit_exceeded', message, { retryAfterSeconds });
  }

  /** `max-state-bytes` overrides the limit that protects the heap, so raising it alone can crash all members at once. */
  #remedy(unit: keyof Amount): string {
    const raise = `raise ${optionOf[unit]} on all members.`;
    if (unit === 'instances') return raise;
    if (this.#context.settings.maxStateBytes === null) {
      return 'give all members more memory (--max-old-space-size). If you only raise max-state-bytes, they can run out of memory.';
    }
    const safeBytes = memoryBudget(this.#reports.smallestHeapBytes).state;
    return `${raise} Above ${safeBytes}, give them more memory first (--max-old-space-size).`;
  }

  #rejected(finding: Finding): void {
    this.#lastRejection = { finding, atMs: this.#context.nowMs() };
  }

  /** The latest rejection, or `null` if no write was rejected in the last minute. */
  get rejection(): Finding | null {
    const last = this.#lastRejection;
    return last && this.#context.nowMs() - last.atMs < quietMs ? last.finding : null;
  }
}

/** Name and id of the listed instance that gets a new lease; `null` for other commands. */
function registeredAgainBy(command: Command, added: Amount): string | null {
  if (command.type !== 'register' || added.instances > 0 || command.updatesRevision !== undefined) return null;
  return `${command.registration.name}/${command.registration.id}`;
}

function growthOf(registration: Registration, listed: Registration): Amount {
  const bytes = memoryOf(registration) - memoryOf(listed) + estimateNewIndexMemory(registration, listed);
  return { instances: 0, bytes: Math.max(0, bytes) };
}

/** The most that a registration can add to the state. */
export function sizeOfRegistration(registration: RegistrationHeader): Amount {
  return { instances: 1, bytes: memoryOfHeader(registration) + indexMemoryOf(registration) };
}

export function sum(a: Amount, b: Amount, sign: 1 | -1 = 1): Amount {
  return { instances: a.instances + sign * b.instances, bytes: a.bytes + sign * b.bytes };
}

export const nothing: Amount = { instances: 0, bytes: 0 };

const optionOf = { instances: 'max-instances', bytes: 'max-state-bytes' } as const;

const full = 'The registry is full';

const tooMuchForOne =
  'The registry is more than half full, and this client address already uses as much room as is left for all others';
