import { CallReportStore } from '../../../../src/projections/history/call-report-store.ts';
import type { Records } from '../../../../src/projections/views/verdict/index.ts';
import type { InstanceCalls } from '../../../../src/shared/model/causes/call-reports.ts';
import { World } from './world.ts';

type Counts = Partial<Omit<InstanceCalls, 'name' | 'id' | 'lease_id'>>;

/** The calls of each caller to each instance. The key `billing-1` is an instance of billing. By default, 20 calls are made without retries, and all fail if a failure is named. */
export type Traffic = Record<string, Record<string, Counts>>;

/** A world whose member has call reports. Its clock can run ahead of the log, because reports make no entry. */
export class CalledWorld extends World {
  readonly calls = {
    callReports: new CallReportStore((name, id) => this.state.catalog.headerOf(name, id)),
    nowMs: this.wallMs,
  };

  override get records(): Records {
    return { ...super.records, calls: this.calls };
  }

  override wait(seconds: number, ...silent: readonly string[]): void {
    super.wait(seconds, ...silent);
    this.calls.nowMs = this.wallMs;
  }

  /** Lets each caller send a report every 10 s, and returns when the first reports arrived. */
  call(traffic: Traffic, reports = 2, ...silent: readonly string[]): string {
    const first = new Date(this.wallMs + 10_000).toISOString();
    for (let i = 0; i < reports; i++) {
      this.wait(10, ...silent);
      for (const [caller, called] of Object.entries(traffic)) {
        const instances = Object.entries(called).map(([id, { calls = 20, ...counts }]) => {
          const [name = ''] = id.split('-');
          const lease_id = this.state.catalog.find(name, id)?.leaseId ?? 0;
          const { failures = counts.failure ? calls : 0 } = counts;
          return { name, id, lease_id, calls, failures, first_attempts: calls, first_failures: failures, ...counts };
        });
        this.calls.callReports.add({ caller: { name: caller, id: `${caller}-1` }, instances }, '10.0.0.7', this.wallMs);
      }
    }
    return first;
  }
}
