import type { Explanation } from '../../../shared/model/causes/explanation.ts';
import type { HistoryPage, PastChange } from '../../../shared/model/history.ts';
import type { Problem } from '../../../shared/model/overview.ts';
import { needsHeartbeats } from '../../../shared/replicated/checks/checks.ts';
import { instanceLabel, statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { useRegisteredGraph } from '../../graph/use-shown-graph.ts';
import { worstCheck } from '../../parts/checks.tsx';
import { PageTitle, verdictHeadline } from '../../parts/frame/page-title.tsx';
import { addressOf } from '../../parts/lists/change-row.tsx';
import { shownVerdict, verdictWith } from '../../parts/shown-verdict.ts';
import { useSources } from '../../parts/sources.ts';
import { Since } from '../../parts/time.tsx';
import { capitalised, counted } from '../../parts/words.ts';
import { countOf } from '../problem-summary.ts';
import { Facts } from './metadata-line.tsx';

interface UnregisteredProps {
  readonly name: string;
  readonly problem: Problem | undefined;
  readonly explanation: Explanation | null;
  readonly history: HistoryPage | null;
}

export function Unregistered({ name, problem, explanation, history }: UnregisteredProps) {
  const graph = useRegisteredGraph();
  const missing = graph?.missing.find((service) => service.name === name);
  // Only the explanation has a verdict on a service that has no problem, and that no other service needs.
  const verdict = problem
    ? problem.verdict
    : (missing?.verdict ?? explanation?.verdict ?? verdictWith(missing ? 'missing' : 'stopped'));
  const registered = missing?.required_by.length ?? 0;
  // Take the greater of two counts. The overview covers only the worst problems, but it also counts removed dependents.
  const dependents = Math.max(registered, problem?.dependents_total ?? 0);
  const [last] = history?.changes ?? [];
  const here = useSources().some(({ remote }) => remote) ? ' in this region' : '';
  const address = last && addressOf(last.record.interfaces);
  return (
    <>
      <PageTitle showsAge headline={verdictHeadline(name, shownVerdict(verdict))}>
        It is not registered{here}.{verdict.served_before && ` ${capitalised(countOf(verdict))}.`}
        {dependents > 0 && ` Needed by ${counted(dependents, 'service')}.`}
      </PageTitle>
      {/* The facts omit the region of the last instance, because the other instances may have been in other
          regions. */}
      {last && <Facts instances={[{ ...last.record, metadata: { ...last.record.metadata, region: '' } }]} />}
      {history && (
        <p class="soft">
          {last ? (
            <>
              Last seen: {instanceLabel(last.record)}
              {address && ` at ${address}`}
              {last.record.metadata.region && ` in ${last.record.metadata.region}`}
              {statedVersion(last.record.version) && `, version ${last.record.version}`},{' '}
              <Since time={lastSignOf(last)} suffix=" ago" />
            </>
          ) : (
            <>
              Not seen in the last <Since time={history.searched_back_to} />
            </>
          )}
        </p>
      )}
    </>
  );
}

/**
 * Returns when an instance was last seen working. An expired instance was silent, or failed its check, for a while
 * before its removal.
 */
function lastSignOf({ type, at, record }: PastChange): string {
  if (type !== 'expired') return at;
  return needsHeartbeats(record) ? record.last_heartbeat : (worstCheck(record)?.since ?? at);
}
