import { memberIds } from '../../consensus/raft/membership.ts';
import type { NodeId } from '../../consensus/raft/types.ts';
import { asOutput, type ProbeResult } from '../../shared/model/checks/probe-results.ts';
import { type CheckResult, isProbed } from '../../shared/replicated/checks/checks.ts';
import type { MemberContext } from '../context/member-context.ts';
import { type CheckPlace, Confirmations } from './confirmations.ts';
import type { Duty } from './duty.ts';
import type { Probers } from './probers.ts';

/**
 * While a check keeps failing, a second member repeats every fifth probe. Otherwise a member that is cut off from the target
 * would never notice the recovery.
 */
const confirmEvery = 5;

/**
 * When a probe takes this much longer than the previous one, the second member begins its probe. If it began only after the
 * timeout, a target that hangs would get traffic for two timeouts.
 */
const overdueMs = 1_000;

export const nobodyProbes = 'No member can probe this check.';

/** What the members have found out about a check in one run. */
export interface CheckObservation {
  /** The status is `unknown` if there is no result. The output then says why. */
  readonly result: CheckResult;
  /** Whether the result is a failure that may remove the instance. */
  readonly isConfirmed: boolean;
  /** The result of this member's own probe. */
  readonly own: ProbeResult | null;
  /** Whether the probe of any member had a result. */
  readonly wasProbed: boolean;
}

/** Gets one result for a check. Other members probe when this member cannot, and a second member confirms a failure. */
export class ProbeRunner {
  readonly confirmations: Confirmations;
  readonly #context: MemberContext;
  readonly #probers: () => Probers;

  constructor(context: MemberContext, probers: () => Probers) {
    this.#context = context;
    this.#probers = probers;
    this.confirmations = new Confirmations(context, (place) => this.#probeHere(place));
  }

  /**
   * @param changesState returns whether a failure with this output would change the state, in which case it needs a
   *   confirmation. It gets no output while the probe is still waiting.
   */
  async observe(duty: Duty, changesState: (output?: string) => boolean): Promise<CheckObservation> {
    const needsConfirmation = (output?: string) => (duty.failures + 1) % confirmEvery === 0 || changesState(output);
    let helpers: NodeId[] | undefined;
    let askedEarly: Promise<CheckResult> | undefined;
    // Each member is asked at most once, so the member that found a failure never confirms it.
    const askNext = () => {
      helpers ??= this.#helpersFor(duty);
      const asked = askedEarly ?? this.#askUntilResult(duty, helpers);
      askedEarly = undefined;
      return asked;
    };
    const own = await this.#probeTimed(duty, () => {
      if (needsConfirmation()) askedEarly = askNext();
    });
    const first = hasResult(own) ? { status: own.status, output: own.output } : await askNext();
    if (first.status === 'unknown') {
      return { result: withoutResult(own, first), isConfirmed: false, own, wasProbed: false };
    }
    const isDoubted = first.status === 'critical' && needsConfirmation(first.output);
    if (first.status === 'critical') duty.failures++;
    if (!isDoubted) return { result: first, isConfirmed: false, own, wasProbed: true };
    const members = memberIds(this.#context.standing.membership).length;
    const result = this.#probers().isAlone(duty.origin, members) ? first : judged(first, await askNext());
    // The next failure needs a confirmation too. Otherwise it could replace this result before the result is committed.
    if (result.status !== 'critical') duty.failures = confirmEvery - 1;
    return { result, isConfirmed: result.status === 'critical', own, wasProbed: true };
  }

  /** Probes from this member, and calls `onOverdue` if the target takes clearly longer than it did the last time. */
  async #probeTimed(duty: Duty, onOverdue: () => void): Promise<ProbeResult | null> {
    const startMs = this.#context.nowMs();
    const patienceMs = duty.responseMs + Math.min(overdueMs, (duty.check.timeout * 1_000) / 2);
    const cancel = this.#context.facilities.clock.after(patienceMs, onOverdue);
    const result = await this.#probeHere(duty).finally(cancel);
    if (hasResult(result) && result.status !== 'critical') duty.responseMs = this.#context.nowMs() - startMs;
    return result;
  }

  async #probeHere({ leaseId, position }: CheckPlace): Promise<ProbeResult | null> {
    const { origin, checks } = this.#context.state.catalog.byLease(leaseId)?.registration ?? {};
    const check = checks?.[position];
    if (!origin || !check || !isProbed(check) || !this.#probers().canProbe(origin)) return null;
    const { address, hosts, member } = origin;
    return (await this.#context.facilities.probes?.probe(check, { address, hosts, isLocal: !!member })) ?? null;
  }

  /** Returns the other members that can probe the check. Each call begins the list with the next member. */
  #helpersFor(duty: Duty): NodeId[] {
    const others = this.#probers().confirmersOf(duty.origin);
    const start = (duty.leaseId + duty.sharedProbes++) % others.length;
    return [...others.slice(start), ...others.slice(0, start)];
  }

  /** Asks one member after the other until one has a result, and removes the members that it has asked from the list. */
  async #askUntilResult(duty: Duty, helpers: NodeId[]): Promise<CheckResult> {
    const reasons: string[] = [];
    for (let helper = helpers.shift(); helper !== undefined; helper = helpers.shift()) {
      const result = await this.confirmations.ask(helper, duty, duty.check.timeout * 1_000);
      if (hasResult(result)) return result;
      if (result?.output) reasons.push(result.output);
    }
    // The order of the members changes each time. A reason that changed with it would cause a write each time.
    return { status: 'unknown', output: reasons.sort()[0] ?? '' };
  }
}

function hasResult<Result extends CheckResult>(
  result: Result | null,
): result is Result & { status: 'passing' | 'warning' | 'critical' } {
  return result !== null && result.status !== 'unknown';
}

/** A failure counts only if the second member sees one too. If that member reaches the target, its result counts. */
function judged(failure: CheckResult, second: CheckResult): CheckResult {
  if (second.status === 'unknown') return unconfirmed(failure);
  return second.status === 'critical' ? failure : second;
}

function unconfirmed({ output }: CheckResult): CheckResult {
  return { status: 'unknown', output: asOutput(`A probe failed, but no second member can confirm it: ${output}`) };
}

/** A reason that concerns the target, such as a failed lookup, tells the user more than a failure of this member. */
function withoutResult(own: ProbeResult | null, ofOthers: CheckResult): CheckResult {
  const reason = own?.isMemberFailure ? ofOthers.output || own.output : own?.output || ofOthers.output;
  return { status: 'unknown', output: asOutput(`${nobodyProbes} ${reason}`.trimEnd()) };
}
