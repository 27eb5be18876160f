/** Plays the acts of a generated day on the real state machine. */

import { inOneGo } from '../../../src/shared/base/slices.ts';
import { toHostedRegistration } from '../../../src/shared/consul/hosted-registration.ts';
import type { Verdict } from '../../../src/shared/model/verdict.ts';
import { Incidents } from '../../harness/incidents.ts';
import { registration } from '../../harness/machine-driver.ts';
import { findingVerdict } from '../../harness/verdicts.ts';
import type { Act, Profile } from './days.ts';

export const service = 'web';

export class Stage extends Incidents {
  readonly #hosts = new Set<string>();
  readonly #silent = new Set<number>();
  #timers: { readonly at: number; readonly run: () => void }[] = [];
  #seconds = 0;
  #beatAt = 0;

  /** Lets time pass until this second of the day. */
  goTo(seconds: number): void {
    for (let [timer] = this.#timers; timer && timer.at <= seconds; [timer] = this.#timers) {
      this.#timers.shift();
      this.#pass(timer.at);
      this.beatAll();
      timer.run();
    }
    this.#pass(seconds);
  }

  #pass(seconds: number): void {
    this.pass(Math.max(0, seconds - this.#seconds) * 1_000);
    this.#seconds = Math.max(seconds, this.#seconds);
  }

  beatAll(): void {
    if (this.#beatAt === this.#seconds) return;
    this.#beatAt = this.#seconds;
    const alive = [...this.state.catalog.all()].filter((each) => !each.checks && !this.#silent.has(each.leaseId));
    this.heartbeat(...alive.map(({ leaseId }) => leaseId).sort((one, other) => one - other));
  }

  #later(seconds: number, run: () => void): void {
    this.#timers = [...this.#timers, { at: this.#seconds + seconds, run }].sort((one, other) => one.at - other.at);
  }

  play({ at, verb, id, host, version }: Act, { hasCheck, minUp, removesDead }: Profile): void {
    this.goTo(at);
    this.beatAll();
    const name = `${service}/${id}`;
    const listed = () => this.state.catalog.find(service, id);
    const { leaseId = 0 } = listed() ?? {};
    const ifStill = (run: () => void) => () => listed()?.leaseId === leaseId && this.#silent.has(leaseId) && run();
    switch (verb) {
      case 'start':
        this.start(name, { version, host, hasCheck, ...(minUp > 0 && { min_up: minUp }) });
        if (hasCheck) this.report(name, 'critical', 'connection refused');
        return;
      case 'ready':
        this.#silent.delete(leaseId);
        if (!listed()) this.start(name, { version, host, hasCheck, ...(minUp > 0 && { min_up: minUp }) });
        if (hasCheck) this.report(name, 'passing');
        else this.beat(name);
        return;
      case 'stop':
        this.stop(name, 'stopped by SIGTERM');
        return;
      case 'finish':
        this.stop(name, 'exit code 0');
        return;
      case 'crash':
        this.crash(name);
        return;
      case 'fail':
        if (hasCheck) this.report(name, 'critical', 'HTTP 503');
        else this.lapse(name);
        return;
      case 'die':
        this.#silent.add(leaseId);
        if (hasCheck)
          this.#later(
            10,
            ifStill(() => this.report(name, 'critical', 'connection refused')),
          );
        else
          this.#later(
            30,
            ifStill(() => this.lapse(name)),
          );
        if (!hasCheck)
          this.#later(
            60,
            ifStill(() => this.lapse(name, 'removed')),
          );
        else if (removesDead)
          this.#later(
            70,
            ifStill(() => this.#remove(id)),
          );
        return;
      case 'drain':
      case 'restart':
      case 'undrain': {
        const restart = verb === 'restart' || (verb === 'undrain' && !!listed()?.maintenance?.holders);
        this.apply({
          type: 'set-maintenance',
          name: service,
          id,
          draining: verb !== 'undrain',
          force: true,
          ...(restart && { restart }),
        });
        return;
      }
      case 'host-down':
        if (!this.#hosts.has(host)) this.startAgent(host, 'first');
        return;
      case 'host-up':
        this.startAgent(host, `boot-${at}`);
        return;
      case 'registry-restart':
        this.#restartRegistry();
        return;
    }
  }

  #remove(id: string): void {
    const { leaseId = 0, checks } = this.state.catalog.find(service, id) ?? {};
    const report = { leaseId, position: 0, revision: checks?.[0]?.revision ?? 0, output: 'connection refused' };
    this.apply({ type: 'report-checks', reports: [{ ...report, status: 'critical', removes: true }] });
  }

  /** Every instance becomes unknown, and each check has its next result 8 s later. */
  #restartRegistry(): void {
    const checked = [...this.state.catalog.all()].filter(
      ({ checks, registration }) => checks && registration.name === service,
    );
    this.newTerm(true);
    this.#later(8, () => {
      for (const { leaseId, status, registration } of checked) {
        if (this.state.catalog.byLease(leaseId)?.status !== 'unknown') continue;
        const works = status === 'up' && !this.#silent.has(leaseId);
        this.report(
          `${registration.name}/${registration.id}`,
          works ? 'passing' : 'critical',
          works ? '' : 'connection refused',
        );
      }
    });
  }

  /** Registers the node at an address. Its agent has another claim after each boot. */
  startAgent(address: string, claim: string): void {
    this.#hosts.add(address);
    const node = { name: `node-${address}`, address, meta: {}, version: '1.0.0' };
    const { body, own } = toHostedRegistration({
      node,
      claim: { id: claim },
      service: null,
      checks: [],
      maintenance: null,
    });
    // The name of a node is free for another claim once its agent has fallen silent.
    if (this.state.catalog.find(body.name, body.id)) this.lapse(`${body.name}/${body.id}`);
    this.apply({
      type: 'register',
      registration: { ...registration(body.name, body.id, body.metadata), ...own },
      validateDependencies: false,
    });
  }

  verdict(name = service): Verdict {
    const { catalog, rosters } = this.state;
    this.apply({ type: 'advance-clock' });
    return inOneGo(findingVerdict({ catalog, rosters, history: this.history.recent, nowMs: this.wallMs }, name));
  }
}
