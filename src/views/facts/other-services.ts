/** Finds the facts that involve other services: failing calls in both directions, and dependencies in trouble. */

import { longStep, type Sliced, slice } from '../../base/slices.ts';
import type { StoredCallReport } from '../../model/causes/call-reports.ts';
import type { MetadataHeader } from '../../model/instance-header.ts';
import { serves, type Verdict, verdictFor, verdictIn, verdictsOf, verdictText } from '../../model/verdict.ts';
import { describingCalls, sentencesOnCalls } from '../verdict/call-texts.ts';
import { append, callerKeyOf } from '../verdict/calls.ts';
import type { Verdicts } from '../verdict/index.ts';
import { rosterIn } from '../verdict/shortage.ts';
import { dependenciesOf, maxDependencies } from '../why/dependencies.ts';
import { counted, listOf, timeOf } from '../why/sentences.ts';
import { shortlyMs } from '../why/timeline.ts';
import { maxReasons } from './reasons.ts';
import type { FoundFact, Scene } from './scene.ts';

export function* findingCallFacts(
  { service, verdict, covers, catalog }: Scene,
  verdicts: Verdicts,
): Sliced<FoundFact[]> {
  const findings = yield* verdicts.findingCalls();
  const excused = (findings.get(service) ?? []).filter((each) => each.role === 'excused' && covers(each.environment));
  const keys = new Set(excused.map(({ callReport }) => callerKeyOf(callReport)));
  const cutOff = [...new Set(excused.map(({ callReport }) => callReport.caller.name))]
    .flatMap((name) => findings.get(name) ?? [])
    .filter(({ role, callReport }) => role === 'cut_off' && keys.has(callerKeyOf(callReport)));
  const facts = [verdict.failing_calls, yield* describingCalls(catalog, cutOff)].flatMap((calls): FoundFact[] =>
    calls
      ? [{ kind: 'calls', subject: calls.instances[0] ?? service, atMs: Date.parse(calls.since), text: calls.text }]
      : [],
  );
  // The failing calls of each called service lead on to the next one.
  const paths = new Map<string, readonly string[]>([[service, [service]]]);
  for (const [caller, path] of paths) {
    const byCalled = new Map<string, StoredCallReport[]>();
    for (const { role, callReport, environment } of findings.get(caller) ?? []) {
      if (slice.isOver()) yield;
      if (role === 'suffers' && covers(environment) && !paths.has(callReport.name))
        append(byCalled, callReport.name, callReport);
    }
    for (const [called, all] of [...byCalled].slice(0, Math.max(0, maxReasons + 1 - paths.size))) {
      paths.set(called, [...path, called]);
      const isAtFault = findings.get(called)?.some(({ role }) => role === 'fails');
      const atMs = Math.min(...all.map(({ sinceMs }) => sinceMs));
      const text = sentencesOnCalls(all, (some) => {
        const { size } = new Set(some.map(({ id }) => id));
        return size < (catalog.service(called)?.size ?? 0) ? `${counted(size, 'instance')} of ${called}` : called;
      }).join(' ');
      facts.push({ kind: 'dependency', subject: called, atMs, text, ...(isAtFault && { path: [...path, called] }) });
    }
  }
  return facts;
}

/** States each direct dependency that is in trouble or has just failed, and each indirect one that no local instance serves. */
export function* findingDependencyFacts(
  scene: Scene,
  verdicts: Verdicts,
  known: readonly FoundFact[],
): Sliced<FoundFact[]> {
  const own = metadataOf(scene);
  const direct = new Set(own?.dependencies?.slice(0, maxDependencies));
  const names = new Set(direct);
  const namesByWords = new Map<string, string[]>();
  for (const name of names) {
    if (slice.isOver(longStep)) yield;
    const [first] = scene.catalog.service(name)?.headers() ?? [];
    for (const each of dependenciesOf(first)) if (names.size < maxDependencies) names.add(each);
    if (name === scene.service) continue;
    const whole = yield* verdicts.judgingOnce(name);
    const verdict = own?.environment ? verdictIn(whole, own.environment) : verdictFor(undefined, whole);
    const isOut = !serves(verdict) || verdict.region !== undefined;
    const words =
      isOut || (direct.has(name) && verdict.needs_attention)
        ? verdictText({ ...verdict, others: verdictsOf(whole) })
        : direct.has(name) && recentFailureText(scene, name, verdict);
    const isKnown = verdict.state === 'failing_calls' && known.some(({ path }) => path?.at(-1) === name);
    if (words && !isKnown) append(namesByWords, words, name);
  }
  return [...namesByWords].slice(0, maxReasons).map(([words, all]) => ({
    kind: 'dependency',
    subject: all[0] ?? '',
    text: all.length > 1 ? `Its dependencies ${listOf(all)} are ${words}.` : `Its dependency ${all[0]} is ${words}.`,
  }));
}

function metadataOf({ events, listed, covers }: Scene): MetadataHeader | undefined {
  const latest = events.at(-1)?.instance.registration.metadata;
  for (const { registration } of latest ? [] : (listed?.headers() ?? []))
    if (covers(registration.metadata.environment)) return registration.metadata;
  return latest;
}

function recentFailureText({ rosters, nowMs }: Scene, name: string, verdict: Verdict): string | null {
  const failureSeries = rosterIn(rosters.of(name), verdict)?.failureSeries ?? [];
  const failedMs = Math.max(0, ...failureSeries.map(({ failures }) => failures.at(-1)?.atMs ?? 0));
  return failedMs > nowMs - shortlyMs ? `up, after a failure at ${timeOf(failedMs)}` : null;
}
