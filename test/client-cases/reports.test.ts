/**
 * Each step of a case changes instances, makes attempts, and waits for 10 s unless it has `wait_ms`. It then expects the
 * lines of `report`, or no report. A line has the instance, its failures and calls, the kind of failure, and the unsent calls.
 * In a step with `older`, the member is of that release, and must refuse `refused` reports, which is 0 by default.
 */

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { Balancer, type Target } from '../../src/client/by-name/balancer.ts';
import { BalancedCall } from '../../src/client/by-name/call.ts';
import type { Outcome } from '../../src/client/by-name/outcomes.ts';
import { Reporter } from '../../src/client/by-name/reporter.ts';
import type { CallReport } from '../../src/shared/model/causes/call-reports.ts';
import { type ErrorCode, RegistryError } from '../../src/shared/replicated/errors.ts';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';

interface Step {
  change?: Record<string, object>;
  attempts?: [instance: string, count: number, outcome: Outcome][];
  timers?: number;
  wait_ms?: number;
  error?: ErrorCode;
  older?: string;
  refused?: number;
  report?: string[];
}

const cases = JSON.parse(readFileSync(new URL('report-cases.json', import.meta.url), 'utf8')) as {
  title: string;
  nameless?: boolean;
  steps: Step[];
}[];

class Scene {
  nowMs = 0;
  error: ErrorCode | undefined;
  older: string | undefined;
  refused = 0;
  readonly timers: { atMs: number; run: () => void }[] = [];
  readonly reports: CallReport[] = [];
  readonly #balancers: Record<string, Balancer>;
  readonly #records = new Map<string, InstanceRecord>();

  constructor(nameless = false) {
    const after = (delayMs: number, run: () => void) => {
      this.timers.push({ atMs: this.nowMs + delayMs, run });
      return () => {};
    };
    const facilities = { monotonicMs: () => this.nowMs, random: () => 0, after };
    const send = async (report: CallReport) => {
      const known = [undefined, 'connection', 'timeout', '502', '503', '504'];
      const hasNewKind = this.older === '0.5.0' && !report.instances.every(({ failure }) => known.includes(failure));
      if (hasNewKind || (this.older && report.instances.some((each) => 'unsent' in each || 'shortage' in each))) {
        this.refused++;
        throw new RegistryError('validation_error', 'Unknown kind.');
      }
      this.reports.push(report);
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

  async play({ change = {}, attempts = [], timers, wait_ms = 10_000, error, older }: Step): Promise<string[][]> {
    [this.error, this.older, this.refused] = [error, older, 0];
    for (const [key, fields] of Object.entries(change)) this.list(key, fields);
    for (const [session, count, outcome] of attempts) {
      const facts = { method: 'GET', hasIdempotencyKey: false, resource: '/', isBodyUsed: () => true, session };
      for (let each = 0; each < count; each++) new BalancedCall(this.list(session), facts).repeatsAfter(outcome);
    }
    if (timers !== undefined) expect(this.timers).toHaveLength(timers);
    this.nowMs += wait_ms;
    while (this.timers[0] && this.timers[0].atMs <= this.nowMs) this.timers.shift()?.run();
    await new Promise(setImmediate);
    return this.reports
      .splice(0)
      .map(({ instances }) =>
        instances.map(({ name, id, failures, calls, failure, unsent, shortage }) =>
          [`${name}/${id} ${failures}/${calls}`, failure, unsent && `${unsent} without ${shortage}`]
            .filter(Boolean)
            .join(' '),
        ),
      );
  }
}

test.each(cases)('$title', async ({ nameless, steps }) => {
  const scene = new Scene(nameless);
  for (const [at, step] of steps.entries()) {
    expect(await scene.play(step), `step ${at}`).toEqual(step.report ? [step.report] : []);
    expect(scene.refused, `the refused reports of step ${at}`).toBe(step.refused ?? 0);
  }
});
