/** Chooses the facts for the row of a problem, so that the overview states no fact twice. */

import { unservedText } from '../../../shared/model/advice/unserved.ts';
import { distinctFacts, type ServiceFact } from '../../../shared/model/causes/service-facts.ts';
import type { Problem } from '../../../shared/model/overview.ts';
import { failureText } from '../../../shared/model/verdict.ts';
import { remarksOf } from '../problem-summary.ts';

/** The names of the services and the nodes that have rows on the overview. */
export interface RowNames {
  readonly services: ReadonlySet<string>;
  readonly nodes: ReadonlySet<string>;
}

/** Returns the facts that the row states, and one fact for each other row to which it refers instead. */
export function rowFactsOf(
  problem: Problem,
  { services, nodes }: RowNames,
): Record<'own' | 'elsewhere', ServiceFact[]> {
  const { facts = factsFromVerdict(problem), verdict } = problem;
  const own: ServiceFact[] = [];
  const elsewhere = new Map<string, ServiceFact>();
  const isSilent = facts.some(({ kind }) => kind === 'silence');
  for (const fact of distinctFacts(facts)) {
    const { kind, subject, seen } = fact;
    // The row ends with links to the dependents.
    if (seen === 'needed') continue;
    const hasRow =
      kind === 'silence' || (kind === 'node' ? nodes.has(subject) : kind === 'dependency' && services.has(subject));
    if (!hasRow) own.push(fact);
    // The row of a silence names its nodes.
    else if (!(isSilent && kind === 'node' && verdict.failure?.kind === 'heartbeats'))
      elsewhere.set(`${kind} ${subject}`, fact);
  }
  return { own, elsewhere: [...elsewhere.values()] };
}

/** Only the worst problems of an overview have facts. */
function factsFromVerdict({ service, verdict, unserved }: Problem): readonly ServiceFact[] {
  const { failure } = verdict;
  const texts = [...remarksOf(verdict), ...(unserved ? [`It has ${unservedText(unserved)}.`] : [])];
  return [
    ...(failure
      ? [{ kind: 'loss', subject: failure.label ?? failure.instance, text: `${failureText(failure)}.` } as const]
      : []),
    ...texts.map((text) => ({ kind: 'traffic', subject: service, text }) as const),
  ];
}
