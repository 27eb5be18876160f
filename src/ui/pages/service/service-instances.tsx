import { Fragment } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { formatDuration, formatList } from '../../../shared/base/text/formats.ts';
import { hasOwnHeartbeats, isNotChecked, listOwnChecks, notChecked } from '../../../shared/model/checks/not-checked.ts';
import { isPresumed, presumedText } from '../../../shared/model/presumptions.ts';
import type { ServiceSummary } from '../../../shared/model/service.ts';
import type { Verdict } from '../../../shared/model/verdict.ts';
import { defaultWeight } from '../../../shared/replicated/maintenance.ts';
import { instanceLabel, statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord, Ttl } from '../../../shared/replicated/records.ts';
import { nowMs } from '../../live/clock.ts';
import { hasLeader, isLost, knownAtMs, shownAtMs } from '../../live/freshness.ts';
import { CheckText, worstCheck } from '../../parts/checks.tsx';
import { Icon } from '../../parts/icon.tsx';
import { InstanceId, isLongId } from '../../parts/instance-id.tsx';
import { addressOf } from '../../parts/lists/change-row.tsx';
import { presumptionTexts } from '../../parts/lists/change-words.ts';
import { useHeldOrder } from '../../parts/lists/held-order.ts';
import { useNaturalOrder } from '../../parts/lists/natural-order.ts';
import { onDemand } from '../../parts/on-demand.tsx';
import { type ShownVerdict, shownCalls } from '../../parts/shown-verdict.ts';
import { clockOffsetMs, exactTime, inSeconds, Since } from '../../parts/time.tsx';
import { capitalised, count } from '../../parts/words.ts';
import { linkTo, replaceRoute } from '../../route.ts';
import type { Action } from './actions/actions.ts';
import { endsWithLease, usedSeconds, withoutProbes } from './lease.ts';
import { useStacking } from './stacking.ts';
import './actions/actions.css';

const ActionButtons = onDemand(
  async () => (await import('./actions/action-buttons.tsx')).ActionButtons,
  <p class="instance-actions" />,
);

const Details = onDemand(async () => (await import('./instance-details.tsx')).Details);

const shownFirst = 12;
const shownMore = 200;

/** About this many digits fit side by side on the scale above the lease bars. */
const scaleDigits = 16;

const presumptionTitle = 'The registry has not observed this instance since its own restart.';

/**
 * Sorts the instances that may need attention first. That includes a drained instance, which somebody may have
 * forgotten. The service's leader comes next, so that a long list does not hide it.
 */
function rankOf({ status, draining, leader }: InstanceRecord): number {
  return { unhealthy: 0, unknown: 1, up: draining ? 2 : leader ? 3 : 4 }[status];
}

interface InstancesProps {
  readonly service: string;
  readonly instances: readonly InstanceRecord[];
  /**
   * The number of instances of each version. Instances of rare versions are listed first, because they are the first of
   * a deployment, or were left behind by one.
   */
  readonly versionCounts: ServiceSummary['version_counts'];
  /** The time that the registry reports for the next removal of an instance, or `null` if no lease is running out. */
  readonly nextRemovalAt: string | null;
  /** The ids of the instances that fail repeatedly, even if they are up now. */
  readonly failing: readonly string[];
  readonly verdict: Verdict | undefined;
  /** The id of the instance whose details are expanded. */
  readonly open: string | undefined;
  readonly onAction: (action: Action) => void;
}

export function Instances(props: InstancesProps) {
  const { service, instances, versionCounts, nextRemovalAt, failing, verdict, open, onAction } = props;
  const [limit, setLimit] = useState(shownFirst);
  const table = useRef<HTMLTableElement>(null);
  useStacking(table);
  // After "Show more", focus the first new row. The button may be gone, and the user wants to read that row next.
  useLayoutEffect(() => {
    if (limit > shownFirst) table.current?.querySelectorAll<HTMLElement>('[aria-expanded]')[limit - shownMore]?.focus();
  }, [limit]);
  const orderOf = (instance: InstanceRecord) =>
    shownCalls(instance, verdict) ? 0 : rankOf(instance) - (failing.includes(instance.id) ? 0.5 : 0);
  const countOf = ({ version }: InstanceRecord) => versionCounts[version] ?? 0;
  // Instances at one address can have the same label, and each of them needs its row.
  const byId = useNaturalOrder(instances, (instance) => `${instanceLabel(instance)} ${instance.id}`);
  const sorted = byId.toSorted((one, other) => orderOf(one) - orderOf(other) || countOf(one) - countOf(other));
  const [rows, events, removed] = useHeldOrder(sorted, ({ id }) => id);
  const shown = rows.filter(({ id }, i) => i < limit || id === open);
  const hidden = rows.length - shown.length;
  const [{ ttl } = {}] = instances;
  const draining = instances.filter((each) => each.draining).length;
  // With several versions, even a narrow table keeps the version column, to show which version fails.
  const hasVersions = Object.keys(versionCounts).length > 1;
  const hasRegions = instances.some(({ metadata }) => metadata.region !== undefined);
  const hasEnvironments = new Set(instances.map(({ metadata }) => metadata.environment)).size > 1;
  const hasWeights = instances.some(({ weight }) => weight !== undefined);
  const hasRoles = instances.some(({ candidate }) => candidate);
  const common = ttl && instances.every((each) => endsWithLease(each) && isEqual(each.ttl, ttl)) ? ttl : null;
  const hasNodes = instances.some(nodeNameOf);
  const columns = 7 + Number(hasNodes) + Number(hasEnvironments) + Number(hasWeights) + Number(hasRoles);
  return (
    <section class="service-instances">
      <div class="heading">
        <h2>Instances</h2>
        {draining > 0 && (
          <span class="draining">
            <Icon name="draining" isNamed={false} />
            {count(draining)} draining
          </span>
        )}
        {common && (
          <span class="soft">
            unhealthy after {formatDuration(common.unhealthy_after, 'exact')}, removed after{' '}
            {formatDuration(common.remove_after, 'exact')}
          </span>
        )}
      </div>
      <table
        ref={table}
        class={[
          shown.map(instanceLabel).some(isLongId) && 'long-ids',
          hasVersions && 'versions',
          hasEnvironments && 'environments',
          !Object.keys(versionCounts).some(statedVersion) && 'no-versions',
          !hasRegions && 'no-regions',
        ]
          .filter(Boolean)
          .join(' ')}
      >
        <thead>
          <tr>
            <th>Instance</th>
            <th class="address">Address</th>
            {hasNodes && <th>Node</th>}
            {hasRoles && <th>Role</th>}
            {hasEnvironments && <th>Environment</th>}
            <th class="wide region">Region</th>
            <th class="version">Version</th>
            {hasWeights && <th class="number">Weight</th>}
            <th class="number wide registered">Registered</th>
            <th class="wide remaining">{common ? <Scale ttl={common} /> : titleOfUpkeep(instances)}</th>
            <th class="number">{instances.every(hasOwnHeartbeats) ? 'Heartbeat' : 'Health'}</th>
          </tr>
        </thead>
        <tbody {...events}>
          {shown.map((instance) => (
            <Fragment key={instance.id}>
              <Row
                service={service}
                instance={instance}
                nextRemovalAt={nextRemovalAt}
                isFailing={failing.includes(instance.id)}
                calls={shownCalls(instance, verdict)}
                hasEnvironment={hasEnvironments}
                hasWeight={hasWeights}
                hasRole={hasRoles}
                hasNode={hasNodes}
                isOpen={instance.id === open}
                isRemoved={removed.has(instance)}
              />
              <Reasons instance={instance} columns={columns} />
              {instance.id === open && (
                <Details instance={instance} columns={columns}>
                  {!removed.has(instance) && <ActionButtons instance={instance} onAction={onAction} />}
                </Details>
              )}
            </Fragment>
          ))}
        </tbody>
      </table>
      {hidden > 0 && (
        <button type="button" class="action more" onClick={() => setLimit(limit + shownMore)}>
          Show {count(Math.min(hidden, shownMore))} more
        </button>
      )}
    </section>
  );
}

/** Returns the title of the column that shows what keeps each instance registered, such as `Lease or checks`. */
function titleOfUpkeep(instances: readonly InstanceRecord[]): string {
  const used = new Set<string>(
    instances.map((each) => (each.source ? 'source' : endsWithLease(each) ? 'lease' : 'checks')),
  );
  return capitalised(
    formatList(
      ['lease', 'checks', 'source'].filter((each) => used.has(each)),
      { word: 'or' },
    ) || 'lease',
  );
}

function isEqual(one: Ttl, other: Ttl): boolean {
  return one.unhealthy_after === other.unhealthy_after && one.remove_after === other.remove_after;
}

interface RowProps extends LeaseProps {
  readonly service: string;
  readonly isFailing: boolean;
  /** The field is set if the instance has an alarm from callers. */
  readonly calls: ShownVerdict | undefined;
  readonly hasEnvironment: boolean;
  readonly hasWeight: boolean;
  readonly hasRole: boolean;
  readonly hasNode: boolean;
  readonly isOpen: boolean;
  /** The instance is no longer registered, but its row stays while the pointer is on the list. */
  readonly isRemoved: boolean;
}

function Row(props: RowProps) {
  const { service, instance, nextRemovalAt, calls, hasEnvironment, hasWeight, hasRole, isOpen, isRemoved } = props;
  const { id, status, draining, version, interfaces, metadata, registered_at } = instance;
  const address = addressOf(interfaces) ?? Object.values(interfaces)[0];
  const node = nodeNameOf(instance);
  const label = instanceLabel(instance);
  const toggle = () => replaceRoute(linkTo('services', service, { instance: isOpen ? undefined : id }));
  const lease = { instance: withoutProbes(instance), nextRemovalAt };
  // A countdown needs the removal time from the registry, which alone knows how long leases were paused. The registry
  // reports that time only for the worst problems.
  const isRunningOut = endsWithLease(instance) && lease.instance.status === 'unhealthy' && nextRemovalAt !== null;
  const removal = isRunningOut && hasLeader.value && <Removal {...lease} />;
  return (
    <tr class={isRemoved ? 'removed' : ''}>
      <td class="instance">
        {!(draining && status === 'up') && <Icon name={calls?.icon ?? status} label={calls?.text} />}
        {draining && <Icon name="draining" />}
        <button
          type="button"
          aria-label={isRemoved ? `${label}, removed` : label}
          aria-expanded={isOpen}
          onClick={toggle}
        >
          <b>{label}</b>
        </button>
      </td>
      <td class="mono address">{address}</td>
      {props.hasNode && <td class="links">{node && <a href={linkTo('nodes', node)}>{node}</a>}</td>}
      {hasRole && <td>{!isRemoved && <Role instance={instance} />}</td>}
      {hasEnvironment && <td>{metadata.environment}</td>}
      <td class="wide region">{metadata.region}</td>
      <td class="version">
        <InstanceId id={statedVersion(version) ?? ''} isInColumn />
      </td>
      {hasWeight && <td class="number weight">{count(instance.weight ?? defaultWeight)}</td>}
      <td class="number wide soft registered">
        <Since time={registered_at} suffix=" ago" />
      </td>
      <td class="wide remaining">
        {removal || (endsWithLease(instance) ? !calls && <Lease {...lease} /> : <Upkeep instance={instance} />)}
      </td>
      <td class="number health">
        <Condition {...props} />
        {removal && <div class="without-lease">{removal}</div>}
      </td>
    </tr>
  );
}

/** Shows the most important fact about the health of an instance. */
function Condition({ instance, calls, isFailing }: RowProps) {
  const { status, presumed } = instance;
  if (calls) return <span class={calls.colour}>{calls.text}</span>;
  if (isFailing && status === 'up') return <span class="warn">keeps failing</span>;
  if (presumed) {
    return (
      <span
        class={presumed === 'up' ? 'soft' : 'warn'}
        title={isPresumed(instance) ? `This instance ${presumedText(1)}.` : presumptionTitle}
      >
        {presumed === 'up' ? 'unknown, keeps its traffic' : presumptionTexts[presumed]}
      </span>
    );
  }
  return hasOwnHeartbeats(instance) ? <Heartbeat instance={withoutProbes(instance)} /> : <Health instance={instance} />;
}

/** Marks the service's leader, and the other candidates, in the list of instances. */
function Role({ instance: { leader, candidate } }: { readonly instance: InstanceRecord }) {
  if (leader) return <b class="live">leader</b>;
  return candidate ? <span class="soft">candidate</span> : null;
}

/** Shows the source or the types of the checks of an instance that has no lease to draw. */
function Upkeep({ instance }: Pick<RowProps, 'instance'>) {
  const { source } = instance;
  if (source !== undefined) return <a href={linkTo('cluster')}>source {source}</a>;
  return <span class="soft">{[...new Set(listOwnChecks(instance).map(({ type }) => type))].join(', ') || 'none'}</span>;
}

/**
 * Shows the health of an instance without heartbeats of its own: the status that its source gave it, or its worst check
 * result. A passing check of its node says nothing about the instance.
 */
function Health({ instance }: Pick<RowProps, 'instance'>) {
  if (instance.source) return <span class={instance.status === 'up' ? '' : 'warn'}>{instance.status}</span>;
  const status = worstCheck(instance)?.status ?? 'passing';
  if (status === 'passing' && isNotChecked(instance)) return <span class="soft">{notChecked}</span>;
  return <span class={status === 'critical' ? 'bad' : status === 'warning' ? 'warn' : ''}>{status}</span>;
}

interface WideRowProps {
  readonly instance: InstanceRecord;
  readonly columns: number;
}

/** Shows the outputs of the checks that do not pass in a row of their own, because no column has room for them. */
function Reasons({ instance, columns }: WideRowProps) {
  const { checks = [] } = instance;
  // A new check has no result for a moment. It gets no line then, so that the rows below do not jump.
  const shown = checks.filter(({ status, output }) => (status === 'unknown' ? output : status !== 'passing'));
  if (shown.length === 0) return null;
  return (
    <tr class="reasons">
      <td colSpan={columns}>
        {shown.map((check) => (
          <p key={check.id}>
            <CheckText check={check} of={instance} />{' '}
            <span class="soft">
              for <Since time={check.since} />
            </span>
          </p>
        ))}
      </td>
    </tr>
  );
}

interface LeaseProps {
  readonly instance: InstanceRecord;
  /** The time that the registry reports for the next removal of an instance of this service. */
  readonly nextRemovalAt: string | null;
}

/**
 * Returns the used seconds of a lease. The value stops growing while the page has no connection or the cluster has no
 * leader.
 */
function used({ instance, nextRemovalAt }: LeaseProps): number {
  const atMs = hasLeader.value ? nowMs.value : knownAtMs.value;
  return usedSeconds(instance, atMs + clockOffsetMs.value, nextRemovalAt);
}

function Heartbeat({ instance: { status, last_heartbeat } }: Pick<LeaseProps, 'instance'>) {
  // The age stops growing while the connection is lost, because the headline then says how old the whole page is.
  const atMs = isLost.value ? shownAtMs.value : nowMs.value;
  const age = Math.max(0, (atMs + clockOffsetMs.value - Date.parse(last_heartbeat)) / 1_000);
  return (
    <time class={status === 'unhealthy' ? 'warn' : ''} dateTime={last_heartbeat} title={exactTime(last_heartbeat)}>
      {`${formatDuration(age)} ago`}
    </time>
  );
}

function Removal(props: LeaseProps) {
  return <span class="warn">removed {inSeconds(props.instance.ttl.remove_after - used(props))}</span>;
}

/** Draws the time since the last heartbeat as a bar, which is full when the instance is removed. */
function Lease({ instance, nextRemovalAt }: LeaseProps) {
  const { status, ttl } = instance;
  const share = Math.min(1, used({ instance, nextRemovalAt }) / ttl.remove_after);
  return (
    <span class={`lease ${status}`} aria-hidden="true">
      <i style={{ left: percent(ttl.unhealthy_after / ttl.remove_after) }} />
      <i style={{ left: '100%' }} />
      <b style={{ width: percent(share) }} />
    </span>
  );
}

function Scale({ ttl: { unhealthy_after, remove_after } }: { readonly ttl: Ttl }) {
  const [value = '', valueUnit] = formatDuration(unhealthy_after, 'exact').split(' ');
  const end = formatDuration(remove_after, 'exact');
  const middle = end.endsWith(` ${valueUnit}`) ? value : `${value} ${valueUnit}`;
  const share = unhealthy_after / remove_after;
  // Show the middle label only if it fits between the labels at both ends. The estimate treats letters as digits, which
  // are wider. The mark on each bar shows the position even without the label.
  const hasRoom = Math.min(share * scaleDigits - 2, (1 - share) * scaleDigits - end.length) >= middle.length / 2;
  return (
    <span class="scale">
      <span class="spoken">Lease</span>
      <i aria-hidden="true">0</i>
      {hasRoom && (
        <i class="middle" aria-hidden="true" style={{ left: percent(share) }}>
          {middle}
        </i>
      )}
      <i aria-hidden="true">{end}</i>
    </span>
  );
}

function percent(share: number): string {
  return `${(share * 100).toFixed(1)}%`;
}
