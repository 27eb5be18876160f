import { useLayoutEffect, useMemo, useRef } from 'preact/hooks';
import type { Overview, Problem } from '../../../shared/model/overview.ts';
import { sinceRestart } from '../../../shared/model/presumptions.ts';
import type { ServiceSummary } from '../../../shared/model/service.ts';
import { presumedOf } from '../../../shared/model/verdict.ts';
import { failingCount, isOutage, shareText, shownVerdict, upCount } from '../../parts/shown-verdict.ts';
import { Strokes } from '../../parts/strokes.tsx';
import { linkTo } from '../../route.ts';

/**
 * Up to this many instances, the strip draws one stroke for each instance, and above it one for each service. Above
 * `maxServicesInStrip`, it draws only the services that have a problem.
 */
const maxInstancesInStrip = 600;
export const maxServicesInStrip = 600;

/** The strip labels at most this many problems, and chooses the worst. */
const maxProblemsInStrip = 100;

/**
 * The strip draws at most this many gaps for the expired instances of one service, because thousands can expire in an
 * hour.
 */
const maxGaps = 20;

/** The strokes of a service are drawn in groups of this size. A line can wrap only between two groups. */
const strokesInPart = 20;

const statuses = ['up', 'unknown', 'unhealthy', 'missing'] as const;

type Counts = Readonly<Record<(typeof statuses)[number], number>>;

interface Shown extends Counts {
  readonly name: string;
  readonly title: string;
  readonly isDown: boolean;
}

interface StripProps {
  readonly overview: Overview;
  /**
   * The services of the catalog. If there are very many, the list may be incomplete, and the strip shows only problems.
   */
  readonly services: readonly ServiceSummary[];
}

/**
 * Draws all services as a strip of small strokes. It is meant for the mouse; screen readers and keyboard users have the
 * lists below it.
 */
export function Strip({ overview, services }: StripProps) {
  const strip = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => {
    const worstFirst = overview.problems.slice(0, maxProblemsInStrip).map(({ service }) => service);
    const hide = () => strip.current && hideOverlappingLabels(strip.current, worstFirst);
    hide();
    addEventListener('resize', hide);
    return () => removeEventListener('resize', hide);
  });
  const shown =
    overview.services <= maxServicesInStrip ? servicesOf(services, overview) : problemsOf(overview.problems);
  return (
    <div class="strip" aria-hidden="true" ref={strip} onPointerOver={({ target }) => placeName(target as Element)}>
      {shown.map((service) => (
        <ServiceStrokes key={service.name} {...service} />
      ))}
    </div>
  );
}

/** Draws the strokes of one service. The result is memoised, because the strip can have hundreds of services. */
function ServiceStrokes({ name, title, isDown, up, unknown, unhealthy, missing }: Shown) {
  return useMemo(() => {
    const colour = isDown || missing > 0 ? 'bad' : unhealthy > 0 ? 'warn' : '';
    return (
      <a tabIndex={-1} href={linkTo('services', name)} title={title}>
        {partsOf({ up, unknown, unhealthy, missing }).map((part, i) => (
          <Strokes key={i} {...part} isDown={isDown} height={20} isGrouped={false} />
        ))}
        <span class={colour}>{name}</span>
      </a>
    );
  }, [name, title, isDown, up, unknown, unhealthy, missing]);
}

/**
 * Splits the strokes of a service into groups, so that a service with hundreds of instances can wrap over several
 * lines.
 */
function partsOf(counts: Counts): Counts[] {
  const strokes = statuses.flatMap((status) => Array.from({ length: counts[status] }, () => status));
  return Array.from({ length: Math.ceil(strokes.length / strokesInPart) }, (_, i) => {
    const part = { up: 0, unknown: 0, unhealthy: 0, missing: 0 };
    for (const status of strokes.slice(i * strokesInPart, (i + 1) * strokesInPart)) part[status]++;
    return part;
  });
}

function servicesOf(services: readonly ServiceSummary[], overview: Overview): Shown[] {
  const isEachInstance = overview.instances <= maxInstancesInStrip;
  const removedFrom = new Map(overview.problems.map(({ service, instances_expired }) => [service, instances_expired]));
  const problemOf = new Map(overview.problems.map((problem) => [problem.service, problem]));
  const shown = services.map((service) => {
    const { name, instances } = service;
    const [up, unhealthy] = [upCount(service), service.instances_unhealthy + failingCount(service)];
    const missing = removedFrom.get(name) ?? 0;
    const problem = problemOf.get(name);
    const presumed = presumedOf(service.verdict);
    const kept = presumed > 0 ? `, ${presumed} unknown ${sinceRestart}` : '';
    const title = problem ? titleOf(problem) : `${name}: ${shareText(service, instances)}${kept}`;
    const isDown = problem !== undefined && isOutage(problem);
    if (isEachInstance) {
      return {
        name,
        title,
        isDown,
        up,
        unhealthy,
        unknown: Math.max(0, instances - up - unhealthy),
        missing: Math.min(maxGaps, missing),
      };
    }
    const calmState = service.verdict?.state === 'presumed' ? 'unknown' : 'up';
    const state = !problem ? calmState : problem.verdict.state === 'unknown' ? 'unknown' : 'unhealthy';
    return { name, title, isDown, up: 0, unhealthy: 0, unknown: 0, missing: 0, [state]: 1 };
  });
  const missing = problemsOf(overview.problems.filter(({ instances }) => instances === 0)).map((gone) => {
    const removed = isEachInstance ? removedFrom.get(gone.name) : 0;
    return removed ? { ...gone, missing: Math.min(maxGaps, removed) } : gone;
  });
  return [...shown, ...missing].sort((one, other) => (one.name < other.name ? -1 : 1));
}

function titleOf(problem: Problem): string {
  const { service, instances, instances_expired: expired } = problem;
  const counts = instances > 0 ? `, ${shareText(problem, instances + expired)}` : '';
  return `${service}: ${shownVerdict(problem.verdict).text}${counts}`;
}

function problemsOf(problems: readonly Problem[]): Shown[] {
  return problems.slice(0, maxProblemsInStrip).map((problem) => {
    const isGone = problem.instances === 0;
    return {
      name: problem.service,
      title: titleOf(problem),
      isDown: isOutage(problem),
      up: 0,
      unhealthy: isGone ? 0 : 1,
      unknown: 0,
      missing: isGone ? 2 : 0,
    };
  });
}

/** Aligns the name of the hovered service to the left of its strokes if there is no room on the right. */
function placeName(pointed: Element): void {
  const link = pointed.closest('a');
  const name = link?.querySelector<HTMLElement>('span:not(.warn, .bad)');
  if (!name) return;
  const end = link?.parentElement?.getBoundingClientRect().right ?? 0;
  name.classList.toggle('left', (link?.getBoundingClientRect().left ?? 0) + name.offsetWidth > end);
}

/** The minimum distance between two labels. */
const minGapPx = 8;

/**
 * The two possible positions of a problem's label. It either starts at the last few strokes of its service, or is moved
 * left so that it ends at the last stroke.
 */
interface Label {
  readonly element: HTMLElement;
  readonly top: number;
  readonly left: number;
  readonly right: number;
  readonly strokesEnd: number;
  readonly leftOfStrokes: number;
}

/** Hides labels that would overlap. The labels of the worst problems have priority. */
function hideOverlappingLabels(strip: HTMLElement, worstFirst: readonly string[]): void {
  const elements = [...strip.querySelectorAll<HTMLElement>('span.warn, span.bad')];
  for (const element of elements) {
    element.hidden = false;
    element.classList.remove('left');
  }
  // All labels are measured before any of them is moved, so that the browser computes the layout only once.
  const edges = strip.getBoundingClientRect();
  const labels = elements.map((element): Label => {
    const { left, right, top, width } = element.getBoundingClientRect();
    const strokesEnd = element.parentElement?.getBoundingClientRect().right ?? right;
    return { element, top, left, right, strokesEnd, leftOfStrokes: strokesEnd - width };
  });
  const byName = new Map(labels.map((label) => [label.element.textContent, label]));
  const shown = new Set<Label>();
  let moved: ReadonlySet<Label> = new Set();
  for (const name of worstFirst) {
    const label = byName.get(name);
    if (!label) continue;
    shown.add(label);
    const fitting = movedToFit(
      labels.filter((each) => shown.has(each)),
      edges,
    );
    if (fitting) moved = fitting;
    else shown.delete(label);
  }
  for (const label of labels) {
    label.element.hidden = !shown.has(label);
    label.element.classList.toggle('left', moved.has(label));
  }
}

/**
 * Moves a label to the left if it would cover the next label or leave the strip.
 * @returns the labels to move; `null` if there is no room for all labels
 */
function movedToFit(
  labels: readonly Label[],
  { left: stripBegin, right: stripEnd }: DOMRect,
): ReadonlySet<Label> | null {
  const moved = new Set<Label>();
  let line = Number.NaN;
  let nextBegin = stripBegin;
  for (const [i, label] of labels.entries()) {
    const { top, left, right, strokesEnd, leftOfStrokes } = label;
    const next = labels[i + 1];
    if (top !== line) nextBegin = stripBegin;
    line = top;
    const coversNext = next?.top === top && right + minGapPx > next.left;
    const isMoved = right > stripEnd || (coversNext && leftOfStrokes >= nextBegin);
    if ((isMoved ? leftOfStrokes : left) < nextBegin) return null;
    if (isMoved) moved.add(label);
    nextBegin = (isMoved ? strokesEnd : right) + minGapPx;
  }
  return moved;
}
