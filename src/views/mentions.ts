/** Collects what the overview mentions although it needs no attention: drains, starts, failures that cost nothing, and vanished services. */

import { type Sliced, slice } from '../base/slices.ts';
import { TopN } from '../base/top-n.ts';
import { type Drained, drainedInstanceOf, isListedBefore, maxDrained } from '../model/drains/drained-instance.ts';
import { holdersOf } from '../model/maintenance.ts';
import { membersService } from '../model/members-service.ts';
import { standsForNodes } from '../model/nodes/nodes.ts';
import { wholeOf } from '../model/outline.ts';
import type { Overview, ServiceNote } from '../model/overview.ts';
import { countText, expectAdvice, failureText, startingText, type Verdict, verdictsOf } from '../model/verdict.ts';
import type { ListedService } from '../registry/catalog/listed-service.ts';
import { isGone } from '../roster/roster.ts';

const maxNotes = 10;

type Fields =
  | 'drained_instances'
  | 'drained_instances_total'
  | 'service_notes'
  | 'service_notes_total'
  | 'vanished_services'
  | 'vanished_services_total'
  | 'instances_lost';

export class Mentions {
  readonly #drained = new TopN<Drained>(maxDrained, isListedBefore);
  readonly #notes = new TopN<ServiceNote>(maxNotes, (one, other) => one.text < other.text);
  readonly #vanished = new TopN<ServiceNote>(maxNotes, (one, other) => one.text < other.text);
  #lost = 0;

  addLosses(service: string, whole: Verdict): void {
    if (!whole.vacancies && !whole.others) return;
    for (const verdict of verdictsOf(whole)) {
      const { needs_attention, environment, vanished, serving, vacancies = [] } = verdict;
      const isMissed = vanished || (needs_attention && serving === 0);
      for (const group of vacancies)
        if (isGone(group) && (isMissed || (needs_attention && group.kind !== 'planned'))) this.#lost += group.count;
      if (!vanished || needs_attention) continue;
      const text = `${service} is no longer running${environment ? ` in ${environment}` : ''}. ${countText(verdict)}. ${expectAdvice(service, verdict)}`;
      this.#vanished.take({ service, ...(environment && { environment }), text });
    }
  }

  *adding(listed: ListedService, whole: Verdict): Sliced<void> {
    if (listed.draining === 0 && !whole.others && !whole.starting && !whole.failure) return;
    const { name: service } = listed;
    // Nodes and members have reports of their own.
    if (standsForNodes(service) || service === membersService) return;
    for (const instance of listed.draining > 0 ? listed.outlines() : []) {
      const { registration, maintenance } = instance;
      const isOwn = holdersOf(maintenance).some((holder) => holder !== 'node' && holder !== 'node-restart');
      if (isOwn) this.#drained.take({ registration: wholeOf(registration), maintenance });
      if (slice.isOver()) yield;
    }
    for (const verdict of verdictsOf(whole)) {
      const { needs_attention, environment, serving, starting, failure } = verdict;
      if (needs_attention || !(starting || failure)) continue;
      const parts = [`${serving} serving`, startingText(verdict), failure && failureText(failure)];
      const text = `${service}${environment ? ` in ${environment}` : ''}: ${parts.filter(Boolean).join('; ')}.`;
      this.#notes.take({ service, ...(environment && { environment }), text });
    }
  }

  fields(nowMs: number): Pick<Overview, Fields> {
    const drained_instances = this.#drained.items.map((each) => drainedInstanceOf(each, nowMs));
    return {
      ...(this.#lost > 0 && { instances_lost: this.#lost }),
      ...(this.#vanished.total > 0 && {
        vanished_services: this.#vanished.items,
        vanished_services_total: this.#vanished.total,
      }),
      ...(this.#drained.total > 0 && { drained_instances, drained_instances_total: this.#drained.total }),
      ...(this.#notes.total > 0 && { service_notes: this.#notes.items, service_notes_total: this.#notes.total }),
    };
  }
}
