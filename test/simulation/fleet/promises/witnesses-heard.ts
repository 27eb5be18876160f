/** A part of promises 4 and 5: a fault that only callers see raises an alarm, which names the right instance or caller. */

import type { Service } from '../day.ts';
import type { Fleet } from '../fleet.ts';
import { Hearing } from '../hearing.ts';
import type { Reports } from '../reports.ts';
import type { Place } from '../truth.ts';

/** Judges the reports on one service. */
export class WitnessesHeard {
  readonly #fleet: Fleet;
  readonly #service: Service;
  readonly #hearing: Hearing;

  constructor(fleet: Fleet, service: Service) {
    this.#fleet = fleet;
    this.#service = service;
    this.#hearing = new Hearing(fleet, service);
  }

  judgeAlarm({ problem, row, verdict, headline }: Reports): void {
    const { story } = this.#fleet;
    const reads = `${this.#service.label} reads "${verdict?.state}"`;
    for (const { label } of this.#hearing.failing())
      story.expect('4-failing-calls-unreported', !!problem && !!row, `${reads}, although all calls to ${label} fail`);
    for (const { host } of this.#hearing.walled()) {
      const isCalm = headline.includes('no service needs attention');
      story.expect('4-firewall-unreported', !isCalm, `status is calm, although ${host} reaches no instance`);
    }
    if (this.#hearing.lacksFiles())
      story.expect('4-shortage-unreported', !!problem && !!row, `${reads}, although it cannot send its calls`);
    if (!this.#hearing.mayBeReported() && !this.#hearing.mayLackFiles([this.#service.name]))
      story.expect('4-false-call-alarm', !verdict?.failing_calls, `${reads}, although its instances answer`);
  }

  judgeCause({ why: { summary }, verdict }: Reports): void {
    const { story, truth } = this.#fleet;
    const { instances = [], callers = [] } = verdict?.failing_calls ?? {};
    // A long list of names ends with the number of the remaining ones.
    const counted = [...summary.matchAll(/(\d+) more/g)].reduce((sum, [, count]) => sum + Number(count), 0);
    const isNamed = ({ host, ids }: Place) => [`on ${host}`, ...ids].some((name) => summary.includes(name));
    const unnamed = this.#hearing.failing().filter((place) => !isNamed(place)).length;
    for (const { label, ids } of this.#hearing.failing()) {
      const isListed = ids.some((id) => instances.includes(id));
      story.expect(
        '5-failing-calls-omitted',
        unnamed <= counted && isListed,
        `why omits that all calls to ${label} fail`,
      );
    }
    for (const { name } of this.#hearing.walled()) {
      story.expect('5-firewall-omitted', summary.includes(name), `why omits that ${name} reaches no instance`);
      if (this.#hearing.holdsForSeveralServices((place) => this.#hearing.isSteady(place)))
        story.expect('5-service-blamed', !callers.includes(name), `why blames a service for the firewall of ${name}`);
    }
    for (const id of instances) {
      const place = this.#hearing.places.find(({ ids }) => ids.includes(id));
      const isTrue = truth.witnesses.some(
        (each) => callers.includes(each.name) && place && this.#hearing.mayHaveFailed(place, each),
      );
      story.expect('5-false-failing-instance', isTrue, `why says that ${id} fails ${callers}, although it answers`);
    }
    for (const sentence of summary.split('. ')) {
      const isOfShortage = sentence.includes(' has run out of ');
      const matching = truth.witnesses.filter(({ name }) => sentence.includes(`The caller ${name}`));
      // The name of one caller can begin with that of another one, as shop-desk does with shop.
      const longest = Math.max(...matching.map(({ name }) => name.length));
      for (const witness of matching.filter(({ name }) => name.length === longest))
        story.expect(
          '5-false-cut-off',
          isOfShortage ? this.#hearing.mayLackFiles([witness.name]) : this.#hearing.maySeemCutOff(witness),
          `why blames the host of ${witness.name}`,
        );
    }
  }
}
