import { Fragment } from 'preact';
import { useView } from '../../live/use-view.ts';
import { Icon } from '../../parts/icon.tsx';
import { InstanceId } from '../../parts/instance-id.tsx';
import { count } from '../../parts/time.tsx';
import { linkTo } from '../../route.ts';

const maxNames = 10;

/** The instances that have sent no heartbeat since a restart of all members or a long time without a leader. */
export function Unreported() {
  const { value: unreported } = useView('list', [{ status: 'unknown', limit: maxNames }]);
  const { instances = [], total = 0 } = unreported ?? {};
  const others = total - instances.length;
  return (
    <>
      <Icon name="unknown" isNamed={false} />
      <div>
        <p>
          <b>Waiting for heartbeats</b>
          {instances.length > 0 && ' from '}
          {instances.map(({ name, id }, i) => (
            <Fragment key={`${name} ${id}`}>
              {i > 0 && (i === instances.length - 1 && others === 0 ? ' and ' : ', ')}
              {!id.startsWith(name) && `${name} `}
              <a href={linkTo('services', name, { instance: id })}>
                <InstanceId id={id} />
              </a>
            </Fragment>
          ))}
          {others > 0 && (
            <>
              {' and '}
              {/* First those with the fewest that have reported. Services of which one has are no longer unknown. */}
              <a href={linkTo('services', null, { sort: 'up' })}>{count(others)} more</a>
            </>
          )}
        </p>
        <p class="soft">
          After a restart of all members or a minute without a leader, an instance is unknown until its next heartbeat.
          Clients can still discover it. It is removed if it sends none.
        </p>
      </div>
    </>
  );
}
