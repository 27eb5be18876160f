import { Fragment } from 'preact';
import { formatList, punctuateList } from '../../../shared/base/text/formats.ts';
import { isProbed, needsHeartbeats } from '../../../shared/replicated/checks/checks.ts';
import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import { instanceLabel } from '../../../shared/replicated/nodes/instance-names.ts';
import { chosenFilter } from '../../live/environment.ts';
import { useView } from '../../live/use-view.ts';
import { Icon } from '../../parts/icon.tsx';
import { InstanceId } from '../../parts/instance-id.tsx';
import { count } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';

const maxNames = 10;

/** Lists the instances whose status is unknown, because they wait for a heartbeat, a probe or their source. */
export function Unreported({ total }: { readonly total: number }) {
  const { value: unreported } = useView('list', [{ ...chosenFilter.value, status: 'unknown', limit: maxNames }]);
  const instances = unreported?.instances ?? [];
  const others = instances.length > 0 ? total - instances.length : 0;
  const hasProbes = instances.some(({ checks }) => checks?.some(isProbed));
  const hasSources = instances.some(({ source }) => source !== undefined);
  const hasHeartbeats = !(hasProbes || hasSources) || instances.some(needsHeartbeats);
  const awaited = [hasHeartbeats && 'heartbeats', hasProbes && 'check results', hasSources && 'a sync'];
  const links = instances.map(({ name, id, metadata }) => (
    <Fragment key={`${name} ${id}`}>
      {!id.startsWith(name) && `${name} `}
      <a href={linkTo('services', name, { instance: id })}>
        <InstanceId id={instanceLabel({ name, id, metadata })} />
      </a>
    </Fragment>
  ));
  // The link sorts by instances that are up: a service with one such instance is no longer unknown.
  const more = <a href={linkTo('services', null, { sort: 'up' })}>{count(others)} more</a>;
  return (
    <>
      <Icon name="unknown" isNamed={false} />
      <div>
        <p>
          <b>
            Waiting for{' '}
            {formatList(
              awaited.filter((each) => each !== false),
              { word: 'or' },
            )}
          </b>
          {instances.length > 0 && ' from '}
          {punctuateList(others > 0 ? [...links, more] : links)}
        </p>
        <p class="soft">
          {hasHeartbeats &&
            'After a restart of all members or a minute without a cluster leader, an instance is unknown until its next heartbeat. Unless it is permanent, it is removed if it sends none. '}
          {hasProbes &&
            'A check has no result until its next probe, or while no member can probe it. That removes no instance. '}
          {hasSources && (
            <>
              An instance of a <a href={linkTo('cluster')}>source</a> is unknown until the sync of that source reports
              its status.{' '}
            </>
          )}
          {instances.some(isTakenAsUp)
            ? 'The instances that were up before keep their traffic meanwhile.'
            : 'Clients can still discover unknown instances.'}
        </p>
      </div>
    </>
  );
}
