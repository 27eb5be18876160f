/** Makes the table of what the history recorded shortly before and during a problem. The table claims no cause. */

import { append } from '../../../shared/base/groups.ts';
import { filtering, longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { formatList } from '../../../shared/base/text/formats.ts';
import { disturbances } from '../../../shared/model/causes/disturbances.ts';
import type { Explanation, RecordedChange } from '../../../shared/model/causes/explanation.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { isNodeInstance, nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { togetherMs } from '../../roster/serving-sites.ts';
import { aboutInstances } from '../facts/scene.ts';
import { maxNames } from '../verdict/call-texts.ts';
import type { Change } from './changes.ts';
import type { Sources } from './investigation.ts';
import { environmentOf, idOf } from './losses.ts';
import { countOccasions } from './occasions.ts';
import { type Problem, RelatedChanges } from './related-changes.ts';
import { distinct, labelOf } from './sentences.ts';
import { shortlyMs } from './timeline.ts';

const maxRows = 10;
const maxLabels = 3;

/** A stop is part of a restart or a release if the successor registers within this time. */
const successionMs = 60_000;

export interface TableQuery extends Omit<Problem, 'fromMs' | 'beganMs'> {
  /** The times at which the problem, or a part of it, began. */
  readonly beginnings: readonly number[];
  /** The first start of the service, if the explanation has read that far back. Other previews do not count. */
  readonly first: RegistryEvent | undefined;
}

interface ChangeTable extends Pick<Explanation, 'changes' | 'more_changes_since'> {
  /** The rows for only the changes that came shortly before a beginning. A row of the table can also have later ones. */
  readonly earlier?: readonly RecordedChange[];
}

/** If the table is full, the rows with the lowest ranks stay. */
interface RankedRow {
  /** A row is worded only if the table has room for it. */
  readonly toRow: () => RecordedChange;
  readonly rank: number;
}

export async function makeChangeTable(sources: Sources, query: TableQuery): Promise<ChangeTable> {
  const { reader } = sources;
  if (query.beginnings.length === 0) return {};
  const beganMs = Math.min(...query.beginnings);
  const fromMs = beganMs - shortlyMs;
  const related = await new RelatedChanges(sources, { ...query, fromMs, beganMs }).read();
  const setUpMs = findEndOfSetup(related.changes, query);
  const ofRelated = await reader.run(combining(related.changes, query, setUpMs));
  const ofCluster = listClusterRows(sources, query, fromMs);
  // The neighbours come last, so a table that overflows without them has no use for their changes.
  const neighbours = ofRelated.length + ofCluster.length > maxRows ? [] : await related.readNeighbours();
  const ofNeighbours = await reader.run(combining(neighbours, query, setUpMs));
  const isEarlier = (change: Change) => rankAt(change.event.atMs, query) <= shortlyMs && canBeTrigger(change, query);
  const ofEarlier = await reader.run(
    combining(await reader.run(filtering(related.changes, isEarlier)), query, setUpMs),
  );
  const rows = [...sortByRank([...ofRelated, ...ofCluster]), ...sortByRank(ofNeighbours)];
  const earlier = sortByRank([...ofEarlier, ...ofCluster.filter((each) => Date.parse(each.toRow().at) <= beganMs)]);
  const changes = sortByTime(await reader.run(wording(rows)));
  const hasMore = rows.length > maxRows || !related.isComplete;
  return {
    earlier: await reader.run(wording(earlier)),
    ...(changes.length > 0 && { changes }),
    ...(hasMore && { more_changes_since: formatTimestamp(Math.floor(fromMs)) }),
  };
}

const sortByRank = (rows: RankedRow[]): RankedRow[] => rows.sort((one, other) => one.rank - other.rank);

function* wording(rows: readonly RankedRow[]): Sliced<RecordedChange[]> {
  const worded: RecordedChange[] = [];
  for (const row of rows.slice(0, maxRows)) {
    if (slice.isOver(longStep)) yield;
    worded.push(row.toRow());
  }
  return worded;
}

export function sortByTime<Item extends { readonly at: string }>(items: readonly Item[]): Item[] {
  return items.toSorted((one, other) => Date.parse(one.at) - Date.parse(other.at));
}

/** A trigger comes shortly before a beginning, so those changes rank first. The others follow in the order of time. */
function rankAt(atMs: number, { beginnings }: TableQuery): number {
  const leads = beginnings.map((beganMs) => beganMs - atMs).filter((leadMs) => leadMs >= 0 && leadMs <= shortlyMs);
  return leads.length > 0 ? Math.min(...leads) : atMs;
}

/** Whoever reports a failure has not made it. */
const isRequested = ({ kind }: Change): boolean => kind !== 'crash' && kind !== 'failure' && kind !== 'recovery';

/** The failures of the service itself are the problem, and not a change that came before it. */
const canBeTrigger = (change: Change, { service }: TableQuery): boolean =>
  change.kind !== 'added' && (isRequested(change) || change.event.instance.registration.name !== service);

/**
 * The instances that were added before the first start of a service, or together with it, are its setup and no change.
 * Returns when that setup ended. It is 0 if nothing else has changed before the problem, since the start is then the trigger.
 */
function findEndOfSetup(changes: readonly Change[], { service, beginnings, first }: TableQuery): number {
  if (!first) return 0;
  const [endMs, beganMs] = [first.atMs + togetherMs, Math.min(...beginnings)];
  const isOwn = ({ event }: Change): boolean => event.instance.registration.name === service;
  const followsSetup = ({ kind, event: { atMs } }: Change): boolean =>
    atMs > (kind === 'added' ? endMs : first.atMs) && atMs <= beganMs && kind !== 'recovery';
  return changes.some((each) => followsSetup(each) && (isRequested(each) || !isOwn(each))) ? endMs : 0;
}

/** Makes one row of the equal changes of each subject. */
function* combining(changes: readonly Change[], query: TableQuery, setUpMs: number): Sliced<RankedRow[]> {
  const succeeded = new Set(changes.filter((change) => absorbsStop(change, query)).map(({ removal }) => removal));
  const groups = new Map<string, Change[]>();
  for (const change of changes) {
    if (slice.isOver(longStep / 4)) yield;
    if (change.kind === 'stop' && succeeded.has(change.event)) continue;
    if (change.kind === 'added' && change.event.atMs <= setUpMs) continue;
    const words = change.kind === 'address' ? '' : change.words;
    append(groups, JSON.stringify([nameSubject(change, query), change.kind, words]), change);
  }
  const rows: RankedRow[] = [];
  for (const group of groups.values()) {
    if (slice.isOver(group.length)) yield;
    const rank = group.reduce((least, { event }) => Math.min(least, rankAt(event.atMs, query)), Infinity);
    const { kind, event } = group[0] as Change;
    const { registration } = event.instance;
    const isOwn = registration.name === query.service && !isNodeInstance(registration);
    // Other services gain instances all the time, which must displace nothing. Nothing displaces a release of the service.
    const shift = isOwn ? -Number(kind === 'release') : Number(kind === 'added');
    rows.push({ toRow: () => toRow(group, query), rank: rank + shift * shortlyMs });
  }
  return rows;
}

/** If the problem began while the instance was away, its stop keeps a row of its own. */
function absorbsStop({ event, removal }: Change, { beginnings }: TableQuery): boolean {
  if (!removal || event.atMs - removal.atMs > successionMs) return false;
  return !beginnings.some((beganMs) => removal.atMs <= beganMs && beganMs < event.atMs);
}

function nameSubject({ event, replaced = event.instance }: Change, query: TableQuery): string {
  const { registration } = event.instance;
  if (isNodeInstance(registration)) return 'node';
  const environment = environmentOf(replaced);
  const isElsewhere = environment !== undefined && environment !== (query.environment ?? assumedEnvironment);
  return isElsewhere ? `${registration.name} in ${environment}` : registration.name;
}

function toRow(group: readonly Change[], query: TableQuery): RecordedChange {
  const [first, last] = [group[0], group.at(-1)] as [Change, Change];
  const { kind, event } = first;
  const { name } = event.instance.registration;
  const instances = group.map((change) => change.event.instance);
  const isOfNodes = isNodeInstance(event.instance.registration);
  const labels = distinct(instances.map((each) => (isOfNodes && nodeNameOf(each.registration)) || labelOf(each)));
  const names =
    labels.length > maxLabels ? `${labels.length} ${isOfNodes ? 'nodes' : 'instances'}` : formatList(labels);
  const times = countOccasions(group.map((change) => change.event));
  const isShared = (field: 'before' | 'after') => first[field] && group.every((each) => each[field] === first[field]);
  const words = kind === 'address' && !isShared('after') ? 'got new addresses' : first.words;
  const actors = [...new Set(group.flatMap((change) => (isRequested(change) && change.event.actor) || []))].slice(
    0,
    maxNames,
  );
  return {
    at: formatTimestamp(event.atMs),
    ...(last.event.atMs > event.atMs && { until: formatTimestamp(last.event.atMs) }),
    kind,
    subject: nameSubject(first, query),
    ...(isOfNodes ? { nodes: labels.slice(0, maxNames) } : { service: name, ...aboutInstances(instances.map(idOf)) }),
    ...(isShared('before') && { before: first.before }),
    ...(isShared('after') && { after: first.after }),
    ...(actors.length > 0 && { actors }),
    text: `${names} ${words}${times > labels.length ? `, ${times} times in all` : ''}`,
  };
}

/** Returns the disturbances of the registry, and the uses of `expect` for the service. */
function listClusterRows({ clusterEvents }: Sources, query: TableQuery, fromMs: number): RankedRow[] {
  return clusterEvents.flatMap(({ type, at, since = at, service, environment, actor, text }) => {
    const isOwn = service === query.service && environment === (query.environment ?? assumedEnvironment);
    const isInTime = Date.parse(at) >= fromMs && Date.parse(since) <= query.untilMs;
    if (!isInTime || !(isOwn || disturbances.has(type))) return [];
    const row: RecordedChange = isOwn
      ? { at, kind: 'expected', subject: service, service, ...(actor && { actors: [actor] }), text }
      : { at: since, ...(since !== at && { until: at }), kind: 'registry', subject: 'registry', text };
    return { toRow: () => row, rank: rankAt(Date.parse(since), query) };
  });
}
