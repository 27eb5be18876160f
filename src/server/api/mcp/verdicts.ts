import { type CountedService, failedNodesText } from '../../../shared/model/nodes/failed-nodes.ts';
import { countText, failingCallsOf, type Verdict, verdictText } from '../../../shared/model/verdict.ts';
import { cut, type ToolOutput } from './results.ts';

const maxCallCharacters = 600;

/**
 * Returns the fields `verdict`, `min_up`, `shortage` and `failing_calls` of a result. `verdict` is omitted if `status` has the same word, because agents
 * pay for each token.
 */
export function verdictBeside(status: string, verdict: Verdict | undefined, service: CountedService = {}): ToolOutput {
  const text = failedNodesText(service) ?? (verdict && verdictText(verdict));
  const shortage = verdict && countText(verdict);
  const calls = failingCallsOf(verdict)
    .map((each) => each.text)
    .join(' ');
  const counts = {
    ...(verdict?.min_up && { min_up: verdict.min_up }),
    ...(shortage && { shortage }),
    ...(calls && { failing_calls: cut(calls, maxCallCharacters) }),
  };
  return text === undefined || text === status ? counts : { verdict: text, ...counts };
}
