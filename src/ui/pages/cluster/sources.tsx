import type { ComponentChildren } from 'preact';
import { formatDuration } from '../../../shared/base/text/formats.ts';
import type { SourceRecord } from '../../../shared/replicated/sources/sources.ts';
import { byDistance, sourceNow, useSources } from '../../parts/sources.ts';
import { count } from '../../parts/words.ts';

const regionWords = { title: 'Peer regions', name: 'Region', detail: 'Distance', holder: 'Follower', age: 'Lag' };
const sourceWords = { title: 'Sources', name: 'Source', detail: 'Kind', holder: 'Holder', age: 'In sync' };

/** Lists the peer regions and the other sources. An empty list is not shown. */
export function SourceLists({ datacenter }: { readonly datacenter: string | undefined }) {
  const sources = useSources();
  return (
    <>
      <SourceTable words={regionWords} sources={sources.filter(({ remote }) => remote).sort(byDistance)}>
        {datacenter && <span class="soft">This cluster is the region {datacenter}.</span>}
      </SourceTable>
      <SourceTable words={sourceWords} sources={sources.filter(({ remote }) => !remote)} />
    </>
  );
}

interface SourceTableProps {
  readonly words: typeof sourceWords;
  readonly sources: readonly SourceRecord[];
  readonly children?: ComponentChildren;
}

function SourceTable({ words, sources, children }: SourceTableProps) {
  if (sources.length === 0) return null;
  const rows = sources.map((source) => ({ ...source, ...sourceNow(source) }));
  return (
    <section class="sources">
      <div class="heading">
        <h2>{words.title}</h2>
        {children}
      </div>
      <table aria-label={words.title}>
        <thead>
          <tr>
            <th>{words.name}</th>
            <th class="wide">{words.detail}</th>
            <th>State</th>
            <th>{words.holder}</th>
            <th class="number">Instances</th>
            <th class="number">{words.age}</th>
          </tr>
        </thead>
        <tbody>
          {rows.map(({ name, kind, remote, distance, state, colour, holder, instances, omitted, synced_at, age }) => (
            <tr key={name}>
              <td class="text">
                <b>{name}</b>
              </td>
              <td class="wide">{remote ? distance : kind}</td>
              <td class={colour}>{state}</td>
              <td class="text">{holder === undefined ? <span class="warn">none</span> : <bdi>{holder}</bdi>}</td>
              <td class={omitted ? 'number warn' : 'number'}>
                {count(instances)}
                {omitted && ` of ${count(instances + omitted.count)}`}
              </td>
              <td class="number">{synced_at === null ? 'never' : `${formatDuration(age)}${remote ? '' : ' ago'}`}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
