import { silentNodeOf } from '../../../shared/model/nodes/node-problems.ts';
import { isCrash } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { instanceLabel } from '../../../shared/replicated/nodes/instance-names.ts';
import { useEnvironmentOf } from '../../live/environment.ts';
import { useView } from '../../live/use-view.ts';
import { CheckText, worstCheck } from '../../parts/checks.tsx';
import { Icon } from '../../parts/icon.tsx';
import { InstanceId } from '../../parts/instance-id.tsx';
import { removalWord } from '../../parts/lists/removal-word.ts';
import { Since } from '../../parts/time.tsx';
import { linkTo } from '../../route.ts';

interface GoneInstanceProps {
  readonly service: string;
  readonly id: string;
}

/** Reads the last change of an instance in all environments, and changes to the environment that has or had it. */
function useInstanceAnywhere(service: string, id: string) {
  const history = useView('history', [{ services: [service], instance_id: id, limit: 1 }]);
  const listed = useView('getInstances', [service, { instance_id: id }]);
  const registered = listed.isCurrent ? listed.value?.[0] : undefined;
  const past = history.isCurrent && listed.isCurrent ? history.value?.changes[0]?.record : undefined;
  useEnvironmentOf((registered ?? past)?.metadata);
  return { ...history, registered };
}

/** Explains what happened to an instance that the URL names but that is no longer registered. */
export function GoneInstance({ service, id }: GoneInstanceProps) {
  const { value: history, isCurrent, error, registered } = useInstanceAnywhere(service, id);
  if (error && isCurrent)
    return <p class="gone bad" role="status">{`Cannot show the instance ${id}: ${error.message}`}</p>;
  // While a new id is looked up, `history` still belongs to the previous id.
  if (!history || !isCurrent || registered) return null;
  const [last] = history.changes;
  const isExpired = last?.type === 'expired';
  // The instance has registered again, and the list of instances will show it in a moment.
  if (last && !isExpired && last.type !== 'deregistered') return null;
  const check = isExpired && worstCheck(last.record);
  return (
    <p class="gone links">
      <Icon name={last ? (isExpired || isCrash(last) ? 'expired' : 'deregistered') : 'unknown'} isNamed={false} />
      {/* The live region omits the time. Otherwise screen readers would read the whole text again each second. */}
      <span role="status">
        <b>
          <InstanceId id={last ? instanceLabel(last.record) : id} />
        </b>{' '}
        is not registered.
      </span>{' '}
      {last ? (
        <>
          It {!isCrash(last) && 'was '}
          {removalWord(last)} <Since time={last.at} suffix=" ago" />
          {isCrash(last) && <bdi> ({last.reason})</bdi>}
          {last.record.source ? (
            `, ${isExpired ? `because its source ${last.record.source} was not renewed` : `through its source ${last.record.source}`}`
          ) : check ? (
            <>
              , because {!silentNodeOf({ ...last.record, checks: [check] }) && 'the '}
              <CheckText check={check} of={last.record} isPast />
            </>
          ) : (
            isExpired && `, after ${last.record.ttl.remove_after} s without a heartbeat`
          )}
          . <a href={linkTo('timeline', last.revision, { service })}>Last change</a>
        </>
      ) : (
        <>
          It was not seen in the last <Since time={history.searched_back_to} />.
        </>
      )}
    </p>
  );
}
