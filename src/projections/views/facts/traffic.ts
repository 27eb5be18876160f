/** Finds the facts that decide which instances the clients get, apart from the instances' own failures. */

import { append } from '../../../shared/base/groups.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { counted } from '../../../shared/base/text/formats.ts';
import { phrase, typed, type Wording } from '../../../shared/base/text/phrases.ts';
import { shortLine } from '../../../shared/base/text/printable.ts';
import { unservedText } from '../../../shared/model/advice/unserved.ts';
import { consulServiceOf } from '../../../shared/model/consul/updated-service.ts';
import { presumedText } from '../../../shared/model/presumptions.ts';
import { maxReasonCharacters } from '../../../shared/replicated/causes/reasons.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { hasNoAddress, noAddressReasonKey } from '../../../shared/replicated/consul/meta.ts';
import { addressOf } from '../../../shared/replicated/drains/addresses.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { positionOfTtl } from '../../../state/registry/check-states.ts';
import { lapseMs } from '../../roster/roster.ts';
import { findingDependentsAmong } from '../dependents.ts';
import { reachFor } from '../reach.ts';
import { covering, environmentOfVerdict } from '../subject.ts';
import { copiesOf, reachedTallies, tallying } from '../verdict/tally.ts';
import { labelOf, listOf, quoted, subjectOf } from '../why/sentences.ts';
import { describingAbsence } from './boundary.ts';
import { maxReasons } from './reasons.ts';
import type { FoundFact, Scene } from './scene.ts';

export function* findingTrafficFacts(scene: Scene): Sliced<FoundFact[]> {
  const { catalog, service, verdict } = scene;
  const { state, region, unserved, drained = [] } = verdict;
  const overdue = drained.filter((each) => each.overdue).map(({ label }) => label);
  const dependents =
    state === 'missing' ? yield* findingDependentsAmong(catalog, service, covering(environmentOfVerdict(verdict))) : [];
  const texts = [
    overdue.length > 0 &&
      `The restart of ${listOf(overdue)} should have ended by now. Repeat its command, or undo the drain.`,
    unserved && `It has ${unservedText(unserved)}.`,
    region !== undefined && (yield* describingRegions(scene, region)),
    ...(yield* describingListed(scene)),
    describePresumed(verdict),
    ...(yield* describingSharedIds(scene)),
  ];
  const facts = texts.flatMap((text): FoundFact[] =>
    text ? [{ kind: 'traffic', subject: service, ...phrase`${text}` }] : [],
  );
  const text = `It is needed by ${listOf(dependents)}.`;
  if (dependents.length > 0) facts.push({ kind: 'traffic', seen: 'needed', subject: service, text });
  for (const each of yield* describingAbsence(scene, service, verdict))
    facts.push({ kind: 'traffic', subject: service, text: each });
  return facts;
}

function* describingRegions(scene: Scene, region: string): Sliced<Wording> {
  const { state, environment = assumedEnvironment } = scene.verdict;
  if (state === 'down') return `The copy from the region ${region} has only failed instances, so ask that region why.`;
  if (state === 'unknown')
    return phrase`Nothing confirms the copy from the region ${region}. ${typed('command', 'chora-manifest sources')} shows the state of its source.`;
  const regions = new Set([region]);
  for (const [name, copied] of copiesOf(scene, scene.service)) {
    const reached = reachedTallies(
      yield* tallying(copied),
      reachFor(scene, scene.service, environment, copied),
      scene.sharing,
    );
    if (reached.some(({ serving }) => serving > 0)) regions.add(name);
  }
  const where = `the ${regions.size > 1 ? 'regions' : 'region'} ${listOf([...regions].sort())}`;
  return `Clients find it in ${where} if they ask for the nearest region.`;
}

/** Names the instances without an address, with the reasons that their agents have recorded. */
function* describingListed({ listed, covers }: Scene): Sliced<string[]> {
  const byReason = new Map<string, string[]>();
  for (const instance of listed?.instances() ?? []) {
    if (slice.isOver()) yield;
    if (!covers(instance.registration.metadata.environment)) continue;
    const meta = consulServiceOf(instance.registration)?.meta;
    if (meta && hasNoAddress(meta)) append(byReason, meta[noAddressReasonKey] ?? '', labelOf(instance));
  }
  return [...byReason].slice(0, maxReasons).map(([reason, labels]) => {
    const because = reason && `, because ${shortLine(reason, maxReasonCharacters)}`;
    return `${subjectOf(labels)} ${labels.length > 1 ? 'have' : 'has'} no address${because}.`;
  });
}

/** The words of the state `presumed` already say what the instances are. */
function describePresumed({ state, presumed }: Scene['verdict']): string | undefined {
  if (!presumed) return undefined;
  return state === 'presumed'
    ? 'An unknown instance is up again with its next heartbeat or check, and raises an alarm only if that is overdue.'
    : `${counted(presumed, 'instance')} ${presumedText(presumed)}.`;
}

/** Names the ids that a process at another address took from an instance that served or sent heartbeats. */
function* describingSharedIds({ events, nowMs }: Scene): Sliced<string[]> {
  const byId = new Map<string, Set<string>>();
  for (const { instance, previous, atMs } of events) {
    if (slice.isOver()) yield;
    if (!previous || previous.leaseId === instance.leaseId || atMs <= nowMs - lapseMs) continue;
    if (!isServing(previous) && previous.checks?.[positionOfTtl(previous.registration)]?.status !== 'passing') continue;
    const [before, after] = [previous, instance].map(({ registration }) => addressOf(registration));
    const { id, source } = instance.registration;
    // A host agent or a source gives each process its own id, so another address there is only a move.
    if (source !== undefined || nodeNameOf(instance.registration) !== undefined) continue;
    if (before && after && before !== after)
      byId.set(id, (byId.get(id) ?? new Set<string>()).add(quoted(before)).add(quoted(after)));
  }
  return [...byId].slice(-maxReasons).map(([id, addresses]) => {
    const advice = 'If several processes use this id, only one gets traffic, so give each of them its own.';
    return `The addresses ${listOf([...addresses])} registered in turn with the id ${id}. ${advice}`;
  });
}
