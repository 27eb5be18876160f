/** A part of promise 5: while a service has a problem, `why` shows each recorded change that can have triggered it. */

import type { RecordedChange } from '../../../../src/shared/model/causes/explanation.ts';
import type { Service } from '../day.ts';
import type { Fleet } from '../fleet.ts';
import { Hearing } from '../hearing.ts';
import { findRecordedChanges, type TrueChange } from '../recorded-changes.ts';
import { declaredBy } from '../registrations.ts';
import { msOfTimestamp, type Reports } from '../reports.ts';
import { deaths, type Place } from '../truth.ts';

/** The manual states these limits. The table begins ten minutes before the problem, so it always covers the last nine. */
const coveredMs = 540_000;
const maxRows = 10;
const maxListed = 20;

/** The time in the log can be this far behind the truth. */
const slackMs = 2_000;

const starts: readonly RecordedChange['kind'][] = ['added', 'restart', 'release', 'address'];

/** A process with a new id is an additional instance until its predecessor has gone, so a start has several kinds of rows. */
const kindsOfRows: Readonly<Record<TrueChange['what'], readonly RecordedChange['kind'][]>> = {
  added: starts,
  restarted: starts,
  moved: starts,
  deployed: ['release'],
  lost: ['stop', 'crash', 'failure'],
  drained: ['drain'],
  // A node that has expired meanwhile registers again.
  rebooted: ['boot', ...starts],
};

/** Judges the table of changes in the answers on one service. */
export class ChangesShown {
  readonly #fleet: Fleet;
  readonly #service: Service;

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
  }

  judge({ why, verdict }: Reports): void {
    const { story, truth, day } = this.#fleet;
    const { changes: rows = [], more_changes_since } = why;
    for (const row of rows) this.#judgeRow(row);
    if (!verdict?.needs_attention) return;
    story.expect('5-table-too-long', rows.length <= maxRows, `the table of changes has ${rows.length} rows`);
    // A member that has restarted from a snapshot lacks the earlier events.
    if ((rows.length === maxRows && more_changes_since) || day.snapshotEveryEntries) return;
    const table = rows.map(({ at, subject, text }) => `${Math.floor(msOfTimestamp(at) / 1_000)}s ${subject}: ${text}`);
    for (const place of this.#findRelated().flatMap(({ label }) => truth.placesOf(label)))
      for (const change of findRecordedChanges(truth, place).filter((each) => this.#isCovered(place, each)))
        story.expect(
          `5-change-omitted-${change.what}`,
          rows.some((row) => shows(row, place, change)),
          `${place.label} was ${change.what} at ${Math.floor(change.atMs / 1_000)}s, but the table of ${this.#service.label} has only [${table.join('; ')}]`,
        );
  }

  /** The table has the hosts of the service, but not those of its dependencies. */
  #isCovered({ service }: Place, { what, atMs }: TrueChange): boolean {
    return atMs > this.#fleet.truth.nowMs - coveredMs && (what !== 'rebooted' || service === this.#service);
  }

  /** A row lists only instances of its service, counts those, and names a version that each of them has run. */
  #judgeRow({ service, instances, instances_total = 0, kind, after, text }: RecordedChange): void {
    if (!instances) return;
    const { story, truth } = this.#fleet;
    const places = truth.places.filter((place) => place.service.name === service);
    const isTrueOf = (id: string): boolean => {
      const place = places.find(({ ids }) => ids.includes(id));
      return !!place && (kind !== 'release' || place.installed.some(({ program }) => program.version === after));
    };
    const [, counted = 0] = /^(\d+) instances/.exec(text) ?? [];
    const isCounted =
      new Set(instances).size === Math.min(instances_total, maxListed) && Number(counted) <= instances_total;
    story.expect('5-false-change', instances.every(isTrueOf) && isCounted, `a row on ${instances} says: ${text}`);
  }

  /** Returns the service, and those that it needs: by a declaration, or because the registry must know that calls to them fail. */
  #findRelated(): Service[] {
    const { day, truth } = this.#fleet;
    const related = new Set([this.#service]);
    for (const service of related) {
      const hasRun = (place: Place) =>
        place.unbrokenSinceMs(deaths) > Math.max(place.firstAnswerMs, truth.nowMs - coveredMs);
      const declared = day.services.find(({ label }) => label === declaredBy(service));
      // The sync copies no dependencies of a pod.
      if (declared && service.health !== 'pods' && truth.placesOf(service.label).some(hasRun)) related.add(declared);
      const called = day.services.find(({ label }) => label === service.calls);
      const callers = truth.witnesses.filter(({ place }) => place?.service === service);
      if (called && new Hearing(this.#fleet, called).failing(callers).length > 0) related.add(called);
    }
    return [...related];
  }
}

function shows(row: RecordedChange, { service, host, ids }: Place, { what, atMs, version }: TrueChange): boolean {
  const { kind, at, until = at, instances = [], instances_total = 0, nodes = [], after } = row;
  const isListed = instances.some((id) => ids.includes(id)) || instances_total > maxListed;
  const isNamed = what === 'rebooted' ? nodes.includes(host) : row.service === service.name && isListed;
  const isSame = kindsOfRows[what].includes(kind) && (version === undefined || after === version);
  return isNamed && isSame && msOfTimestamp(until) >= atMs - slackMs;
}
