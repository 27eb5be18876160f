import { type CountedService, failedNodesText } from '../../model/nodes/failed-nodes.ts';
import { countText, type Verdict, verdictText } from '../../model/verdict.ts';
import type { Result } from './results.ts';

/**
 * Returns the fields `verdict`, `min_up` and `shortage` of a result. `verdict` is omitted if `status` has the same word, because agents
 * pay for each token.
 */
export function verdictBeside(status: string, verdict: Verdict | undefined, service: CountedService = {}): Result {
  const text = failedNodesText(service) ?? (verdict && verdictText(verdict));
  const shortage = verdict && countText(verdict);
  const counts = { ...(verdict?.min_up && { min_up: verdict.min_up }), ...(shortage && { shortage }) };
  return text === undefined || text === status ? counts : { verdict: text, ...counts };
}
