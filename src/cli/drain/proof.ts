/** Judges one instance after the command, by its records and its port. The restarts of instances and nodes share it. */

import { isGuarded } from '../../shared/replicated/drains/guard.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { evidenceOf, sendsOwnHeartbeats } from './evidence.ts';
import { Observers } from './observers.ts';
import { addressIf, untestableAddressOf } from './ports.ts';
import { downText, Recovery, stretchKeyOf } from './recovery.ts';
import type { ReplacementProof, TargetContext } from './target.ts';

/** What was true before the command. */
interface Baseline {
  /** It is absent if the instance was not registered. */
  readonly record: InstanceRecord | undefined;
  readonly node: InstanceRecord | undefined;
  /** The address of the instance, if it refused connections even while it was in use. */
  readonly untestable: string | null;
}

export class Proof {
  readonly #before: Baseline;
  readonly #context: TargetContext;
  readonly #recovery: Recovery;
  readonly #observers: Observers;
  #hasLooked = false;
  #hasSeenChange = false;

  /**
   * @param latest the latest known record of the instance
   * @param instances the listed instances of its service, before the drain
   * @param node the instance that stands for its node, if it is known
   */
  static async before(
    latest: InstanceRecord | undefined,
    instances: readonly InstanceRecord[],
    node: InstanceRecord | undefined,
    context: TargetContext,
  ): Promise<Proof> {
    const untestable = latest ? await untestableAddressOf(latest, instances, context.refuses) : null;
    return new Proof({ record: instances.find(({ id }) => id === latest?.id), node, untestable }, context);
  }

  private constructor(before: Baseline, context: TargetContext) {
    this.#before = before;
    this.#context = context;
    this.#recovery = new Recovery(before.record?.lease_id, context.stayUpMs);
    this.#observers = new Observers(context);
  }

  /** What this proof cannot show. */
  get warnings(): readonly string[] {
    const { record, node, untestable } = this.#before;
    const { gap = null, needsOpenPort = true } = record ? evidenceOf(record, node) : {};
    const warnings: string[] = [];
    if (untestable && needsOpenPort)
      warnings.push(
        `${untestable} already refuses connections from this machine, so the restart will not wait for that port`,
      );
    if (record && gap) warnings.push(`${record.name}/${record.id} ${gap}`);
    return warnings;
  }

  get renewal(): ReplacementProof {
    const { record } = this.#before;
    if (this.#hasSeenChange || !record) return 'seen';
    // A drained instance may have been restarted before this run, which then only has to end the drain.
    return sendsOwnHeartbeats(record) && isGuarded(record) ? 'expected' : 'unseen';
  }

  /** Discards the evidence, because the instance is gone, or because the registry could not observe it. */
  reset(): void {
    this.#recovery.reset();
  }

  /** @returns what is still missing, in words that follow the instance's name, or `null` if it is up again */
  async missing(record: InstanceRecord): Promise<string | null> {
    const refusing = await this.missingPort(record);
    const sign = await this.#observers.signFor(record);
    return this.#recovery.observe(record, sign, this.#context.facilities.monotonicMs(), refusing);
  }

  /** Notes any sign of a new process. @returns the words for a port that must be open and is not */
  async missingPort(record: InstanceRecord): Promise<string | null> {
    const { record: old, node, untestable } = this.#before;
    const { needsOpenPort } = evidenceOf(record, node);
    // A restart between two probes shows only at the port, and only just after the command.
    const isTested = !untestable && (needsOpenPort || !this.#hasLooked);
    this.#hasLooked = true;
    const refusing = isTested ? await addressIf(record, this.#context.refuses) : null;
    this.#hasSeenChange ||=
      !old || refusing !== null || downText(record) !== null || stretchKeyOf(record) !== stretchKeyOf(old);
    return needsOpenPort && refusing ? `refuses connections at ${refusing}` : null;
  }
}
