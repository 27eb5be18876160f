import { Fragment } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { agentService, type NodeRecord, nodeKey, nodeOfRecord } from '../../../model/nodes/nodes.ts';
import type { InstanceRecord } from '../../../model/records.ts';
import { useView } from '../../live/use-view.ts';
import { CheckText, worstCheck } from '../../parts/checks.tsx';
import { Icon } from '../../parts/icon.tsx';
import { compareNaturally } from '../../parts/lists/natural-order.ts';
import { count } from '../../parts/time.tsx';
import { linkTo } from '../../route.ts';

/** The section shows so many nodes, and as many unhealthy nodes before them. The search finds the others. */
const maxShown = 25;

const maxInstances = 200;

/** Lists the machines that run a host agent, and the instances of the selected one. An empty list is not shown. */
export function Nodes({ selected }: { readonly selected: string | undefined }) {
  const agents = { services: [agentService], limit: maxShown };
  const ofSelected = { metadata: { [nodeKey]: selected ?? '' } };
  const { value: all } = useView('list', [agents]);
  const isLong = (all?.total ?? 0) > maxShown;
  const { value: unhealthy } = useView('list', isLong ? [{ ...agents, status: 'unhealthy' }] : null);
  const { value: own } = useView('list', isLong && selected ? [{ ...agents, ...ofSelected }] : null);
  const hosted = useView('list', selected ? [{ ...ofSelected, limit: maxInstances }] : null);
  const records = new Map(
    [own, unhealthy, all].flatMap((page) => page?.instances ?? []).map((each) => [each.id, each]),
  );
  const rows = [...records.values()]
    .flatMap((record) => {
      const node = nodeOfRecord(record);
      return node ? { node, record } : [];
    })
    .sort(
      (one, other) => rankOf(one.record) - rankOf(other.record) || compareNaturally(one.node.name, other.node.name),
    );
  const isFound = rows.some(({ node }) => node.name === selected);
  const section = useRef<HTMLElement>(null);
  useLayoutEffect(() => {
    section.current?.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest' });
  }, [selected, isFound]);
  if (!all || rows.length === 0) return null;
  return (
    <section class="sources nodes" ref={section}>
      <div class="heading">
        <h2>Nodes</h2>
        {all.total > rows.length && (
          <span class="soft">
            {count(rows.length)} of {count(all.total)}. Use the search to find another node.
          </span>
        )}
      </div>
      <table aria-label="Nodes">
        <thead>
          <tr>
            <th>Node</th>
            <th class="wide">Address</th>
            <th>Status</th>
            <th class="wide">Version</th>
          </tr>
        </thead>
        <tbody>
          {rows.map(({ node, record }) => (
            <Fragment key={record.id}>
              <Row node={node} record={record} isSelected={node.name === selected} />
              {node.name === selected && hosted.isCurrent && (
                <Details node={node} hosted={hosted.value?.instances ?? []} />
              )}
            </Fragment>
          ))}
        </tbody>
      </table>
    </section>
  );
}

function rankOf({ status, draining }: InstanceRecord): number {
  return status === 'unhealthy' ? 0 : draining ? 1 : 2;
}

interface RowProps {
  readonly node: NodeRecord;
  readonly record: InstanceRecord;
  readonly isSelected: boolean;
}

function Row({ node: { name, address, status, maintenance, version }, record, isSelected }: RowProps) {
  const check = worstCheck(record);
  return (
    <tr>
      <td class="text">
        <a
          href={linkTo('cluster', null, { node: isSelected ? undefined : name })}
          aria-current={isSelected || undefined}
        >
          <b>{name}</b>
        </a>
      </td>
      <td class="wide mono">{address}</td>
      <td class="text">
        <span class={status === 'unhealthy' ? 'bad' : ''}>{status}</span>
        {record.draining && <span class="warn">, {maintenance ? 'in maintenance' : 'draining'}</span>}
        {(check?.status === 'critical' || check?.status === 'warning') && (
          <>
            : <CheckText check={check} of={record} />
          </>
        )}
      </td>
      <td class="wide">{version}</td>
    </tr>
  );
}

function Details({ node, hosted }: { readonly node: NodeRecord; readonly hosted: readonly InstanceRecord[] }) {
  const instances = hosted.filter(({ name }) => name !== agentService);
  return (
    <tr>
      <td colSpan={4} class="text">
        <ul class="links" aria-label={`Instances on ${node.name}`}>
          {instances.map(({ name, id, status }) => (
            <li key={`${name}/${id}`}>
              <Icon name={status} /> <a href={linkTo('services', name, { instance: id })}>{name}</a>{' '}
              <span class="soft">{id}</span>
            </li>
          ))}
          {instances.length === 0 && <li class="soft">The agent has registered no service.</li>}
        </ul>
        {Object.entries(node.meta).map(([key, value]) => (
          <p key={key} class="soft mono">
            <bdi>{key}</bdi>=<bdi>{value}</bdi>
          </p>
        ))}
      </td>
    </tr>
  );
}
