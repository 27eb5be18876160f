import type { Member } from '../../../src/member/member.ts';
import { expectRefusal } from '../hosts.ts';
import { alertsOf } from './alerts.ts';
import { noticedUntilMs } from './bounds.ts';
import { CapacityMeter } from './capacity.ts';
import type { Service } from './day.ts';
import type { Fleet } from './fleet.ts';
import { CallsClaimed } from './promises/calls-claimed.ts';
import { CauseTrue } from './promises/cause-true.ts';
import { ChangesShown } from './promises/changes-shown.ts';
import { FactsTrue } from './promises/facts-true.ts';
import { TroubleReported } from './promises/trouble-reported.ts';
import { judgeUnchecked } from './promises/unchecked-admitted.ts';
import { WhyComplete } from './promises/why-complete.ts';
import { WitnessesHeard } from './promises/witnesses-heard.ts';
import { lookEveryMs, readMetrics, readReports, reportsText, truthText } from './reports.ts';

/** By this time, the cluster is founded, and every service has started. */
const firstLookMs = 25_000;

interface Watched {
  readonly service: Service;
  readonly meter: CapacityMeter;
  readonly trouble: TroubleReported | null;
  readonly cause: CauseTrue | null;
  readonly calls: WitnessesHeard;
  readonly claims: CallsClaimed;
  readonly facts: FactsTrue;
  readonly changes: ChangesShown;
  readonly why: WhyComplete;
  /** The story repeats the reports only when this header of them changes. */
  header: string;
}

/** Looks at the reports all day, has them judged, and writes them into the story beside the truth. */
export class OnCall {
  readonly #fleet: Fleet;
  readonly #watched: readonly Watched[];
  readonly #scrapes: (string | undefined)[] = [];

  constructor(fleet: Fleet, promises: readonly number[]) {
    this.#fleet = fleet;
    this.#watched = fleet.day.services.map((service) => ({
      service,
      meter: new CapacityMeter(fleet.truth, service),
      trouble: promises.includes(4) ? new TroubleReported(fleet, service) : null,
      cause: promises.includes(5) ? new CauseTrue(fleet, service) : null,
      calls: new WitnessesHeard(fleet, service),
      claims: new CallsClaimed(fleet, service),
      facts: new FactsTrue(fleet, service),
      changes: new ChangesShown(fleet, service),
      why: new WhyComplete(fleet, service),
      header: '',
    }));
    fleet.every(lookEveryMs, () => this.#look().catch(expectRefusal));
  }

  /** Evaluates the alert rules. Call it when the day is over. */
  reviewAlerts(): void {
    const alerts = alertsOf(this.#scrapes);
    if (!alerts) return;
    let before = '';
    for (const [look, all] of alerts.entries()) {
      const firing = all.filter(({ alertstate }) => alertstate === 'firing');
      const text = firing
        .map(({ alertname, service, node }) => `${alertname} (${service ?? node ?? 'fleet'})`)
        .sort()
        .join(', ');
      if (text !== before) this.#fleet.story.tell(`alerts: ${text || 'none'}`, look * lookEveryMs);
      before = text;
    }
    for (const { trouble } of this.#watched) trouble?.judgeAlerts(alerts);
  }

  async #look(): Promise<void> {
    const { members, world } = this.#fleet;
    const look = Math.round(world.nowMs / lookEveryMs);
    const member = members.any();
    if (!member || world.nowMs < firstLookMs) return;
    this.#scrapes[look] = await readMetrics(member);
    await Promise.all(this.#watched.map((watched) => this.#lookAt(watched, member, look)));
  }

  async #lookAt(watched: Watched, member: Member, look: number): Promise<void> {
    const { story, truth } = this.#fleet;
    const { service, meter, trouble, cause, calls, claims, facts, changes, why } = watched;
    const reports = await readReports(member, service);
    const capacity = meter.measure();
    const breaches = story.breaches.length;
    if (trouble) why.judge(capacity, reports);
    if (trouble) judgeUnchecked(this.#fleet, service, reports);
    if (noticedUntilMs(truth, service) > 0) {
      trouble?.judge(look, capacity, reports);
      cause?.judge(capacity, reports);
      if (trouble) calls.judgeAlarm(reports);
      if (trouble) claims.judgeMention(reports);
      if (cause) calls.judgeCause(reports);
      if (cause) claims.judgeClaims(reports);
      if (cause) facts.judge(reports);
      if (cause) changes.judge(reports);
    }
    const real = truthText(capacity.places);
    const hasSomeFailures = reports.why.current_facts?.some(({ seen }) => seen === 'some_calls') ?? false;
    const header = [real, reports.verdict?.state, reports.verdict?.serving, reports.why.cause, hasSomeFailures].join();
    if (header !== watched.header || story.breaches.length > breaches)
      story.tell(`${service.label}: ${real}\n${reportsText(reports)}`);
    watched.header = header;
  }
}
