import { Fragment } from 'preact';
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { needsHeartbeats } from '../../../model/checks/checks.ts';
import { fieldsOf } from '../../../model/differences.ts';
import { defaultWeight } from '../../../model/maintenance.ts';
import type { InstanceRecord, Ttl } from '../../../model/records.ts';
import type { ServiceSummary } from '../../../model/service.ts';
import { nowMs } from '../../live/clock.ts';
import { hasLeader, isLost, knownAtMs, shownAtMs } from '../../live/freshness.ts';
import { CheckText, fieldsOfChecks, worstCheck } from '../../parts/checks.tsx';
import { CopyButton } from '../../parts/copy.tsx';
import { FieldName } from '../../parts/field-name.tsx';
import { Icon } from '../../parts/icon.tsx';
import { InstanceId, isLongId } from '../../parts/instance-id.tsx';
import { addressOf } from '../../parts/lists/change-row.tsx';
import { useHeldOrder } from '../../parts/lists/held-order.ts';
import { useNaturalOrder } from '../../parts/lists/natural-order.ts';
import { clockOffsetMs, count, duration, exactDuration, exactTime, inSeconds, Since } from '../../parts/time.tsx';
import { linkTo, replaceRoute } from '../../route.ts';
import { endsWithLease, usedSeconds, withoutProbes } from './lease.ts';

const shownFirst = 12;
const shownMore = 200;

/** Digits that fit side by side above the scale of the leases. */
const scaleDigits = 16;

/** Those that may need attention come first, also one that somebody drained and forgot. */
function rankOf({ status, draining }: InstanceRecord): number {
  return { unhealthy: 0, unknown: 1, up: draining ? 2 : 3 }[status];
}

interface InstancesProps {
  readonly service: string;
  readonly instances: readonly InstanceRecord[];
  /** How many of them have each version. The fewest come first: those that a deployment began with, or that it left behind. */
  readonly versionCounts: ServiceSummary['version_counts'];
  /** When the next of them is removed, as the registry says; `null` if no lease is running out. */
  readonly nextRemovalAt: string | null;
  /** Ids of those that fail again and again, although they are up now. */
  readonly failing: readonly string[];
  /** Id of the instance whose details are open. */
  readonly open: string | undefined;
}

export function Instances({ service, instances, versionCounts, nextRemovalAt, failing, open }: InstancesProps) {
  const [limit, setLimit] = useState(shownFirst);
  const table = useRef<HTMLTableElement>(null);
  // The button that showed more rows may be gone, and the first of them is what its user wants to read.
  useLayoutEffect(() => {
    if (limit > shownFirst) table.current?.querySelectorAll<HTMLElement>('[aria-expanded]')[limit - shownMore]?.focus();
  }, [limit]);
  // A link can open one that is far below.
  useLayoutEffect(() => table.current?.querySelector('.details')?.scrollIntoView({ block: 'nearest' }), [open]);
  const orderOf = (instance: InstanceRecord) => rankOf(instance) - (failing.includes(instance.id) ? 0.5 : 0);
  const countOf = ({ version }: InstanceRecord) => versionCounts[version] ?? 0;
  const byId = useNaturalOrder(instances, ({ id }) => id);
  const sorted = byId.toSorted((one, other) => orderOf(one) - orderOf(other) || countOf(one) - countOf(other));
  const [rows, events, removed] = useHeldOrder(sorted, ({ id }) => id);
  const shown = rows.filter(({ id }, i) => i < limit || id === open);
  const hidden = rows.length - shown.length;
  const [{ ttl } = {}] = instances;
  const draining = instances.filter((each) => each.draining).length;
  // The version that fails matters more than the addresses if there is no room for both.
  const hasVersions = Object.keys(versionCounts).length > 1;
  const hasRegions = instances.some(({ metadata }) => metadata.region !== undefined);
  const hasEnvironments = new Set(instances.map(({ metadata }) => metadata.environment)).size > 1;
  const hasWeights = instances.some(({ weight }) => weight !== undefined);
  const common = ttl && instances.every((each) => endsWithLease(each) && isEqual(each.ttl, ttl)) ? ttl : null;
  const leases = instances.filter(endsWithLease).length;
  const leaseTitle = leases === instances.length ? 'Lease' : leases > 0 ? 'Lease or checks' : 'Checks';
  const columns = 7 + Number(hasEnvironments) + Number(hasWeights);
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
            unhealthy after {exactDuration(common.unhealthy_after)}, removed after {exactDuration(common.remove_after)}
          </span>
        )}
      </div>
      <table
        ref={table}
        class={[
          shown.some(({ id }) => isLongId(id)) && 'long-ids',
          hasVersions && 'versions',
          hasEnvironments && 'environments',
          !hasRegions && 'no-regions',
        ]
          .filter(Boolean)
          .join(' ')}
      >
        <thead>
          <tr>
            <th>Instance</th>
            <th class="address">Address</th>
            {hasEnvironments && <th>Environment</th>}
            <th class="wide region">Region</th>
            <th class="version">Version</th>
            {hasWeights && <th class="number wide">Weight</th>}
            <th class="number wide registered">Registered</th>
            <th class="wide remaining">{common ? <Scale ttl={common} /> : leaseTitle}</th>
            <th class="number">{instances.every(needsHeartbeats) ? 'Heartbeat' : 'Health'}</th>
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
                hasEnvironment={hasEnvironments}
                hasWeight={hasWeights}
                isOpen={instance.id === open}
                isRemoved={removed.has(instance)}
              />
              <Reasons instance={instance} columns={columns} />
              {instance.id === open && <Details instance={instance} columns={columns} />}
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

function isEqual(one: Ttl, other: Ttl): boolean {
  return one.unhealthy_after === other.unhealthy_after && one.remove_after === other.remove_after;
}

interface RowProps extends LeaseProps {
  readonly service: string;
  readonly instance: InstanceRecord;
  readonly isFailing: boolean;
  readonly hasEnvironment: boolean;
  readonly hasWeight: boolean;
  readonly isOpen: boolean;
  /** Not registered any more, but the pointer is on the list. */
  readonly isRemoved: boolean;
}

function Row({ service, instance, nextRemovalAt, isFailing, hasEnvironment, hasWeight, isOpen, isRemoved }: RowProps) {
  const { id, status, draining, version, interfaces, metadata, registered_at } = instance;
  const address = addressOf(interfaces) ?? Object.values(interfaces)[0];
  const toggle = () => replaceRoute(linkTo('services', service, { instance: isOpen ? undefined : id }));
  const lease = { instance: withoutProbes(instance), nextRemovalAt };
  // Only the registry knows how long leases stood still, and it says so only for the worst problems.
  const isRunningOut = endsWithLease(instance) && lease.instance.status === 'unhealthy' && nextRemovalAt !== null;
  const removal = isRunningOut && hasLeader.value && <Removal {...lease} />;
  return (
    <tr class={isRemoved ? 'removed' : ''}>
      <td>
        {!(draining && status === 'up') && <Icon name={status} />}
        {draining && <Icon name="draining" />}
        {/* Screen readers would read a space in the shortened id. */}
        <button type="button" aria-label={isRemoved ? `${id}, removed` : id} aria-expanded={isOpen} onClick={toggle}>
          <b>
            <InstanceId id={id} isInColumn />
          </b>
        </button>
      </td>
      <td class="mono address" title={address}>
        {address}
      </td>
      {hasEnvironment && <td>{metadata.environment}</td>}
      <td class="wide region">{metadata.region}</td>
      <td class="version">
        <InstanceId id={version} isInColumn />
      </td>
      {hasWeight && <td class="number wide">{count(instance.weight ?? defaultWeight)}</td>}
      <td class="number wide soft registered">
        <Since time={registered_at} suffix=" ago" />
      </td>
      <td class="wide remaining">
        {removal || (endsWithLease(instance) ? <Lease {...lease} /> : <CheckTypes instance={instance} />)}
      </td>
      <td class="number">
        {isFailing && status === 'up' ? (
          <span class="warn">keeps failing</span>
        ) : needsHeartbeats(instance) ? (
          <Heartbeat instance={lease.instance} />
        ) : (
          <Health instance={instance} />
        )}
        {removal && <div class="without-lease">{removal}</div>}
      </td>
    </tr>
  );
}

function CheckTypes({ instance: { checks } }: Pick<RowProps, 'instance'>) {
  return <span class="soft">{[...new Set(checks?.map(({ type }) => type))].join(', ') || 'none'}</span>;
}

/** Of an instance that needs no heartbeats. */
function Health({ instance }: Pick<RowProps, 'instance'>) {
  const status = worstCheck(instance)?.status ?? 'permanent';
  return <span class={status === 'critical' || status === 'warning' ? 'warn' : ''}>{status}</span>;
}

interface WideRowProps {
  readonly instance: InstanceRecord;
  readonly columns: number;
}

/** Why checks do not pass. No column has room for their outputs. */
function Reasons({ instance: { checks = [] }, columns }: WideRowProps) {
  // A new check has no result for a moment. The rows below must not jump because of that.
  const shown = checks.filter(({ status, output }) => (status === 'unknown' ? output : status !== 'passing'));
  if (shown.length === 0) return null;
  return (
    <tr class="reasons">
      <td colSpan={columns}>
        {shown.map((check) => (
          <p key={check.id}>
            <CheckText check={check} />{' '}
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
  /** When the next instance of the service is removed, as the registry says. */
  readonly nextRemovalAt: string | null;
}

/** Without a connection or a leader, the lease stands still. */
function used({ instance, nextRemovalAt }: LeaseProps): number {
  const atMs = hasLeader.value ? nowMs.value : knownAtMs.value;
  return usedSeconds(instance, atMs + clockOffsetMs.value, nextRemovalAt);
}

function Heartbeat({ instance: { status, last_heartbeat } }: Pick<LeaseProps, 'instance'>) {
  // Without a connection, the headline says how old the page is.
  const atMs = isLost.value ? shownAtMs.value : nowMs.value;
  const age = Math.max(0, (atMs + clockOffsetMs.value - Date.parse(last_heartbeat)) / 1_000);
  return (
    <time class={status === 'unhealthy' ? 'warn' : ''} dateTime={last_heartbeat} title={exactTime(last_heartbeat)}>
      {`${duration(age)} ago`}
    </time>
  );
}

function Removal(props: LeaseProps) {
  return <span class="warn">removed {inSeconds(props.instance.ttl.remove_after - used(props))}</span>;
}

/** The time since the last heartbeat, from 0 to the removal of the instance. */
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
  const [value = '', valueUnit] = exactDuration(unhealthy_after).split(' ');
  const end = exactDuration(remove_after);
  const middle = end.endsWith(` ${valueUnit}`) ? value : `${value} ${valueUnit}`;
  const share = unhealthy_after / remove_after;
  // Between the labels at both ends: letters are narrower than digits. The marks show the place also without this label.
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

/** Everything else that the record of an instance says. */
function Details({ instance, columns }: WideRowProps) {
  const { id, version, interfaces, metadata, ttl, lease_id, registered_at, revision, draining, weight } = instance;
  const facts = [
    ['version', version],
    ...fieldsOf('interfaces', interfaces),
    ...fieldsOf('metadata', metadata),
    ...fieldsOfChecks(instance),
    ...(instance.permanent ? [['permanent', 'true'] as const] : []),
    ...fieldsOf('ttl', ttl),
    ['lease_id', String(lease_id)],
    ['registered_at', registered_at],
    ['revision', String(revision)],
    ...(draining ? [['draining', 'true'] as const] : []),
    ...(weight === undefined ? [] : [['weight', String(weight)] as const]),
  ] as const;
  return (
    <tr class="details">
      <td colSpan={columns}>
        <dl class="mono">
          <dt>id</dt>
          <dd>
            {id} <CopyButton text={id} what="the ID" />
          </dd>
          {facts.map(([field, value]) => (
            <Fragment key={field}>
              <dt>
                <FieldName name={field} />
              </dt>
              <dd>
                {value} {field.startsWith('interfaces.') && <CopyButton text={value} what={field} />}
              </dd>
            </Fragment>
          ))}
        </dl>
      </td>
    </tr>
  );
}
