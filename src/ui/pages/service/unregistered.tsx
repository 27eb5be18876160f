import { punctuateList } from '../../../shared/base/text/formats.ts';
import type { Explanation } from '../../../shared/model/causes/explanation.ts';
import type { HistoryPage, PastChange } from '../../../shared/model/history.ts';
import type { Problem } from '../../../shared/model/overview.ts';
import { countClause, verdictsOf } from '../../../shared/model/verdict.ts';
import { needsHeartbeats } from '../../../shared/replicated/checks/checks.ts';
import { instanceLabel, statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { useRegisteredGraph } from '../../graph/use-shown-graph.ts';
import { environment, hasChoice, inEnvironment, isChosen } from '../../live/environment.ts';
import { useView } from '../../live/use-view.ts';
import { worstCheck } from '../../parts/checks.tsx';
import { PageTitle, verdictHeadline } from '../../parts/frame/page-title.tsx';
import { addressOf } from '../../parts/lists/change-row.tsx';
import { isFromElsewhere, shownVerdict, verdictWith } from '../../parts/shown-verdict.ts';
import { useSources } from '../../parts/sources.ts';
import { Since } from '../../parts/time.tsx';
import { capitalised, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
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
  const lender = isFromElsewhere(verdict, environment.value) && verdict.environment;
  const address = last && addressOf(last.record.interfaces);
  return (
    <>
      <PageTitle
        showsAge
        headline={verdictHeadline(name, shownVerdict(verdict), lender ? ` in ${lender}` : inEnvironment.value)}
      >
        It is not registered{inEnvironment.value}
        {here}.{lender && ` Callers in ${environment.value} get it from ${lender}.`}
        {verdict.served_before && ` ${capitalised(countClause(verdict))}.`}
        {dependents > 0 && ` Needed by ${counted(dependents, 'service')}.`}
      </PageTitle>
      {lender && problem ? (
        <p class="links">
          Repair it in <a href={linkTo('services', name, { environment: lender })}>{lender}</a>.
        </p>
      ) : (
        hasChoice.value && <Elsewhere name={name} />
      )}
      {/* The facts omit the region of the last instance, because the other instances may have been in other
          regions. */}
      {last && <Facts instances={[{ ...last.record, metadata: { ...last.record.metadata, region: '' } }]} />}
      {/* The history is that of the chosen environment, which says nothing about the instances of a lender. */}
      {history && (last || !lender) && (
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

/** The page links to at most this many other environments, because each preview can run the service. */
const maxOthers = 5;

function Elsewhere({ name }: { readonly name: string }) {
  const verdict = useView('catalog', [{ services: [name] }]).value?.services[0]?.verdict;
  const running = (verdict ? verdictsOf(verdict) : []).filter(
    (each) => !isChosen(each) && each.state !== 'stopped' && each.state !== 'missing',
  );
  const others = [...new Set(running.map((each) => each.environment ?? assumedEnvironment))];
  if (others.length === 0) return null;
  const links = others.slice(0, maxOthers).map((other) => (
    <a key={other} href={linkTo('services', name, { environment: other })}>
      {other}
    </a>
  ));
  return <p class="links">Show it in {punctuateList(links, { total: others.length })}.</p>;
}

/**
 * Returns when an instance was last seen working. An expired instance was silent, or failed its check, for a while
 * before its removal.
 */
function lastSignOf({ type, at, record }: PastChange): string {
  if (type !== 'expired') return at;
  return needsHeartbeats(record) ? record.last_heartbeat : (worstCheck(record)?.since ?? at);
}
