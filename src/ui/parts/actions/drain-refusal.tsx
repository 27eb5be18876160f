import { formatList } from '../../../shared/base/text/formats.ts';
import type { Shortfall } from '../../../shared/replicated/drains/guard.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { clockTime } from '../time.tsx';
import { count } from '../words.ts';
import { withLabels } from './labelled-shortfall.ts';

interface RefusalProps {
  readonly shortfall: Shortfall;
  readonly instances: readonly InstanceRecord[];
  readonly onForce: (isForced: boolean) => void;
}

/** Shows whom the registry has counted. Forcing needs a box of its own, so that a double click cannot force a drain. */
export function RefusedDrain({ shortfall, instances, onForce }: RefusalProps) {
  const { counting, counting_total, not_counting, not_counting_total, min_up } = withLabels(shortfall, instances);
  const uncounted = not_counting.map(
    ({ id, why, since }) => `${id} (${why}${since ? ` since ${clockTime(since)}` : ''})`,
  );
  return (
    <>
      <ul aria-label="Instances at the refusal">
        <li>Counted: {formatList(counting, { total: counting_total }) || 'none'}</li>
        <li>Not counted: {formatList(uncounted, { total: not_counting_total }) || 'none'}</li>
      </ul>
      <label class="force">
        <input type="checkbox" onChange={({ currentTarget }) => onForce(currentTarget.checked)} /> Drain it below the
        minimum of {count(min_up)}. The history records who forced it.
      </label>
    </>
  );
}

export function refusalText({ service, impossible }: Shortfall): string {
  const fix = impossible
    ? `Wait for a restarting instance of ${service}, or start another one`
    : `Try again when more instances of ${service} are up`;
  return `The registry refused the drain, and nothing was changed. ${fix}.`;
}
