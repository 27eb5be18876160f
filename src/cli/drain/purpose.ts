/**
 * The registry lets the restart of an instance pass as a repair once the instance has been down for a minute. Only the run
 * knows whether it was started for that failure, and whether the process still answers, so the run holds itself back.
 */

import { countOf, isGuarded, type Shortfall } from '../../model/drains/guard.ts';
import { shortfallText } from '../../model/drains/refusal.ts';
import { shortFailureMs } from '../../model/drains/runs.ts';
import { RegistryError } from '../../model/errors.ts';
import type { PastChange } from '../../model/history.ts';
import { instanceLabel } from '../../model/nodes/instance-names.ts';
import { isSilentAfter } from '../../model/own-cut.ts';
import type { InstanceRecord } from '../../model/records.ts';
import { addressIf } from './ports.ts';
import { proofMsOf } from './recovery.ts';
import { isAtSiteOf, isInCrashLoop, removalsOf } from './succession.ts';
import type { TargetContext } from './target.ts';

/** A refusal by the run itself. Its message says more than its details, so a waiting run prints the message. */
export class HeldBack extends RegistryError {
  constructor(count: Shortfall, why: string) {
    super('too_few_instances', `${shortfallText(count)} ${why}`, { details: { ...count, impossible: false } });
  }
}

/** What a run has read about one instance that it will stop. */
export interface Sighting {
  /** The latest known record. It is not among `instances` if it has been removed. */
  readonly record: InstanceRecord;
  readonly removal?: PastChange | undefined;
  /** The listed instances of its service. */
  readonly instances: readonly InstanceRecord[];
  /** All ids of that service that the run will stop. */
  readonly ids: readonly string[];
}

type State =
  | { readonly kind: 'undecided' }
  | { readonly kind: 'planned'; readonly wasInUse: boolean }
  | { readonly kind: 'repair'; readonly up?: { readonly leaseId: number; readonly sinceMs: number } };

function seemsToWork({ record, instances }: Sighting): boolean {
  return instances.some((each) => each.id === record.id && isGuarded({ ...each, draining: undefined }));
}

/** Whether the restart of one instance is planned work or a repair. Planned work never becomes a repair. */
export class Purpose {
  readonly #context: TargetContext;
  #state: State = { kind: 'undecided' };

  constructor(context: TargetContext) {
    this.#context = context;
  }

  /** Call this before each attempt to take the turn. The first call decides. */
  async note(seen: Sighting): Promise<void> {
    const state = this.#state;
    if (state.kind === 'planned') return;
    const { record } = seen;
    const nowMs = this.#context.facilities.monotonicMs();
    const sinceMs = state.kind === 'repair' && state.up?.leaseId === record.lease_id ? state.up.sinceMs : nowMs;
    const isUp = seemsToWork(seen);
    // A failure wakes the run, so an instance that is down now has been up until now.
    const works =
      state.kind === 'undecided'
        ? isUp && !(await this.#onlySeemsToWork(record))
        : nowMs - sinceMs >= Math.max(shortFailureMs, proofMsOf(record));
    this.#state = works
      ? { kind: 'planned', wasInUse: !record.draining }
      : { kind: 'repair', ...(isUp && { up: { leaseId: record.lease_id, sinceMs } }) };
  }

  /** @throws HeldBack if the run must not ask for its turn, because the registry would take it for a repair */
  guardTurn(seen: Sighting): Promise<void> {
    return this.#guard(seen, this.#state.kind === 'planned');
  }

  /**
   * An instance that was out of use from the beginning keeps the turn that it has got, even if it fails once more.
   * @throws HeldBack if the command must not run after all
   */
  guardCommand(seen: Sighting): Promise<void> {
    return this.#guard(seen, this.#state.kind === 'planned' && this.#state.wasInUse);
  }

  async #guard(seen: Sighting, isPlanned: boolean): Promise<void> {
    const { force, min_up } = this.#context.request;
    if (force || seemsToWork(seen)) return;
    const { record, instances, ids } = seen;
    const count = countOf(record, [record, ...instances.filter(({ id }) => id !== record.id)], ids, min_up);
    if (count.counting_total >= count.min_up) return;
    const label = instanceLabel(record);
    const address = await this.#answersInSilence(seen);
    if (address)
      throw new HeldBack(count, `${label} is silent, but still answers at ${address}, so it may have callers.`);
    if (isPlanned)
      throw new HeldBack(
        count,
        `${label} has failed while this restart was waiting, and may recover. To repair it instead, start the command again.`,
      );
  }

  /** The registry shows an instance as `up` for a while after its death, and between the crashes of a loop. */
  async #onlySeemsToWork(record: InstanceRecord): Promise<boolean> {
    const { client, refuses, wallMs, stopped } = this.#context;
    if (await addressIf(record, refuses)) return true;
    const isYoung = wallMs() - Date.parse(record.registered_at) < shortFailureMs;
    return isYoung && isInCrashLoop(record, await removalsOf(client, record.name, stopped));
  }

  async #answersInSilence({ record, removal, instances }: Sighting): Promise<string | null> {
    const isSilent = removal ? isSilentAfter(removal) : isSilentAfter({ type: 'updated', record });
    // Behind a load balancer, a peer would give the answer.
    if (!isSilent || instances.some((each) => each.id !== record.id && isAtSiteOf(record, each) && isGuarded(each)))
      return null;
    return addressIf(record, this.#context.answers);
  }
}
