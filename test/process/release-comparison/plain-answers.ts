/** Gives the parts of a response a form in which they can be compared field by field. */

import { Metadata } from '@grpc/grpc-js';
import { fromTrailer } from '../../../src/shared/grpc-messages/error-detail.ts';
import type { Answer } from '../../visibility/channels.ts';

const trailerKey = 'grpc-status-details-bin';

function errorIn(bytes: string): object | null {
  const trailer = new Metadata();
  trailer.set(trailerKey, Buffer.from(bytes, 'latin1'));
  const error = fromTrailer(trailer);
  return error && { ...error, message: error.message };
}

/** The metrics of services have values that follow from the state. Of the member's own metrics, only the types do. */
function metricsIn(text: string): Record<string, string> {
  const isOfServices = text.includes('# TYPE manifest_service_metrics_age_seconds');
  const lines = text.matchAll(
    isOfServices ? /^(?!# HELP|manifest_service_metrics_age)(.+) (\S+)$/gm : /^(# TYPE .+) (\S+)$/gm,
  );
  return Object.fromEntries([...lines].map(([, name, value]) => [name, value]));
}

/** `why` omits a fact that another environment has in the same words, so the clock decides whether a dated fact repeats. */
function withoutRepeats(facts: readonly Answer['body'][]): Answer['body'][] {
  // The words after the version of a release differ between the builds, and must not decide whether it repeats.
  const texts = facts.map(({ kind, text }) =>
    kind === 'release' ? text.split(' ', 2).join(' ') : text.replace(/\d{4}-[\d-]+T[\d:]+Z/g, ''),
  );
  return facts.filter((_, at) => texts.indexOf(texts[at]) === at);
}

/** Sorts each list of current facts into one list for each kind and environment, so that a further kind does not shift the others. */
export function withFactsByKind(value: unknown, key = ''): unknown {
  if (Array.isArray(value) && key.endsWith('facts') && value.some((fact) => 'subject' in fact)) {
    const lists: Record<string, unknown[]> = {};
    for (const fact of key === 'current_facts' ? withoutRepeats(value) : value) {
      const name = `${fact.kind} in ${fact.environment || 'none'}`;
      lists[name] = [...(lists[name] ?? []), fact];
    }
    return lists;
  }
  // The changes before an outage are compared apart from its evidence and its effects.
  if (Array.isArray(value) && key === 'facts' && value.every((fact) => typeof fact === 'object')) {
    const isChange = ({ kind }: Answer['body']): boolean => kind === 'change';
    const lists = { changes: value.filter(isChange), others: value.filter((fact) => !isChange(fact)) };
    return Object.fromEntries(Object.entries(lists).filter(([, list]) => list.length > 0));
  }
  if (Array.isArray(value)) return value.map((each) => withFactsByKind(each));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, withFactsByKind(each, name)]));
}

/** These are the type of an event and the code of a finding. A busy machine causes them, on either side. */
const signsOfOverload: readonly unknown[] = ['lease_clock_slow', 'gateway-slow'];

function withoutOverload(value: Answer['body']): Answer['body'] {
  if (Array.isArray(value))
    return value.filter((each) => !signsOfOverload.includes(each?.type ?? each?.code)).map(withoutOverload);
  if (value?.constructor !== Object) return value;
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, withoutOverload(each)]));
}

function plainBody(body: Answer['body']): unknown {
  if (typeof body === 'string' && body.startsWith('# HELP')) return metricsIn(body);
  // A prepared query begins with a random instance.
  if (Array.isArray(body?.Nodes)) {
    const keyOf = ({ Node, Service }: Answer['body']): string => `${Node.Node} ${Service.ID}`;
    return { ...body, Nodes: [...body.Nodes].sort((one, other) => keyOf(one).localeCompare(keyOf(other))) };
  }
  // The clock decides in which interval of the history a change is counted.
  if (Array.isArray(body?.intervals)) {
    const sumOf = (field: string): number => [...body.intervals].reduce((sum, each) => sum + each[field], 0);
    return {
      ...body,
      intervals: { at: body.intervals[0]?.at, changes: sumOf('changes'), failures: sumOf('failures') },
    };
  }
  return body?.problems || body?.facts || body?.current_facts || body?.explanation ? withFactsByKind(body) : body;
}

export function plainAnswer({ status, headers, body }: Answer): Answer {
  const error = trailerKey in headers && { [trailerKey]: errorIn(String(headers[trailerKey])) };
  return { status, headers: { ...headers, ...error }, body: plainBody(withoutOverload(body)) };
}
