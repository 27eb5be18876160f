import type { ComponentChildren, RefObject } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import type { Problem } from '../../../shared/model/overview.ts';
import type { ServiceSummary } from '../../../shared/model/service.ts';
import { placedVerdictText, verdictStates } from '../../../shared/model/verdict.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import { environment } from '../../live/environment.ts';
import { Icon } from '../../parts/icon.tsx';
import { InstanceId } from '../../parts/instance-id.tsx';
import { useHeldOrder } from '../../parts/lists/held-order.ts';
import { compareNaturally, useNaturalOrder } from '../../parts/lists/natural-order.ts';
import { useVisibleRows } from '../../parts/lists/visible-rows.ts';
import {
  failingCount,
  isOutage,
  type ShownVerdict,
  servingCount,
  shownVerdict,
  unalarmedCount,
  upCount,
  usualCount,
  verdictOfService,
} from '../../parts/shown-verdict.ts';
import { Strokes } from '../../parts/strokes.tsx';
import { Since } from '../../parts/time.tsx';
import { count } from '../../parts/words.ts';
import { linkTo, type PageRoute, replaceRoute } from '../../route.ts';

/** The width of a group of five strokes and the gap after it. Each stroke stands for one instance. */
const fiveStrokesPx = 17;

/** The width that the strokes cannot use: the cell's padding, and the ellipsis that stands for further instances. */
const besideStrokesPx = 32;

/** The number of drained instances takes as much room in the cell as this many strokes. */
const strokesOfDraining = 10;

interface Column {
  readonly title: string;
  readonly explanation?: string;
  /** Returns the value by which this column sorts the services. */
  readonly key: (service: ServiceSummary) => string | number;
  readonly class?: string;
  /** If this is set, the first click on the column's title sorts in descending order. */
  readonly isDescendingFirst?: true;
  readonly show: (
    service: ServiceSummary,
    row: { maxStrokes: number; removed: number; serving: number; failing: number } & ShownVerdict,
  ) => ComponentChildren;
}

/** The strokes of the instances show these verdicts well enough. Any other verdict replaces the strokes by its words. */
const drawnVerdicts: readonly string[] = [verdictStates.up.word, verdictStates.degraded.word, verdictStates.down.word];

const columns: Readonly<Record<string, Column>> = {
  name: {
    title: 'Service',
    key: ({ name }) => name,
    show: ({ name }, verdict) => linkedName(name, verdict),
  },
  up: {
    title: 'Serving',
    explanation: 'Instances that get traffic.',
    class: 'number',
    // Services that partly serve sort by their share, which is below 1. Services with instances that serve but have not
    // reported since a restart follow. Fully healthy services come last, by their number of instances.
    key: (service) => {
      const [serving, all] = [unalarmedCount(service), usualCount(service)];
      if (serving !== all) return serving / all;
      return service.instances_unknown > 0 ? 1 : 1 + all;
    },
    show: ({ instances, instances_unknown }, { removed, serving, failing, colour }) =>
      serving === instances + removed && failing === 0 ? (
        count(instances)
      ) : serving === 0 && instances_unknown === instances + removed ? (
        // Instances are `unknown` after a restart of the cluster, and clients still call them. "0 of 3" would look like
        // an outage.
        <span class="soft">unknown</span>
      ) : (
        <span class={colour || 'soft'}>
          {count(serving)} of {count(instances + removed)}
        </span>
      ),
  },
  instances: {
    title: 'Instances',
    key: ({ instances }) => instances,
    isDescendingFirst: true,
    show: (service, { maxStrokes, removed, failing, icon, text, colour }) => {
      if (!drawnVerdicts.includes(text))
        return (
          <span class={colour} title={text}>
            {text}
          </span>
        );
      const { instances, instances_draining } = service;
      const failed = service.instances_unhealthy + failing;
      const working = upCount(service);
      const unhealthy = Math.min(maxStrokes, failed);
      const missing = Math.min(maxStrokes - unhealthy, removed);
      const unknown = Math.min(maxStrokes - unhealthy - missing, Math.max(0, instances - working - failed));
      const up = Math.min(maxStrokes - unhealthy - missing - unknown, working);
      return (
        <span class="drawn">
          <Strokes up={up} unhealthy={unhealthy} unknown={unknown} missing={missing} isDown={icon === 'down'} />
          {instances + removed > maxStrokes && '…'}
          {instances_draining > 0 && (
            <span class="soft">
              <Icon name="draining" />
              {count(instances_draining)}
            </span>
          )}
        </span>
      );
    },
  },
  version: {
    title: 'Version',
    class: 'version',
    key: ({ versions }) => versions[0] ?? '',
    show: ({ version_counts }) => {
      const versions = Object.entries(version_counts);
      return versions
        .filter(([version]) => statedVersion(version))
        .map(([version, instances], i) => (
          <span key={version}>
            {i > 0 && ', '}
            <InstanceId id={version} isInColumn />
            {versions.length > 1 && <span class="soft"> ×{count(instances)}</span>}
          </span>
        ));
    },
  },
  interfaces: {
    title: 'Interfaces',
    class: 'wide soft',
    key: ({ interfaces }) => interfaces.join(),
    show: ({ interfaces }) => interfaces.join(' '),
  },
  dependencies: {
    title: 'Needs',
    class: 'wide number',
    key: ({ dependencies }) => dependencies.length,
    isDescendingFirst: true,
    show: ({ dependencies }) => dependencies.length > 0 && count(dependencies.length),
  },
  dependents: {
    title: 'Needed by',
    explanation:
      'Registered services that need it directly. If it has a problem, also services whose last instances expired.',
    class: 'wide number',
    key: ({ dependents }) => dependents,
    isDescendingFirst: true,
    show: ({ dependents }) => dependents > 0 && count(dependents),
  },
  owner: {
    title: 'Owner',
    class: 'wide',
    key: ({ owners }) => owners.join(),
    show: ({ owners }) => owners.join(', '),
  },
  tags: {
    title: 'Tags',
    class: 'wide soft',
    key: ({ tags }) => tags.join(),
    show: ({ tags }) => tags.join(', '),
  },
  changed: {
    title: 'Changed',
    class: 'wide number soft',
    key: ({ changed_at }) => Date.parse(changed_at ?? '') || 0,
    isDescendingFirst: true,
    show: ({ changed_at }) => changed_at && <Since time={changed_at} suffix=" ago" />,
  },
};

/**
 * Gives each distinct sort key its rank in natural order, in which version 1.10 follows 1.9. Sorting by rank is faster,
 * because comparing texts is slow and many services have the same key.
 */
function ranksOf(keys: readonly (string | number)[]): ReadonlyMap<string | number, number> {
  const sorted = [...new Set(keys)].sort((one, other) =>
    typeof one === 'number' ? one - Number(other) : compareNaturally(one, String(other)),
  );
  return new Map(sorted.map((key, rank) => [key, rank]));
}

/** Parses the URL parameter `sort`. It has the name of a column, with a leading minus sign for descending order. */
function orderOf(sort = 'name') {
  const isDescending = sort.startsWith('-');
  const name = isDescending ? sort.slice(1) : sort;
  return Object.hasOwn(columns, name) ? { name, isDescending } : { name: 'name', isDescending: false };
}

function inOrder(services: readonly ServiceSummary[], sort: string | undefined): readonly ServiceSummary[] {
  const { name, isDescending } = orderOf(sort);
  const key = columns[name]?.key;
  if (!key || (name === 'name' && !isDescending)) return services;
  const ranks = ranksOf(services.map(key));
  const rankOf = (service: ServiceSummary) => ranks.get(key(service)) ?? 0;
  return services.toSorted((one, other) => (isDescending ? rankOf(other) - rankOf(one) : rankOf(one) - rankOf(other)));
}

/** A row shows a registered service, or the problem of a service that has no instances. */
type Row = ServiceSummary | Problem;

function nameOf(row: Row): string {
  return 'service' in row ? row.service : row.name;
}

/** Moves the services that are down or have no instances to the top, the worst first. */
function withOutagesFirst(rows: readonly Row[], problems: TableProps['problems']): readonly Row[] {
  const outages = [...problems.values()].filter((problem) => isOutage(problem) || problem.instances === 0);
  const ranks = new Map(outages.map(({ service }, rank) => [service, rank]));
  const rankOf = (row: Row) => ranks.get(nameOf(row)) ?? ranks.size;
  return rows.toSorted((one, other) => rankOf(one) - rankOf(other));
}

interface TableProps {
  readonly services: readonly ServiceSummary[];
  /**
   * Identifies the current filters and sort order. When it changes, the rows move even while the pointer is on them.
   */
  readonly shown: string;
  /** The services without instances, which are listed before all others. */
  readonly gone: readonly Problem[];
  /** Maps the name of a service to its problem. The worst problem comes first. */
  readonly problems: ReadonlyMap<string, Problem>;
  readonly query: PageRoute['query'];
}

/**
 * Adds the dependents whose last instances expired, possibly because this service failed. Only the overview counts
 * them.
 */
function withLostDependents(service: ServiceSummary, problem: Problem | undefined): ServiceSummary {
  const dependents = problem?.dependents_total ?? 0;
  return dependents > service.dependents ? { ...service, dependents } : service;
}

export function ServiceTable({ services, shown, gone, problems, query }: TableProps) {
  const byName = useNaturalOrder(services, ({ name }) => name);
  const sorted = useMemo<readonly Row[]>(() => {
    const registered = byName.map((service) => withLostDependents(service, problems.get(service.name)));
    const all = [...gone, ...inOrder(registered, query.sort)];
    return orderOf(query.sort).name === 'name' ? withOutagesFirst(all, problems) : all;
  }, [gone, byName, problems, query.sort]);
  const [rows, events, removed] = useHeldOrder(sorted, nameOf, shown);
  const names = useMemo(() => rows.map(nameOf), [rows]);
  const { body, begin, end, isFilled, abovePx, belowPx } = useVisibleRows(names);
  const table = useRef<HTMLTableElement>(null);
  const maxStrokes = useMaxStrokes(table);
  const order = orderOf(query.sort);
  const titleOf = ([name, { title, explanation, class: className, isDescendingFirst }]: readonly [string, Column]) => {
    const isSorted = order.name === name;
    const isDescending = isSorted ? !order.isDescending : isDescendingFirst;
    const next = linkTo('services', null, { ...query, sort: isDescending ? `-${name}` : name });
    const direction = order.isDescending ? 'descending' : 'ascending';
    return (
      <th
        key={name}
        title={explanation}
        class={`${name} ${className ?? ''}`}
        aria-sort={isSorted ? direction : undefined}
      >
        <button type="button" onClick={() => replaceRoute(next)}>
          {title}
          {isSorted && <span aria-hidden="true">{order.isDescending ? ' ↓' : ' ↑'}</span>}
        </button>
      </th>
    );
  };
  return (
    <table class="services" ref={table} aria-rowcount={rows.length + 1}>
      <thead>
        <tr>{Object.entries(columns).map(titleOf)}</tr>
      </thead>
      <tbody ref={body} {...events}>
        {abovePx > 0 && <Space heightPx={abovePx} />}
        {rows.slice(begin, end).map((row, i) => (
          <tr
            key={nameOf(row)}
            class={removed.has(row) ? `removed ${query.status ? 'unlisted' : ''}` : ''}
            aria-rowindex={begin + i + 2}
          >
            {isFilled(nameOf(row)) &&
              ('service' in row ? (
                <GoneCells problem={row} />
              ) : (
                <ServiceCells service={row} maxStrokes={maxStrokes} problem={problems.get(row.name)} />
              ))}
          </tr>
        ))}
        {belowPx > 0 && <Space heightPx={belowPx} />}
      </tbody>
    </table>
  );
}

/**
 * Returns the number of strokes to draw for a service, one for each instance, if at most `most` fit into the column.
 */
function strokesOf({ instances, instances_draining }: ServiceSummary, removed: number, most: number): number {
  return Math.min(instances + removed, instances_draining > 0 ? Math.max(5, most - strokesOfDraining) : most);
}

/** Measures how many strokes fit into the column of the instances, in whole groups of five. */
function useMaxStrokes(table: RefObject<HTMLTableElement | null>): number {
  const [maxStrokes, setMaxStrokes] = useState(0);
  useLayoutEffect(() => {
    const title = table.current?.querySelector<HTMLElement>('th.instances');
    if (!title) return;
    const measure = () => {
      setMaxStrokes(5 * Math.max(1, Math.floor((title.offsetWidth - besideStrokesPx) / fiveStrokesPx)));
    };
    measure();
    const observer = new ResizeObserver(measure);
    observer.observe(title);
    return () => observer.disconnect();
  }, []);
  return maxStrokes;
}

interface ServiceCellsProps {
  readonly service: ServiceSummary;
  readonly maxStrokes: number;
  readonly problem: Problem | undefined;
}

/** Renders the cells of a service. They are memoised, so an unchanged service is not rendered again. */
function ServiceCells({ service, maxStrokes, problem }: ServiceCellsProps) {
  const removed = usualCount(service) - service.instances;
  const { icon, text, colour } = shownVerdict(verdictOfService(service, problem));
  const serving = servingCount(service);
  const failing = failingCount(service);
  const strokes = strokesOf(service, removed, maxStrokes);
  return useMemo(
    () => (
      <>
        {Object.entries(columns).map(([name, { class: className, show }]) => (
          <td key={name} class={className}>
            {show(service, { maxStrokes: strokes, removed, serving, failing, icon, text, colour })}
          </td>
        ))}
      </>
    ),
    [service, strokes, removed, serving, failing, icon, text, colour],
  );
}

/** An empty row that takes the height of the rows outside the window, which are not rendered. */
function Space({ heightPx }: { readonly heightPx: number }) {
  return (
    <tr class="space">
      <td colSpan={Object.keys(columns).length} style={{ height: `${heightPx}px` }} />
    </tr>
  );
}

/** Renders the cells of a service that needs attention, and that has no instances in the chosen environment. */
function GoneCells({ problem }: { readonly problem: Problem }) {
  const { service, dependents_total, last_seen, verdict } = problem;
  const { icon, colour } = shownVerdict(verdict);
  const text = placedVerdictText(verdict, environment.value);
  return (
    <>
      <td>{linkedName(service, { icon, text })}</td>
      <td class={`number ${colour}`}>{count(verdict.serving)}</td>
      <td class={colour} title={text}>
        {text}
      </td>
      <td class="version soft">{last_seen && statedVersion(last_seen.version) && `last ${last_seen.version}`}</td>
      <td class="wide" />
      <td class="wide" />
      <td class="wide number">{dependents_total > 0 && count(dependents_total)}</td>
      <td class="wide" />
      <td class="wide" />
      <td class="wide number soft">{last_seen && <Since time={last_seen.at} suffix=" ago" />}</td>
    </>
  );
}

function linkedName(service: string, { icon, text }: Pick<ShownVerdict, 'icon' | 'text'>) {
  return (
    <>
      <Icon name={icon} label={text} />
      <a href={linkTo('services', service)} aria-label={service}>
        <b>
          <InstanceId id={service} />
        </b>
      </a>
    </>
  );
}
