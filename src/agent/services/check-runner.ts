import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import { asOutput } from '../../shared/model/checks/probe-results.ts';
import { Streak } from '../../shared/model/checks/thresholds.ts';
import { hashOf } from '../../shared/replicated/consul/node-instance-key.ts';
import { type HostedStatus, isEngineCheck, type OwnedCheck } from './definitions.ts';
import { rulesOf } from './origins.ts';
import { ReasonChanges } from './reason-changes.ts';

export interface CheckOutcome {
  readonly status: HostedStatus;
  readonly output: string;
}

/** Probes a check or runs its script once. It never rejects, and returns `null` if the machine was too busy for a result. */
export type Probe = (check: OwnedCheck, signal: AbortSignal) => Promise<CheckOutcome | null>;

export interface SavedResult extends CheckOutcome {
  /** The result of `subjectOf`. */
  readonly subject: string;
  /** The part of a TTL that has passed. */
  readonly ageMs?: number | undefined;
  /** Only the result of a default check has this field. */
  readonly hasPassed?: boolean | undefined;
}

/** Replaces a result that is too old. The first new result ends it, whatever the thresholds are. */
export const noCurrentResult: CheckOutcome = { status: 'critical', output: 'No result since the agent was stopped' };

export interface CheckEvents {
  /** The check has its first result, another status, or another reason for its failure. */
  onChange(check: OwnedCheck): void;
  /** The check has been critical for its `DeregisterCriticalServiceAfter`. */
  onOverdue(check: OwnedCheck): void;
}

interface Running {
  check: OwnedCheck;
  readonly subject: string;
  /** It is absent while the check has only its initial status. */
  result: CheckOutcome | undefined;
  /** Whether some result for this subject was not critical. */
  hasPassed: boolean;
  readonly ending: AbortController;
  reasons: ReasonChanges;
  ttlBeganAtMs?: number;
  cancelExpiry?: (() => void) | undefined;
  cancelRemoval?: (() => void) | undefined;
}

/** The first probes are spread over this time, so that a start of the agent does not run all scripts at once. */
const firstProbeMs = 1_000;

/** Runs the checks of a host, and keeps their results. */
export class CheckRunner {
  readonly #facilities: Facilities;
  readonly #probe: Probe;
  readonly #events: CheckEvents;
  readonly #running = new Map<string, Running>();
  /** The probes in progress, by the id of their check. A probe can outlive the definition that started it. */
  readonly #probing = new Map<string, Promise<unknown>>();

  constructor(facilities: Facilities, probe: Probe, events: CheckEvents) {
    this.#facilities = facilities;
    this.#probe = probe;
    this.#events = events;
  }

  /** Runs exactly these checks. A check keeps its result while it has the same target. */
  run(checks: readonly OwnedCheck[], saved: readonly SavedResult[] = []): void {
    const ids = new Set(checks.map(({ id }) => id));
    for (const [id, running] of this.#running) {
      if (ids.has(id)) continue;
      end(running);
      this.#running.delete(id);
    }
    const restored = new Map(saved.map((each) => [each.subject, each]));
    for (const check of checks) {
      const before = this.#running.get(check.id);
      if (before?.check === check) continue;
      const subject = subjectOf(check);
      const isSameSubject = before?.subject === subject;
      if (isSameSubject && JSON.stringify(before.check.options) === JSON.stringify(check.options)) {
        before.check = check;
        // A program has registered the check again, which is a sign of life. A reload of a file is none.
        if (check.kind === 'ttl' && rulesOf(check).renewsTtl) this.#expireLater(before);
        continue;
      }
      if (before) end(before);
      const { result, hasPassed } = isSameSubject ? before : firstStateOf(check, before, restored.get(subject));
      this.#begin(
        { check, subject, result, hasPassed, reasons: new ReasonChanges(), ending: new AbortController() },
        restored.get(subject)?.ageMs,
      );
    }
  }

  /** The check need not run yet. It then has the result with which it would begin. */
  resultOf(check: OwnedCheck): CheckOutcome {
    const running = this.#running.get(check.id);
    const isSame = running && (running.check === check || running.subject === subjectOf(check));
    const result = isSame ? running.result : keptFailureOf(check, running);
    return result ?? { status: check.initialStatus, output: '' };
  }

  /** Returns whether some of these checks are critical, and all of those only because they have `noCurrentResult`. */
  lackOnlyResults(checks: readonly OwnedCheck[]): boolean {
    const critical = checks.map((check) => this.resultOf(check)).filter(({ status }) => status === 'critical');
    return critical.length > 0 && critical.every(({ output }) => output === noCurrentResult.output);
  }

  /** Sets the result of a TTL check, and begins its TTL again. */
  report(id: string, result: CheckOutcome): void {
    const running = this.#running.get(id);
    if (!running) return;
    this.#expireLater(running);
    this.#set(running, result);
  }

  get saved(): readonly SavedResult[] {
    return [...this.#running.values()].flatMap(({ check, subject, result, hasPassed, ttlBeganAtMs }) => {
      const ageMs = ttlBeganAtMs === undefined ? undefined : this.#facilities.monotonicMs() - ttlBeganAtMs;
      // The first status of a TTL check expires like a result.
      const counts = result || (check.kind === 'ttl' && check.initialStatus !== 'critical');
      return counts ? [{ subject, ageMs, ...this.resultOf(check), ...(check.isDefault && { hasPassed }) }] : [];
    });
  }

  /** Kills the running scripts. The results stay readable. */
  stop(): void {
    for (const running of this.#running.values()) end(running);
  }

  #begin(running: Running, ageMs?: number): void {
    this.#running.set(running.check.id, running);
    this.#removeIfOverdue(running);
    if (running.check.kind === 'ttl') this.#expireLater(running, ageMs);
    else void this.#repeat(running);
  }

  async #repeat(running: Running): Promise<void> {
    const { id, options } = running.check;
    const { signal } = running.ending;
    const streak = new Streak();
    await sleep(this.#facilities, this.#facilities.random() * firstProbeMs, signal);
    if (!signal.aborted) await this.#probing.get(id);
    while (!signal.aborted) {
      const probing = this.#probe(running.check, signal).finally(() => this.#probing.delete(id));
      this.#probing.set(id, probing);
      const probed = await probing;
      if (signal.aborted) return;
      // The thresholds protect only a real result, which `Streak` knows by its output. A script need not print anything.
      const stored = { status: this.resultOf(running.check).status, output: hasResult(running) ? 'probed' : '' };
      const next = probed && streak.add(options, probed, stored);
      if (next) this.#set(running, next as CheckOutcome);
      await sleep(this.#facilities, options.interval * 1_000, signal);
    }
  }

  #expireLater(running: Running, ageMs = 0): void {
    if (isEngineCheck(running.check)) return;
    running.ttlBeganAtMs = this.#facilities.monotonicMs() - ageMs;
    running.cancelExpiry?.();
    running.cancelExpiry = this.#facilities.after(running.check.options.timeout * 1_000 - ageMs, () => {
      const last = running.result?.output;
      const output = last && !last.startsWith('TTL expired') ? ` (last output before timeout follows): ${last}` : '';
      this.#set(running, { status: 'critical', output: `TTL expired${output}` });
    });
  }

  #set(running: Running, { status, output }: CheckOutcome): void {
    const hasChanged = !hasResult(running) || running.result?.status !== status;
    const earlier = running.result?.output ?? '';
    running.result = { status, output: asOutput(output) };
    running.hasPassed ||= status !== 'critical';
    const nowMs = this.#facilities.monotonicMs();
    if (hasChanged) running.reasons = new ReasonChanges();
    else if (status !== 'critical' || !running.reasons.add(running.check, earlier, running.result.output, nowMs))
      return;
    this.#removeIfOverdue(running);
    this.#events.onChange(running.check);
  }

  #removeIfOverdue(running: Running): void {
    const { serviceId, options, isDefault } = running.check;
    // A default check that has never passed may not fit its service, and the program would not register again.
    if (isDefault && !running.hasPassed) return;
    if (this.resultOf(running.check).status !== 'critical') {
      running.cancelRemoval?.();
      running.cancelRemoval = undefined;
    } else if (options.remove_after && serviceId !== '') {
      const remove = () => this.#events.onOverdue(running.check);
      running.cancelRemoval ??= this.#facilities.after(options.remove_after * 1_000, remove);
    }
  }
}

/** Returns the state with which a check begins if no check with its subject is running. */
function firstStateOf(
  check: OwnedCheck,
  replaced: Running | undefined,
  saved: SavedResult | undefined,
): Pick<Running, 'result' | 'hasPassed'> {
  if (!saved) return { result: keptFailureOf(check, replaced), hasPassed: false };
  return { result: { status: saved.status, output: saved.output }, hasPassed: saved.hasPassed === true };
}

/** A default check begins as passing, but an edit of it must not return a dead service to traffic. */
function keptFailureOf(check: OwnedCheck, replaced: Running | undefined): CheckOutcome | undefined {
  return check.isDefault && replaced?.result?.status === 'critical' ? replaced.result : undefined;
}

function hasResult({ result }: Running): boolean {
  return result !== undefined && result.output !== noCurrentResult.output;
}

function end({ ending, cancelExpiry, cancelRemoval }: Running): void {
  ending.abort();
  cancelExpiry?.();
  cancelRemoval?.();
}

/** Identifies what a check tests. A result says nothing about a check with another subject. */
export function subjectOf({ id, serviceId, kind, options, args, isDefault }: OwnedCheck): string {
  // A default check with wrong TLS options has never passed, and so must not deregister its service.
  const tls = isDefault ? [options.tls, options.tls_skip_verify, options.tls_server_name] : [];
  return hashOf(JSON.stringify([id, serviceId, kind, options.target, args, ...tls]));
}
