import { useState } from 'preact/hooks';
import { commonDifferences, type Difference, differences } from '../../../shared/model/differences.ts';
import { drainedNodeOf } from '../../../shared/model/drains/drained-node.ts';
import type { PastChange } from '../../../shared/model/history.ts';
import { isCrash } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { instanceLabel, statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { isNodeInstance, nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { inEnvironment, into } from '../../live/environment.ts';
import { linkTo } from '../../route.ts';
import { CheckText, worstCheck } from '../checks.tsx';
import { Icon, type IconName } from '../icon.tsx';
import { InstanceId } from '../instance-id.tsx';
import { clockTime, exactTime } from '../time.tsx';
import { count, counted, withService } from '../words.ts';
import { phraseOf, presumptionTexts, withoutImpliedDrain } from './change-words.ts';
import { compareNaturally } from './natural-order.ts';
import './change-row.css';

/** If a group of equal changes, such as a deployment, took at least this long, its row also shows when it began. */
const longMs = 5_000;

export interface ChangeRowProps {
  readonly change: PastChange;
  /** If the page is about this service, the row does not repeat the service's name. */
  readonly service?: string | undefined;
  /** A new row is highlighted for a moment. */
  readonly isNew?: boolean;
  /** This is true if the page shows the details of this change. */
  readonly isSelected?: boolean;
  /** The filters of the timeline that the link to the revision keeps. */
  readonly query?: Readonly<Record<string, string>> | undefined;
  /** The component calls this when the pointer or the focus reaches this row. */
  readonly onPoint?: ((change: PastChange) => void) | undefined;
}

/** Renders one change, or a group of equal changes of a service, as a row of a list. */
export function ChangeRow({ change, service, isNew = false, isSelected = false, query, onPoint }: ChangeRowProps) {
  const { at, first_at, revision } = change;
  // Remember the first value of `isNew`. Otherwise the arrival of the next change would cut the highlight short.
  const [wasNew] = useState(isNew);
  return (
    <li
      class={`change ${wasNew ? 'new' : ''} ${isSelected ? 'selected' : ''} ${isExplained(change) ? 'explained' : ''}`}
      // Only real movement of the pointer counts, and not a row that slides under a resting pointer.
      onPointerMove={() => onPoint?.(change)}
      onFocusIn={() => onPoint?.(change)}
    >
      <a
        class="when soft"
        href={linkTo('timeline', revision, query)}
        aria-current={isSelected || undefined}
        title={`Revision ${revision}, ${exactTime(at)}`}
      >
        <time dateTime={at}>{clockTime(at)}</time>
        <span class="spoken">, revision {revision}</span>
      </a>
      <Icon name={iconOf(change)} isNamed={false} />
      <span class="what" onPointerEnter={addTitleIfCut}>
        <Subject change={change} service={service} /> <What change={change} />
        {change.count > change.instances && <span class="soft">, {count(change.count)} times</span>}
        {Date.parse(at) - Date.parse(first_at) >= longMs && <span class="soft">, since {clockTime(first_at)}</span>}
        <Reason change={change} />
        {change.actor && change.record.changed?.includes('draining') && <bdi> by {change.actor}</bdi>}
      </span>
    </li>
  );
}

/** Names the changed instance or, for a group, the service and the number of its changed instances. */
function Subject({ change, service }: Pick<ChangeRowProps, 'change' | 'service'>) {
  const { record } = change;
  const { name } = record;
  const label = instanceLabel(record);
  const instances = change.instances > 1 && instancesOf(change);
  const node = drainedNodeOf(record) ?? (!instances && isNodeInstance(record) && nodeNameOf(record));
  // The group of a node's drain also counts the instance that stands for the node, so the row gives no number.
  if (node)
    return (
      <a href={linkTo('nodes', node)}>
        <b>Node {node}</b>
      </a>
    );
  if (name === service) return <b>{instances || <InstanceId id={label} />}</b>;
  const title = instances ? name : withService(name, label);
  return (
    <>
      {/* The label has the whole id, because screen readers would read a space in the shortened id. */}
      <a class={instances ? 'several' : ''} href={linkTo('services', name, into(record.metadata))} aria-label={title}>
        <b>
          <InstanceId id={title} />
        </b>
      </a>
      {instances && ` ${instances}`}
    </>
  );
}

/**
 * Returns "5 instances", or "5 of 8 instances" if the service has other instances that did not change. The history has only
 * the sum of all environments, so a page about one of them omits it. The sum counts ids, of which a permanent
 * process can have several.
 */
function instancesOf({ type, record, instances, service_instances: all }: PastChange): string {
  const isPart = (type === 'updated' || type === 'status') && all !== null && all > instances;
  return isPart && !inEnvironment.value && !record.permanent
    ? `${count(instances)} of ${count(all)} instances`
    : counted(instances, 'instance');
}

function What({ change }: { readonly change: PastChange }) {
  const { record } = change;
  if (isOnlyLeader(change)) return <>{record.leader ? 'became the leader' : 'no longer leads'}</>;
  return (
    <>
      <Cause change={change} />
      {record.changed?.includes('leader') && '; no longer leads'}
    </>
  );
}

/** An election changes only the field `leader`, and so does a resignation. Other losses are part of their cause. */
function isOnlyLeader({ record: { changed } }: PastChange): boolean {
  return changed?.length === 1 && changed[0] === 'leader';
}

/** Describes a change without its effect on the service's leader. */
function Cause({ change }: { readonly change: PastChange }) {
  const { type, record } = change;
  const version = statedVersion(record.version) ? ` ${record.version}` : '';
  if (type === 'registered') {
    const address = change.count === 1 && !isNodeInstance(record) ? addressOf(record.interfaces) : null;
    return <>{`registered${version}${address ? ` at ${address}` : ''}`}</>;
  }
  if (isCrash(change)) return <>{`crashed${version && ` in version${version}`}`}</>;
  if (type === 'deregistered') return <>{`deregistered${version}`}</>;
  const check = worstCheck(record);
  // Each instance of a group has its own check output, so the row says that it shows the latest.
  const result = check && [
    change.instances > 1 && 'latest: ',
    <CheckText key="check" check={check} of={record} isPast />,
  ];
  if (type === 'expired' && record.source) return <>{`removed, the source ${record.source} was not renewed`}</>;
  if (type === 'expired') return <>removed, {result ?? `no heartbeat for ${record.ttl.remove_after} s`}</>;
  const visible = commonDifferences(change).filter(
    ({ field }) => field !== 'lease_id' && field !== 'leader' && !field.startsWith('checks'),
  );
  const hasResult = result && record.changed?.includes('checks');
  if (visible.length === 0) {
    return <>{record.changed?.includes('lease_id') ? 'registered again' : hasResult ? result : 'new addresses'}</>;
  }
  return (
    <>
      <Differences of={withoutImpliedDrain(visible)} changed={record.changed ?? []} />
      <Presumed change={change} />
      {hasResult && check.status !== 'passing' && <>; {result}</>}
    </>
  );
}

/** Tests whether a row has a reason or the output of a check. Such a row wraps, so that its text is not cut off. */
function isExplained({ type, reason, record }: PastChange): boolean {
  return reason !== undefined || type === 'expired' || showsCheck(record);
}

function showsCheck({ checks, changed }: PastChange['record']): boolean {
  return !!changed?.includes('checks') && !!checks?.some(({ status }) => status !== 'passing');
}

/** Shows why a change happened, unless `What` has already shown the missing heartbeats or the failing check. */
function Reason({ change: { type, reason, record } }: { readonly change: PastChange }) {
  const isOfCheck = type === 'status' ? record.status !== 'unknown' : record.changed?.length === 1;
  if (!reason || type === 'expired' || (isOfCheck && showsCheck(record))) return null;
  return (
    <>
      {' ('}
      <bdi>{reason}</bdi>)
    </>
  );
}

/** Says how the registry treats an instance that a restart has made `unknown`. */
function Presumed({ change: { record, instances } }: { readonly change: PastChange }) {
  const { presumed, changed } = record;
  if (!presumed || !changed?.includes('status')) return null;
  // The record is that of the latest instance of a group, and the other instances may have had no warning.
  return <>, {presumptionTexts[instances > 1 && presumed === 'warning' ? 'up' : presumed]}</>;
}

function Differences({ of, changed }: { readonly of: readonly Difference[]; readonly changed: readonly string[] }) {
  // A program for Consul cannot update its metadata. It registers again, which can change many fields at once.
  const isSentence = changed.includes('lease_id') && changed.includes('metadata');
  return of.map((difference, i) => (
    <span key={difference.field}>
      {/* Semicolons separate the fields, because values such as lists of tags contain commas. */}
      {i > 0 ? '; ' : isSentence && 'registered again: '}
      {phraseOf(difference) ?? (isSentence ? <Clause {...difference} /> : <Values {...difference} />)}
    </span>
  ));
}

/** The values of these fields explain themselves. Every other value follows the name of its field. */
const unnamedFields = ['version', 'status'];

function Values({ field, before, after }: Difference) {
  return (
    <>
      {!unnamedFields.includes(field) && `${nameOf(field)} `}
      <span class="soft">
        <bdi>{before || 'none'}</bdi> →
      </span>{' '}
      <bdi>{after || 'none'}</bdi>
    </>
  );
}

/** Describes a difference as a part of a sentence. */
function Clause({ field, before, after }: Difference) {
  if (!after) return <>{nameOf(field)} was removed</>;
  return (
    <>
      {nameOf(field)} {before ? ['changed from ', <bdi key="before">{before}</bdi>] : 'was set'} to <bdi>{after}</bdi>
    </>
  );
}

function nameOf(field: string): string {
  return field.slice(field.indexOf('.') + 1);
}

function iconOf(change: PastChange): IconName {
  const { type, record } = change;
  if (type === 'status' && record.status !== 'down') return record.status;
  if (isCrash(change)) return 'expired';
  if (isOnlyLeader(change)) return record.leader ? 'leader' : 'follower';
  if (type === 'updated' && record.changed?.includes('version')) return isRollback(change) ? 'rollback' : 'version';
  return type === 'status' ? 'updated' : type;
}

/**
 * Tests whether the version went down. It compares only major, minor and patch, because the rest is often a commit
 * hash, which has no order.
 */
function isRollback(change: PastChange): boolean {
  const { before, after } = differences(change).find(({ field }) => field === 'version') ?? {};
  return !!before && !!after && compareNaturally(after.replace(/[-+].*/, ''), before.replace(/[-+].*/, '')) < 0;
}

function addTitleIfCut({ currentTarget: text }: { readonly currentTarget: HTMLElement }): void {
  text.title =
    text.scrollWidth > text.clientWidth || text.scrollHeight > text.clientHeight ? (text.textContent ?? '') : '';
}

/** Returns one address of an instance without its scheme, preferably the REST address. Shell commands are skipped. */
export function addressOf(interfaces: Readonly<Record<string, string>>): string | null {
  const all = [interfaces.REST ?? '', ...Object.values(interfaces)];
  const address = all.find((each) => /[.:]/.test(each) && !/\s/.test(each));
  return address?.replace(/^\w+:\/\//, '') ?? null;
}
