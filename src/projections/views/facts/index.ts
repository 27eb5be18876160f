/*
 * Lists the current facts about a service. `why`, the overview, `status`, the web UI and the tools for AI agents all render
 * this list, so none of them knows a fact that another lacks. It draws no conclusion: only `why` names likely causes.
 */

import type { Sliced } from '../../../shared/base/slices.ts';
import { filtering } from '../../../shared/base/slices.ts';
import { distinctFacts, type ServiceFact, serviceFactKinds } from '../../../shared/model/causes/service-facts.ts';
import { graceMs } from '../../../shared/model/grace.ts';
import { type EnvironmentVerdict, expectAdvice, stateText, type Verdict } from '../../../shared/model/verdict.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { eventHeaderOf } from '../../../state/registry/catalog/packed-events.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { isFlapping } from '../../roster/crash-loops.ts';
import { lapseMs } from '../../roster/roster.ts';
import { concernsRosters } from '../../roster/rosters.ts';
import { describingMinimum } from '../minimums.ts';
import { isInPastOf } from '../service-past.ts';
import { coveringVerdict, environmentOfVerdict } from '../subject.ts';
import type { Records, Verdicts } from '../verdict/index.ts';
import { rosterIn } from '../verdict/shortage.ts';
import { environmentOf } from '../why/losses.ts';
import { findingCallFacts } from './calls.ts';
import { findingMoves } from './changes.ts';
import { findingDependencyFacts } from './dependencies.ts';
import { Hosts } from './hosts.ts';
import { findingInstanceFacts, findingNotChecked } from './instances.ts';
import { findingRelease } from './release.ts';
import type { FoundFact, Scene } from './scene.ts';
import { findingTrafficFacts } from './traffic.ts';

/** The overview lists the facts of a hundred services, and reads at most this many events of each. */
const maxEvents = 300;

/** Lists the facts about many services of one state, and shares the work that they have in common. */
export class Facts {
  readonly hosts: Hosts;
  readonly #records: Records;
  readonly #verdicts: Verdicts;

  constructor(records: Records, verdicts: Verdicts) {
    this.hosts = new Hosts(records);
    this.#records = records;
    this.#verdicts = verdicts;
  }

  /**
   * Returns the facts of the verdict's environment in the order of their kinds. Each of its others that needs attention
   * gets one sentence, so that its problem stays visible. So do all others if the service does not run in that environment.
   * @param events the events of the service with the oldest first, if the caller has more of them than the memory holds
   */
  *listing(service: string, verdict: Verdict, events?: readonly RegistryEvent[]): Sliced<FoundFact[]> {
    const own = distinctFacts(yield* this.#listingIn(yield* this.#preparing(service, verdict, events)));
    const marks = (verdict.others ?? []).flatMap((each): FoundFact | [] => {
      const { environment, needs_attention } = each;
      const text = `In ${environmentOfVerdict(each)}, it is ${stateText(each)}.`;
      return needs_attention || verdict.state === 'stopped'
        ? { kind: 'environment', subject: service, environment, text }
        : [];
    });
    return [...own.map((fact) => ({ ...fact, environment: verdict.environment })), ...marks];
  }

  /** Returns whether instances have left the environment of a verdict for another one, and nothing has replaced them. */
  *findingMoveAway(service: string, verdict: EnvironmentVerdict): Sliced<boolean> {
    return (yield* findingMoves(yield* this.#preparing(service, verdict))).length > 0;
  }

  *#listingIn(scene: Scene): Sliced<FoundFact[]> {
    const { service, listed, verdict, roster } = scene;
    const instances = yield* findingInstanceFacts(scene);
    const calls = yield* findingCallFacts(scene, instances);
    const own = [...(yield* this.hosts.finding(scene, instances)), ...calls];
    const minimum = yield* describingMinimum(service, listed, verdict, roster);
    const facts: FoundFact[] = [
      ...own,
      ...(yield* findingNotChecked(scene)),
      ...(yield* findingRelease(scene, own)),
      ...(yield* findingMoves(scene)),
      ...(minimum ? [{ kind: 'minimum', subject: service, text: minimum } as const] : []),
      ...(yield* findingTrafficFacts(scene)),
      ...(yield* findingDependencyFacts(scene, this.#verdicts, own)),
      ...adviceOn(scene),
    ];
    return facts.sort((one, other) => serviceFactKinds.indexOf(one.kind) - serviceFactKinds.indexOf(other.kind));
  }

  *#preparing(service: string, verdict: EnvironmentVerdict, known?: readonly RegistryEvent[]): Sliced<Scene> {
    const { environment } = verdict;
    const { catalog, history, rosters, nowMs } = this.#records;
    const isOwn = (event: RegistryEvent) => isInPastOf(environment, event);
    const isRead = (event: RegistryEvent) => isOwn(event) && concernsRosters(eventHeaderOf(event));
    const all = known?.filter(isOwn) ?? (yield* filtering(history.ofService(service), isRead, maxEvents)).reverse();
    const listed = catalog.service(service);
    const [covers, findings] = [coveringVerdict(verdict), yield* this.#verdicts.findingCalls()];
    const roster = rosterIn(rosters.of(service), verdict);
    const events = yield* filtering(all, (event) => covers(environmentOf(eventHeaderOf(event).instance)));
    const lacksEvents = all.length === maxEvents && (all[0]?.atMs ?? 0) > nowMs - lapseMs;
    return {
      ...this.#records,
      service,
      verdict,
      covers,
      findings,
      listed,
      roster,
      events,
      allEvents: all,
      lacksEvents,
    };
  }
}

/** `expect` ends an alarm, so it is not advised while a repair can still be on its way, and never in a crash loop. */
function adviceOn({ service, verdict, roster, nowMs }: Scene): FoundFact[] {
  const isSettled = (verdict.vacancies ?? []).every(({ since }) => Date.parse(since) + graceMs <= nowMs);
  const advice = isSettled && !roster?.failureSeries.some(isFlapping) && expectAdvice(service, verdict);
  return advice ? [{ kind: 'advice', subject: service, ...advice }] : [];
}

/** Returns a fact in the form of the API. */
export function toServiceFact(found: FoundFact): ServiceFact {
  const { atMs, untilMs, losses: _, release: _release, path: _path, isOver: _isOver, ...fact } = found;
  const [at, until] = [atMs, untilMs].map((ms) => (ms ? formatTimestamp(Math.round(ms)) : undefined));
  const fields = Object.entries({ ...fact, at, until }).filter(([, value]) => value !== undefined);
  return Object.fromEntries(fields) as unknown as ServiceFact;
}
