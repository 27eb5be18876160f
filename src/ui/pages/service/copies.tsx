import { useRef } from 'preact/hooks';
import { formatDuration } from '../../../shared/base/text/formats.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { allDatacenters } from '../../../shared/replicated/datacenters.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import type { SourceRecord } from '../../../shared/replicated/sources/sources.ts';
import { chosenFilter } from '../../live/environment.ts';
import { useView } from '../../live/use-view.ts';
import { Icon } from '../../parts/icon.tsx';
import { addressOf } from '../../parts/lists/change-row.tsx';
import { useWholeList } from '../../parts/lists/whole-list.ts';
import { sourceNow } from '../../parts/sources.ts';
import { count } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import './sections.css';

/** The list of a region first shows this many copies. */
const shownCopies = 10;

/** Lists the copies of a service from each peer region. They have no actions, because only their region can change them. */
export function CopiesIn({ name, regions }: { readonly name: string; readonly regions: readonly SourceRecord[] }) {
  const { value: instances } = useView('getInstances', [name, { ...chosenFilter.value, datacenter: allDatacenters }]);
  if (!instances?.some(({ datacenter }) => datacenter !== undefined)) return null;
  return (
    <section class="copies" aria-label="In other regions">
      <div class="heading">
        <h2>In other regions</h2>
        <a class="action" href={linkTo('cluster')}>
          Regions
        </a>
      </div>
      {regions.map((region) => {
        const copies = instances.filter(({ datacenter }) => datacenter === region.name);
        return copies.length > 0 && <Region key={region.name} region={region} copies={copies} />;
      })}
    </section>
  );
}

function Region({ region, copies }: { readonly region: SourceRecord; readonly copies: readonly InstanceRecord[] }) {
  const { name, synced_at } = region;
  const { state, colour, age } = sourceNow(region);
  const list = useRef<HTMLUListElement>(null);
  const [isWhole, showWhole] = useWholeList(list, shownCopies);
  const shown = isWhole ? copies : copies.slice(0, shownCopies);
  const serving = copies.filter(isServing).length;
  return (
    <>
      <h3>
        <b>{name}</b>{' '}
        <span class={colour || 'soft'}>
          {count(serving)} of {count(copies.length)} serving · {state !== 'current' && `${state}, `}
          {synced_at === null ? 'never in sync' : `the copy is ${formatDuration(age)} old`}
        </span>
      </h3>
      <ul ref={list}>
        {shown.map(({ id, status, draining, version, interfaces }) => (
          <li key={id}>
            <span class="copied-id">
              <Icon name={status} /> <span>{id}</span> {draining && <span class="soft">draining</span>}
            </span>
            <bdi class="mono soft">{addressOf(interfaces)}</bdi>
            <span>{statedVersion(version)}</span>
          </li>
        ))}
        {shown.length < copies.length && (
          <li>
            <button type="button" class="action" onClick={showWhole}>
              Show {count(copies.length - shown.length)} more
            </button>
          </li>
        )}
      </ul>
    </>
  );
}
