/** Puts the findings of `calls.ts` into words. Every report shows the text that `describingCalls` returns. */

import { type Sliced, slice } from '../../base/slices.ts';
import { type CallFailure, callFailures, type Testimony } from '../../model/causes/call-reports.ts';
import { instanceLabel } from '../../model/nodes/instance-names.ts';
import type { FailingCalls } from '../../model/verdict.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import { counted, listOf } from '../why/sentences.ts';
import { append, callerKeyOf, type Finding } from './calls.ts';

const maxSentences = 3;
const maxNames = 20;

const outcomes: Readonly<Record<CallFailure, string>> = {
  connection: 'got no connection',
  certificate: 'failed at the TLS certificate',
  reset: 'lost their connection',
  timeout: 'timed out',
  500: 'got 500',
  502: 'got 502',
  503: 'got 503',
  504: 'got 504',
};

/** Returns `undefined` unless a finding needs attention. */
export function* describingCalls(
  catalog: ReadonlyCatalog,
  findings: readonly Finding[],
): Sliced<FailingCalls | undefined> {
  const [byInstance, byCaller] = [new Map<string, Testimony[]>(), new Map<string, Testimony[]>()];
  const [callers, unreached] = [new Set<string>(), new Set<string>()];
  const answering = new Map<string, Testimony>();
  let [sinceMs, calls, failures] = [Number.POSITIVE_INFINITY, 0, 0];
  for (const { role, testimony } of findings) {
    if (slice.isOver()) yield;
    if (role === 'fails') {
      append(byInstance, testimony.id, testimony);
      callers.add(testimony.caller.name);
    } else if (role === 'cut_off') {
      append(byCaller, callerKeyOf(testimony), testimony);
      unreached.add(testimony.name);
    } else {
      if (role === 'answers') answering.set(testimony.id, testimony);
      continue;
    }
    sinceMs = Math.min(sinceMs, testimony.sinceMs);
    calls += testimony.calls;
    failures += testimony.failures;
  }
  if (failures === 0) return undefined;
  const working = [...answering.values()].filter(({ id, caller }) => !byInstance.has(id) && callers.has(caller.name));
  const others =
    working.length > maxSentences
      ? `${working.length} other instances`
      : listOf(working.map((each) => labelIn(catalog, each)).sort());
  const sentences = [
    ...leading(byInstance, 'to', 'instance', (first, all) => {
      const { source, checks } = catalog.service(first.name)?.outlineOf(first.id)?.registration ?? {};
      const sign = source !== undefined || checks?.length ? 'counts as up' : 'sends heartbeats';
      return `Instance ${labelIn(catalog, first)} ${sign}, but ${callsClauseOf(all)}.`;
    }),
    ...(others ? [`${others} ${working.length === 1 ? 'answers' : 'answer'} them.`] : []),
    ...leading(byCaller, 'from', 'caller', ({ caller, address }, all) => {
      const services = listOf(distinct(all.map(({ name }) => name)));
      return `The caller ${labelIn(catalog, caller)} at ${address} reaches no instance of ${services}: ${callsClauseOf(all)}. Look at the network of that host first.`;
    }),
  ];
  return {
    since: formatTimestamp(Math.round(sinceMs)),
    text: sentences.join(' '),
    calls,
    failures,
    instances: distinct(byInstance.keys()).slice(0, maxNames),
    callers: distinct(callers).slice(0, maxNames),
    unreached: distinct(unreached).slice(0, maxNames),
  };
}

/** Returns a clause such as "41 of 41 calls from portal and shop got 503". */
export function callsClauseOf(all: readonly Testimony[]): string {
  const sum = (field: 'calls' | 'failures') => all.reduce((total, each) => total + each[field], 0);
  const kinds = callFailures.filter((kind) => all.some(({ failure }) => failure === kind));
  const callers = listOf(distinct(all.map(({ caller }) => caller.name)));
  return `${sum('failures')} of ${counted(sum('calls'), 'call')} from ${callers} ${kinds.map((kind) => outcomes[kind]).join(' or ') || 'failed'}`;
}

export function labelIn(catalog: ReadonlyCatalog, { name, id }: Pick<Testimony, 'name' | 'id'>): string {
  const instance = catalog.find(name, id);
  return instance ? instanceLabel(instance.registration) : id;
}

/** Returns a sentence for each of the first groups, and one that counts the others. */
function leading(
  groups: ReadonlyMap<string, readonly Testimony[]>,
  direction: 'to' | 'from',
  noun: string,
  sentenceOf: (first: Testimony, all: readonly Testimony[]) => string,
): readonly string[] {
  const sentences = distinct(groups.keys())
    .slice(0, maxSentences)
    .flatMap((key) => {
      const all = groups.get(key) ?? [];
      return all[0] ? sentenceOf(all[0], all) : [];
    });
  const more = groups.size - sentences.length;
  return more > 0 ? [...sentences, `Calls ${direction} ${counted(more, `more ${noun}`)} fail too.`] : sentences;
}

function distinct(names: Iterable<string>): readonly string[] {
  return [...new Set(names)].sort();
}
