/** Promise 4: every loss is stated, and a failure raises an alarm. */

import type { Alert } from '../alerts.ts';
import { checkPace, hasBefallen, hasStartedUnheard, isKnown, reconnectMs, tracesAt } from '../bounds.ts';
import type { Capacity } from '../capacity.ts';
import type { Service } from '../day.ts';
import type { Fleet } from '../fleet.ts';
import { lookEveryMs, type Reports } from '../reports.ts';
import { sum } from '../seen-calls.ts';
import { deaths, lasts, type Period, type Place, silences } from '../truth.ts';
import { patienceMs } from '../usual-number.ts';

/** An alert must fire when its trouble has lasted this long. Before that, it must be pending. */
const firingMs = 120_000;

const severalCrashes = 3;

/** Each name is also the name of a check. The first five need an alert. */
const troubles = {
  outage: 'no instance serves after a failure',
  'bad-release': 'a bad release has left less than half of its instances',
  'great-loss': 'failures have left less than half of its instances',
  reboot: 'reboots have left less than half of its instances',
  'empty-minimum': 'it has a minimum, and no instance serves or starts',
  loss: 'an instance has failed, and nothing serves in its place',
  minimum: 'fewer instances serve than its minimum',
  crashes: 'an instance crashes again and again',
} as const;

type Trouble = keyof typeof troubles;

const alarming: readonly Trouble[] = ['outage', 'bad-release', 'great-loss', 'reboot', 'empty-minimum'];

/** Judges the reports on one service. */
export class TroubleReported {
  readonly #fleet: Fleet;
  readonly #service: Service;
  /** What was true at each look. */
  readonly #past = new Map<number, { readonly trouble: Trouble | undefined; readonly isWhole: boolean }>();

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
  }

  judge(look: number, capacity: Capacity, reports: Reports): void {
    const { problem, verdict, row } = reports;
    const { story } = this.#fleet;
    const { serving, changing } = capacity;
    const isWhole = capacity.isWhole && !this.#seemsLostInReboot(capacity);
    const trouble = this.#troubleIn(capacity);
    const reads = `${this.#service.label} reads "${verdict?.state}"`;
    this.#past.set(look, { trouble, isWhole });
    this.#judgeCount(capacity, reports);
    this.#judgeMention(capacity, reports);
    if (trouble) {
      const isReported =
        problem !== undefined && row !== undefined && (trouble !== 'outage' || problem.state === 'down');
      story.expect(`4-${trouble}-unreported`, isReported, `${reads}, although ${troubles[trouble]}`);
    }
    if (isWhole) {
      const saysDown = [problem, verdict].some((each) => each?.state === 'down' || each?.state === 'degraded');
      story.expect('4-false-alarm', !saysDown, `${reads}, although its callers have their usual number`);
    }
    if (changing.length === 0) this.#judgeServing(serving, reports);
  }

  /** Reports count processes. Only a killed worker that registers itself stays counted within its bound. */
  #judgeServing(serving: readonly Place[], { verdict }: Reports): void {
    const { story, truth } = this.#fleet;
    const { label, workers, unchanged } = this.#service;
    // Only some interfaces give traffic to an instance with a warning, so it may count or not.
    const least = serving.filter((place) => tracesAt(truth, place, truth.nowMs).length === 0).length * workers;
    const mayHaveDeadIds = (place: Place) => !unchanged && hasBefallen(truth, place, ['killed'], truth.nowMs);
    const most = sum(serving.map((place) => (mayHaveDeadIds(place) ? Math.max(workers, place.ids.length) : workers)));
    const count = verdict?.serving ?? 0;
    const message = `${label} reads "${verdict?.state}" with ${count} serving, but ${serving.length * workers} serve`;
    story.expect('4-wrong-count', count >= least && count <= most, message);
  }

  /** A scale-in shortly before a boot looks like a process that the reboot has lost, and may raise the same alarm. */
  #seemsLostInReboot({ out, serving, usual }: Capacity): boolean {
    return out.some((place) => {
      const stoppedMs = place.unbrokenSinceMs(['stopped']);
      const bootsMs = this.#fleet.machinesOf([place.host]).flatMap((machine) => machine.bootsMs);
      const isDue = serving.length * 2 < usual.most || stoppedMs + patienceMs < this.#fleet.truth.nowMs;
      return isDue && bootsMs.some((bootMs) => stoppedMs < bootMs && bootMs < stoppedMs + patienceMs);
    });
  }

  /** The count must show a loss whatever has caused it, and must show no loss of an instance that never was usual. */
  #judgeCount({ serving, changing, usual }: Capacity, { verdict, why }: Reports): void {
    const { story } = this.#fleet;
    const { served_before: stated = 0, vacancies = [] } = verdict ?? {};
    const states = `${this.#service.label} states ${stated || 'nothing'} as its usual number`;
    const { workers, hasNewIds } = this.#service;
    // The instances of a recent scale-out count too if they have failed, because the reports then name them.
    const named = Math.min(usual.peak * workers, (verdict?.serving ?? 0) + (verdict?.failed ?? 0));
    const most = Math.max(usual.most * workers, named);
    if (changing.length === 0) story.expect('4-invented-loss', stated <= most, `${states}, which is at most ${most}`);
    const lacking = usual.least - serving.length - changing.length;
    if (lacking <= 0) return;
    // Within its bound, a dead process still counts beside a successor with a new id, so only the vacancy shows the loss.

    const mayCountTwice = hasNewIds && changing.length > 0 && stated === 0;
    const isCounted =
      (stated >= usual.least || mayCountTwice) && vacancies.reduce((sum, { count }) => sum + count, 0) >= lacking;
    story.expect('4-loss-unstated', isCounted, `${states}, although it lacks ${lacking} of ${usual.least}`);
    const isTold = new RegExp(stated === 1 ? 'only instance|is not running' : ` of ${stated} instances`).test(
      why.summary,
    );
    if (stated > 0) story.expect('4-loss-untold', isTold, `${states}, and the sentences of why omit that`);
  }

  /** `status` must show a large loss, and several failures, even without an alarm. */
  #judgeMention({ places, serving, changing, usual, unreplaced }: Capacity, { row, lines, status }: Reports): void {
    const { story, truth } = this.#fleet;
    const { label, name } = this.#service;
    const most = serving.length + changing.length;
    if (unreplaced.length >= severalCrashes) {
      const failures = `${unreplaced.length} instances of ${label} have failed`;
      story.expect('4-failures-unshown', row !== undefined || lines.length > 0, `status omits that ${failures}`);
    }
    // A service that has run for less than an hour, and whose processes have all stopped cleanly, is a finished job.
    // The registry needs a moment to learn that such a job has started again.
    const isStopped = (place: Place) => place.since(truth.nowMs - 2_000, ['stopped']).length > 0;
    const isFinished = places.every(
      (place) => isStopped(place) || this.#isUnannounced(place) || place.firstAnswerMs === Infinity,
    );
    if (most * 2 >= usual.least || isFinished) return;
    const isCounted = lines.some((each) => /: (\d+ of \d+ instances|its only instance)/.test(each));
    // A drain has a line of its own, for its instance or for its node.
    const isDrained = (place: Place) => serving.includes(place) || changing.includes(place) || place.has('drain');
    const isShown = isCounted || (places.every(isDrained) && /drain|maintenance/.test(status));
    story.expect(
      '4-large-loss-unshown',
      isShown,
      `status omits that at most ${most} of ${usual.least} instances of ${name} serve`,
    );
  }

  /** Returns whether the process has stopped cleanly, and no successor has been able to register since. */
  #isUnannounced(place: Place): boolean {
    if (hasStartedUnheard(place)) return true;
    const { health } = this.#service;
    if (health !== 'heartbeats' || place.installed.at(-1)?.program.isWrapped) return false;
    const outMs = place.unbrokenSinceMs(deaths);
    return place.since(outMs, ['stopped']).some(({ fromMs }) => fromMs === outMs);
  }

  /** @param alerts the alerts at each look */
  judgeAlerts(alerts: readonly (readonly Alert[])[]): void {
    const { story } = this.#fleet;
    const { name, label, environment = 'production' } = this.#service;
    let lastedMs = 0;
    for (const [look, { trouble, isWhole }] of this.#past) {
      const own = alerts[look]?.filter((each) => each.service === name && each.environment === environment) ?? [];
      const firing = own.filter(({ alertstate }) => alertstate === 'firing');
      const atMs = look * lookEveryMs;
      lastedMs = this.#past.get(look - 1)?.trouble === trouble ? lastedMs + lookEveryMs : 0;
      if (trouble && alarming.includes(trouble)) {
        const due = lastedMs > firingMs ? firing : own;
        const isRaised = due.some(({ severity }) => trouble !== 'outage' || severity === 'critical');
        story.expect(`4-${trouble}-without-alert`, isRaised, `${label} lacks its alert: ${troubles[trouble]}`, atMs);
      } else if (isWhole && !trouble) {
        const wrong = firing.find(({ alertname = '' }) => /Down|Degraded/.test(alertname));
        story.expect('4-false-alert', !wrong, `${wrong?.alertname} fires, although ${label} has lost nothing`, atMs);
      }
    }
  }

  /** Returns the worst trouble that the registry must know of, even if all the changing places serve. */
  #troubleIn({ places, serving, changing, failed, broken, forgotten, usual, replaced }: Capacity): Trouble | undefined {
    const { truth } = this.#fleet;
    const most = serving.length + changing.length;
    if (most === 0 && failed.length > replaced) return 'outage';
    if (most < failed.length + broken.length - replaced) return broken.length > 0 ? 'bad-release' : 'great-loss';
    if (most * 2 < usual.least && forgotten.length > replaced) return 'reboot';
    const isEmpty = most === 0 && !places.some((place) => place.has('starting'));
    if (isEmpty && usual.least > 0 && this.#service.minUp > 0) return 'empty-minimum';
    if (failed.length > replaced) return 'loss';
    const { workers, minUp } = this.#service;
    const warned = serving.filter((place) => isKnown(truth, place, ['warning'])).length;
    if (usual.least > 0 && (most - warned) * workers < minUp) return 'minimum';
    return places.some((place) => this.#keepsCrashing(place)) ? 'crashes' : undefined;
  }

  /** Only an engine or a process that keeps itself registered reports a crash, and only while the host reaches the registry. */
  #keepsCrashing(place: Place): boolean {
    const { nowMs, outages } = this.#fleet.truth;
    if (['agent', 'probes', 'pods'].includes(this.#service.health)) return false;
    const gaps = [...outages, ...place.since(0, [...silences, 'engine', 'drain', 'stopped'])];
    const installedMs = place.installed.at(-1)?.atMs ?? 0;
    const endsMs = [...gaps, ...this.#seemingRepairsOf(place)].map(({ untilMs }) => untilMs + reconnectMs);
    const fromMs = Math.max(nowMs - 15 * 60_000, installedMs, ...endsMs);
    const crashes = place.since(0, ['crashed']).filter((each) => each.fromMs > fromMs && each.fromMs < nowMs - 2_000);
    return crashes.filter((each) => !this.#wasUnseen(place, each.fromMs)).length >= severalCrashes;
  }

  /**
   * Returns the finished starts of other versions that can look like the repair of a place. An additional instance looks
   * like a replacement, so the registry cannot know after a scale-out which process has taken whose place.
   */
  #seemingRepairsOf(place: Place): Period[] {
    const places = this.#fleet.truth.placesOf(this.#service.label);
    if (places.length <= this.#service.hosts.length) return [];
    const versionOf = ({ installed }: Place) => installed.at(-1)?.program.version;
    return places
      .filter((each) => versionOf(each) !== versionOf(place))
      .flatMap((each) => each.since(0, ['starting']).filter((start) => !lasts(start)));
  }

  /** Whether a container started while its engine lost events, and crashed before its first check. */
  #wasUnseen(place: Place, crashMs: number): boolean {
    const startMs = place.since(0, ['starting']).findLast(({ fromMs }) => fromMs <= crashMs)?.fromMs ?? 0;
    if (this.#service.health !== 'container' || crashMs - startMs >= checkPace.interval * 1_000) return false;
    const gaps = this.#fleet.machinesOf([place.host]).flatMap(({ eventGaps }) => eventGaps);
    return gaps.some(({ fromMs, untilMs }) => fromMs <= startMs && startMs <= untilMs);
  }
}
