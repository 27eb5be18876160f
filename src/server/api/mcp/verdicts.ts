import { type CountedService, failedNodesText } from '../../../shared/model/nodes/failed-nodes.ts';
import { countText, failingCallsOf, type Verdict, verdictText } from '../../../shared/model/verdict.ts';
import { cut, type ToolOutput } from './results.ts';

const maxCallCharacters = 600;

/** Programs compare these words with "up", so missing checks have a field of their own. */
export function nameVerdict(verdict: Verdict): string {
  return verdictText({ ...verdict, not_checked: undefined });
}

/**
 * Returns the fields `verdict`, `not_checked`, `min_up`, `shortage` and `failing_calls` of a result. `verdict` is omitted
 * if `status` has the same word, because agents pay for each token.
 */
export function verdictBeside(status: string, verdict: Verdict | undefined, service: CountedService = {}): ToolOutput {
  const text = failedNodesText(service) ?? (verdict && nameVerdict(verdict));
  const shortage = verdict && countText(verdict);
  const calls = failingCallsOf(verdict)
    .map((each) => each.text)
    .join(' ');
  const counts = {
    ...(verdict?.not_checked && { not_checked: true }),
    ...(verdict?.min_up && { min_up: verdict.min_up }),
    ...(shortage && { shortage }),
    ...(calls && { failing_calls: cut(calls, maxCallCharacters) }),
  };
  return text === undefined || text === status ? counts : { verdict: text, ...counts };
}
