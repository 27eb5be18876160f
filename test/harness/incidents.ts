import type { EventArchive } from '../../src/projections/history/archive/event-archive.ts';
import { History, type HistoryLimits } from '../../src/projections/history/history.ts';
import { RefusalRecord } from '../../src/projections/history/refusal-record.ts';
import { explain } from '../../src/projections/views/why/index.ts';
import { Scheduler } from '../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../src/shared/base/runtime/system-facilities.ts';
import type { Explanation, WhyQuery } from '../../src/shared/model/causes/explanation.ts';
import type { CheckStatus } from '../../src/shared/replicated/checks/checks.ts';
import { latestLevel } from '../../src/shared/replicated/feature-levels.ts';
import type { ApplyOutcome, Instance } from '../../src/shared/replicated/machine.ts';
import type { Metadata, Registration } from '../../src/shared/replicated/records.ts';
import { MachineDriver, registration } from './machine-driver.ts';

interface StartOptions extends Metadata {
  readonly version?: string;
  readonly host?: string;
  readonly hasCheck?: boolean;
  readonly role?: Pick<Registration, 'candidate' | 'confirms_handover'>;
}

/** Stages incidents on a state machine with a history. An instance is named `SERVICE/ID`, or `SERVICE` for the id `a`. */
export class Incidents extends MachineDriver {
  readonly #scheduler = new Scheduler(systemClock);
  readonly history: History;
  readonly refusals = new RefusalRecord();

  constructor(limits: Partial<HistoryLimits> = {}, archive?: EventArchive, featureLevel: number = latestLevel) {
    super();
    this.history = new History({ revision: 0, wallMs: this.wallMs }, this.#scheduler, limits, archive);
    this.openTerm(1, false);
    this.apply({ type: 'raise-level', featureLevel });
    this.history.reset(this.state.position);
  }

  override apply(...command: Parameters<MachineDriver['apply']>): ApplyOutcome {
    const outcome = super.apply(...command);
    for (const event of outcome.events) this.history.append(event);
    return outcome;
  }

  get now(): string {
    return new Date(this.wallMs).toISOString();
  }

  /** Lets time pass, in which all instances that are up send heartbeats, except the silent ones. */
  wait(seconds: number, ...silent: readonly string[]): void {
    this.pass(seconds * 1_000);
    const skipped = silent.map((name) => this.#find(name).leaseId);
    const up = [...this.state.catalog.all()].filter(
      ({ status, leaseId }) => status === 'up' && !skipped.includes(leaseId),
    );
    this.heartbeat(...up.map(({ leaseId }) => leaseId).sort((one, other) => one - other));
  }

  start(instance: string, { version = '1.0.0', host, hasCheck, role, ...metadata }: StartOptions = {}): void {
    const { name, id } = keyOf(instance);
    const checks = [{ id: 'http', type: 'http', target: 'http://10.0.0.9/health', interval: 10, timeout: 2 }] as const;
    const record = {
      ...registration(name, id, metadata),
      ...(host && { interfaces: { REST: `http://${host}:80` } }),
      version,
      ...role,
      ...(hasCheck && { checks }),
    };
    this.apply({ type: 'register', registration: record, validateDependencies: false, actor: 'deploy (10.0.0.7)' });
  }

  stop(instance: string, reason?: string): void {
    this.apply({ type: 'deregister', ...keyOf(instance), leaseId: null, reason, actor: 'ops (10.0.0.8)' });
  }

  crash(instance: string): void {
    this.stop(instance, 'exit code 7');
  }

  drain(instance: string, draining = true, note?: string): void {
    this.apply({ type: 'set-maintenance', ...keyOf(instance), draining, note, actor: 'ops (10.0.0.8)' });
  }

  report(instance: string, status: CheckStatus, output = ''): void {
    const { leaseId, checks } = this.#find(instance);
    const report = { leaseId, position: 0, revision: checks?.[0]?.revision ?? 0, status, output, removes: false };
    this.apply({ type: 'report-checks', reports: [report] });
  }

  lapse(instance: string, to: 'unhealthy' | 'presumed' | 'removed' = 'unhealthy'): void {
    this.expire(this.#find(instance).leaseId, to);
  }

  beat(instance: string): void {
    this.heartbeat(this.#find(instance).leaseId);
  }

  /** @param leaderlessMs is given if the members kept running, and had no leader for this long */
  newTerm(coldStart: boolean, leaderlessMs?: number): void {
    this.apply(
      { type: 'open-term', term: this.state.position.term + 1, coldStart, leader: 'node-1', leaderlessMs },
      '',
    );
  }

  why(service: string, query: Omit<WhyQuery, 'service'> = {}): Promise<Explanation> {
    return explain(this.state, this.history, this.#scheduler, {}, { service, ...query }, this.refusals);
  }

  #find(instance: string): Instance {
    const { name, id } = keyOf(instance);
    const found = this.state.catalog.find(name, id);
    if (!found) throw new Error(`${instance} is not listed.`);
    return found;
  }
}

function keyOf(instance: string): { readonly name: string; readonly id: string } {
  const [name = '', id = 'a'] = instance.split('/');
  return { name, id };
}
