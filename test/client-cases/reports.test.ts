/**
 * Each step of a case changes instances, makes attempts, and waits for 10 s unless it has `wait_ms`. It then expects the
 * lines of `report`, or no report. A line has the instance, its failures and calls, the kind of failure, and the unsent calls.
 * It ends with the failures and the number of the first attempts if they differ from those of all attempts, and with "mixed".
 * An entry of `attempts` makes calls without retries. One of `calls` begins at an instance, and has an outcome for each attempt.
 */

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { Balancer, type Target } from '../../src/client/by-name/balancer.ts';
import { BalancedCall } from '../../src/client/by-name/call.ts';
import type { Outcome } from '../../src/client/by-name/outcomes.ts';
import { Reporter } from '../../src/client/by-name/reporter.ts';
import type { CallReport, InstanceCalls } from '../../src/shared/model/causes/call-reports.ts';
import { type ErrorCode, RegistryError } from '../../src/shared/replicated/errors.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';

interface Step {
  change?: Record<string, object>;
  attempts?: [instance: string, count: number, outcome: Outcome][];
  calls?: [instance: string, count: number, outcomes: Outcome[]][];
  timers?: number;
  wait_ms?: number;
  error?: ErrorCode;
  report?: string[];
  /** The ages of the first failures, in the order of the report. */
  ages_ms?: (number | null)[];
}

const cases = JSON.parse(readFileSync(new URL('report-cases.json', import.meta.url), 'utf8')) as {
  title: string;
  nameless?: boolean;
  steps: Step[];
}[];

function formatLine(counts: InstanceCalls): string {
  const { name, id, failures, calls, failure, unsent, shortage, first_attempts, first_failures } = counts;
  const differs = first_attempts !== calls || first_failures !== failures;
  const parts = [
    `${name}/${id} ${failures}/${calls}`,
    failure,
    unsent && `${unsent} without ${shortage}`,
    differs && `first ${first_failures}/${first_attempts}`,
    counts.mixed_failures && 'mixed',
  ];
  return parts.filter(Boolean).join(' ');
}

class Scene {
  nowMs = 0;
  error: ErrorCode | undefined;
  readonly timers: { atMs: number; run: () => void }[] = [];
  readonly reports: CallReport[] = [];
  ages: (number | null)[] = [];
  readonly #balancers: Record<string, Balancer>;
  readonly #records = new Map<string, InstanceRecord>();

  constructor(nameless = false) {
    const after = (delayMs: number, run: () => void) => {
      this.timers.push({ atMs: this.nowMs + delayMs, run });
      return () => {};
    };
    const facilities = { monotonicMs: () => this.nowMs, random: () => 0, after };
    const send = async (report: CallReport) => {
      this.reports.push(report);
      this.ages = report.instances.map((each) => each.first_failure_age_ms ?? null);
      if (this.error) throw new RegistryError(this.error, 'Refused.');
    };
    const reporter = new Reporter({
      facilities,
      send,
      caller: () => (nameless ? undefined : { name: 'shop', id: 's' }),
    });
    const settings = { interface: 'REST', zone: undefined, facilities, reporter };
    this.#balancers = { billing: new Balancer('billing', settings), mail: new Balancer('mail', settings) };
  }

  /** Lists an instance, and gives it a session that leads calls to it. */
  list(key: string, change: object = {}): Balancer {
    const [name = '', id] = key.split('/');
    const usual = { name, id, status: 'up', lease_id: 1, metadata: {}, interfaces: { REST: `http://${id}` } };
    const record = { ...usual, ...this.#records.get(key), ...change } as InstanceRecord;
    const balancer = this.#balancers[name] as Balancer;
    balancer.update([...this.#records.set(key, record).values()].filter((each) => each.name === name));
    balancer.issued(key, { record } as Target);
    return balancer;
  }

  async play({ change = {}, attempts = [], calls = [], timers, wait_ms = 10_000, error }: Step): Promise<string[][]> {
    this.error = error;
    for (const [key, fields] of Object.entries(change)) this.list(key, fields);
    for (const [session, count, outcome] of attempts) {
      const facts = { method: 'GET', hasIdempotencyKey: false, resource: '/', isBodyUsed: () => true, session };
      for (let each = 0; each < count; each++) new BalancedCall(this.list(session), facts).repeatsAfter(outcome);
    }
    for (const [key, count, outcomes] of calls) {
      const facts = { method: 'GET', hasIdempotencyKey: false, resource: '/', session: key };
      for (let each = 0; each < count; each++) {
        const call = new BalancedCall(this.list(key), facts);
        expect(outcomes.findIndex((outcome) => !call.repeatsAfter(outcome))).toBe(outcomes.length - 1);
      }
    }
    if (timers !== undefined) expect(this.timers).toHaveLength(timers);
    this.nowMs += wait_ms;
    while (this.timers[0] && this.timers[0].atMs <= this.nowMs) this.timers.shift()?.run();
    await new Promise(setImmediate);
    return this.reports.splice(0).map(({ instances }) => instances.map(formatLine));
  }
}

test.each(cases)('$title', async ({ nameless, steps }) => {
  const scene = new Scene(nameless);
  for (const [at, step] of steps.entries()) {
    expect(await scene.play(step), `step ${at}`).toEqual(step.report ? [step.report] : []);
    if (step.ages_ms) expect(scene.ages, `step ${at}`).toEqual(step.ages_ms);
  }
});
