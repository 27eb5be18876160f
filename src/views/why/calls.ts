/** Adds what callers have reported to an explanation of the present. */

import { type Sliced, slice } from '../../base/slices.ts';
import { currentMs, type Testimony } from '../../model/causes/call-reports.ts';
import type { Explanation, Fact } from '../../model/causes/explanation.ts';
import { statedVersion } from '../../model/nodes/instance-names.ts';
import type { Environment } from '../../model/records.ts';
import { failingCallsOf, namesEnvironment, type Verdict } from '../../model/verdict.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import { callsClauseOf, describingCalls, labelIn } from '../verdict/call-texts.ts';
import { append, callerKeyOf, servingSubjectOf } from '../verdict/calls.ts';
import type { Records, Verdicts } from '../verdict/index.ts';
import type { Inquiry } from './investigation.ts';
import { timeOf } from './sentences.ts';

const maxFacts = 5;

/** Returns the explanation of a service whose only problem is that calls fail. */
export function explanationOfCalls(service: string, verdict: Verdict | undefined): Explanation | undefined {
  if (verdict?.state !== 'failing_calls' || !verdict.failing_calls) return undefined;
  const { since, text, instances } = verdict.failing_calls;
  const what = instances.length > 0 ? 'has failed its callers' : 'has failed to reach other services';
  const where = verdict.environment && namesEnvironment(verdict) ? ` in ${verdict.environment}` : '';
  const summary = `${service} ${what}${where} since ${timeOf(Date.parse(since))}. ${text}`;
  return { service, summary, began_at: since, facts: [], affected: [] };
}

/** Adds the alarms that the explanation lacks, the callers that are cut off, and the latest failures as facts. */
export function* addingCalls(
  explanation: Explanation,
  records: Records,
  { verdicts, verdict }: { readonly verdicts: Verdicts; readonly verdict: Verdict },
  { service, environment, covers }: Inquiry,
): Sliced<Explanation> {
  const isAsked = (each: Environment | undefined) => !environment || !each || (covers?.(each) ?? each === environment);
  const findings = yield* verdicts.findingCalls();
  const excused = (findings.get(service) ?? []).filter((each) => each.role === 'excused' && isAsked(each.environment));
  const keys = new Set(excused.map(({ testimony }) => callerKeyOf(testimony)));
  const ofCallers = [...new Set(excused.map(({ testimony }) => testimony.caller.name))]
    .flatMap((name) => findings.get(name) ?? [])
    .filter(({ role, testimony }) => role === 'cut_off' && keys.has(callerKeyOf(testimony)));
  let { summary } = explanation;
  for (const calls of [...failingCallsOf(verdict), yield* describingCalls(records.catalog, ofCallers)])
    if (calls && !summary.includes(calls.text)) summary += ` ${calls.text}`;
  return {
    ...explanation,
    summary,
    facts: [...explanation.facts, ...(yield* findingFacts(records, service, isAsked))],
  };
}

function* findingFacts(
  records: Records,
  service: string,
  isAsked: (environment: Environment | undefined) => boolean,
): Sliced<readonly Fact[]> {
  const { catalog, calls } = records;
  const byRegistration = new Map<string, Testimony[]>();
  for (const testimony of [...(calls?.witnesses.about(service) ?? [])]) {
    if (slice.isOver()) yield;
    const { id, lease_id, failures, caller } = testimony;
    const { environment } = catalog.service(service)?.outlineOf(id)?.registration.metadata ?? caller;
    if (failures > 0 && isAsked(environment)) append(byRegistration, `${id}/${lease_id}`, testimony);
  }
  return [...byRegistration.values()]
    .map((all) => ({ all, latest: all.reduce((one, other) => (other.atMs > one.atMs ? other : one)) }))
    .sort((one, other) => one.latest.atMs - other.latest.atMs)
    .slice(-maxFacts)
    .map(({ all, latest }) => ({
      kind: 'effect',
      at: formatTimestamp(Math.round(latest.atMs)),
      service,
      text: `At instance ${labelIn(catalog, latest)}${versionClauseOf(records, latest)}, ${callsClauseOf(all)}.`,
    }));
}

/** A report has no version, so the listed version is named only for a current report about the same registration. */
function versionClauseOf({ catalog, calls }: Records, testimony: Testimony): string {
  const instance = calls && calls.nowMs - testimony.atMs < currentMs && servingSubjectOf(catalog, testimony);
  const version = instance && statedVersion(instance.registration.version);
  return version ? ` with version ${version}` : '';
}
