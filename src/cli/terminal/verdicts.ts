/** Shows verdicts in the terminal, with the words of `shared/model/verdict.ts`. */

import { joinPhrases, type Phrase } from '../../shared/base/text/phrases.ts';
import { unservedText } from '../../shared/model/advice/unserved.ts';
import { distinctFacts, type ServiceFact } from '../../shared/model/causes/service-facts.ts';
import { belowMinimumText } from '../../shared/model/drains/minimum-texts.ts';
import { type CountedService, failedNodesText } from '../../shared/model/nodes/failed-nodes.ts';
import type { Problem } from '../../shared/model/overview.ts';
import {
  failureText,
  placedVerdictText,
  serves,
  servingText,
  startingText,
  type Verdict,
  verdictText,
} from '../../shared/model/verdict.ts';
import { hashAtEnd, isGeneratedId } from '../../shared/replicated/nodes/instance-names.ts';
import type { Colour } from './output.ts';
import { colourOfStatus, serviceState } from './records.ts';

/** A service as a response describes it. The copies of another region have no verdict. */
export interface Judged extends CountedService {
  readonly status: string;
  readonly verdict?: Verdict | undefined;
}

export function stateText({ status, verdict, ...service }: Judged): string {
  return failedNodesText(service) ?? (verdict ? verdictText(verdict) : serviceState(status));
}

export function colourOfState({ status, verdict, ...service }: Judged): Colour | null {
  if (failedNodesText(service) || verdict?.state === 'presumed') return 'yellow';
  if (!verdict) return colourOfStatus(status);
  if (!verdict.needs_attention) return serves(verdict) ? 'green' : 'dim';
  return (serves(verdict) && !verdict.failing_calls?.total) || verdict.state === 'unknown' ? 'yellow' : 'red';
}

/** An id with a random part or a hash tells people nothing. The line below the table names such an instance by its node. */
const isReadable = (id: string): boolean => !isGeneratedId(id) && !hashAtEnd.test(id);

/** Returns the verdict on a problem, and its cause. */
export function problemText({ kind, verdict, unserved, affected }: Problem, environment?: string): string {
  const failure = verdict.failure;
  const parts = [
    placedVerdictText(verdict, environment),
    // If the verdict has vacancies, the line below the table states the usual number.
    startingText(verdict.vacancies ? { ...verdict, served_before: undefined } : verdict),
    failure ? failureText(failure) : kind === 'flapping' && affected.every(isReadable) && affected.join(', '),
    unserved && unservedText(unserved),
    belowMinimumText(verdict),
  ];
  return parts.filter(Boolean).join('; ');
}

/**
 * Returns a line with the facts of a problem. It omits what `status` states elsewhere: a silence, a count that shows no
 * loss, and the failing calls to another service that has its own line.
 * @param shown all problems that get a line
 */
export function factLine({ service, verdict, facts = [] }: Problem, shown: readonly Problem[] = []): Phrase | null {
  const where = verdict.others && verdict.environment ? ` in ${verdict.environment}` : '';
  const isRepeated = ({ kind, callers, service: called }: ServiceFact) =>
    kind === 'silence' || (callers && called !== service && shown.some((each) => each.service === called));
  const own = distinctFacts(facts).filter((fact) => !isRepeated(fact));
  const count = verdict.served_before && `${servingText(verdict)}.`;
  return own.length > 0 || count ? joinPhrases([`${service}${where}:`, count, ...own]) : null;
}
