import { useView } from '../../live/use-view.ts';
import { CheckText, worstCheck } from '../../parts/checks.tsx';
import { Icon } from '../../parts/icon.tsx';
import { InstanceId } from '../../parts/instance-id.tsx';
import { Since } from '../../parts/time.tsx';
import { linkTo } from '../../route.ts';

interface GoneInstanceProps {
  readonly service: string;
  readonly id: string;
}

/** What happened to an instance that the URL names and that is not registered. */
export function GoneInstance({ service, id }: GoneInstanceProps) {
  const { value: history, isCurrent, error } = useView('history', [{ services: [service], instance_id: id, limit: 1 }]);
  if (error && isCurrent)
    return <p class="gone bad" role="status">{`Cannot show the instance ${id}: ${error.message}`}</p>;
  // While another id is looked up, the value is that of the one before.
  if (!history || !isCurrent) return null;
  const [last] = history.changes;
  const isExpired = last?.type === 'expired';
  // It registered again, and the list of instances shows it in a moment.
  if (last && !isExpired && last.type !== 'deregistered') return null;
  const check = isExpired && worstCheck(last.record);
  return (
    <p class="gone links">
      <Icon name={last ? (isExpired ? 'expired' : 'deregistered') : 'unknown'} isNamed={false} />
      {/* Without the time: screen readers would read all of it again each second. */}
      <span role="status">
        <b>
          <InstanceId id={id} />
        </b>{' '}
        is not registered.
      </span>{' '}
      {last ? (
        <>
          It was {isExpired ? 'removed' : 'deregistered'} <Since time={last.at} suffix=" ago" />
          {check ? (
            <>
              , because the <CheckText check={check} isPast />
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
