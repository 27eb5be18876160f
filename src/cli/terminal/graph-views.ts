import type { DependencyGraph } from '../../shared/model/dependencies.ts';
import { isBorrowed, limitGraph } from '../../shared/model/environment-graph.ts';
import { failingCallsOf, namedEnvironmentOf } from '../../shared/model/verdict.ts';
import { paint, printable } from './output.ts';
import { colourOfState, type Judged, stateText } from './verdicts.ts';

type Direction = 'dependencies' | 'dependents';

/** Returns the subgraph of one service and all its direct and indirect dependencies, or dependents. */
export function partOf(graph: DependencyGraph, name: string, direction: Direction): DependencyGraph {
  const next = neighbours(graph, direction);
  const inside = new Set([name]);
  for (const each of inside) for (const to of next.get(each) ?? []) inside.add(to);
  return limitGraph(graph, inside);
}

/**
 * Renders the graph as a text tree. Each subtree is shown once, and further occurrences say "see above".
 * @param root the service at the top; with `null`, each service without a parent begins its own tree
 * @param environment the environment to which the graph is narrowed
 */
export function renderTree(
  graph: DependencyGraph,
  root: string | null,
  direction: Direction,
  colour: boolean,
  environment?: string,
): string {
  const next = neighbours(graph, direction);
  const nodes = new Map(nodesOf(graph));
  const shown = new Set<string>();
  const lines: string[] = [];
  const label = (name: string, more: string) => {
    const health = nodes.get(name) ?? { status: 'missing' };
    return `${printable(name)} ${paint(printable(stateText(health)), colourOfState(health), colour)}${paint(markBorrowed(health, environment) + more, 'dim', colour)}`;
  };
  // The traversal uses an explicit stack, because recursion would overflow on a long chain of dependencies.
  const show = (start: string) => {
    const open = [{ name: start, lead: '', indent: '', above: [] as readonly string[] }];
    for (let step = open.pop(); step; step = open.pop()) {
      const { name, lead, indent, above } = step;
      const children = next.get(name) ?? [];
      const isCycle = above.includes(name);
      const isKnown = !isCycle && shown.has(name) && children.length > 0;
      lines.push(`${lead}${label(name, isCycle ? ' (a cycle)' : isKnown ? ' (see above)' : '')}`);
      if (isCycle || isKnown) continue;
      shown.add(name);
      const below = children.map((child, i) => {
        const isLast = i === children.length - 1;
        return {
          name: child,
          lead: `${indent}${isLast ? '└── ' : '├── '}`,
          indent: `${indent}${isLast ? '    ' : '│   '}`,
          above: [...above, name],
        };
      });
      open.push(...below.reverse());
    }
  };
  if (root !== null) show(root);
  else {
    const names = graph.services.map(({ name }) => name);
    const pointedTo = new Set([...next.values()].flat());
    for (const name of names) if (!pointedTo.has(name)) show(name);
    // Services that are not shown yet belong to a cycle, or can be reached only through a cycle.
    for (const name of names) if (!shown.has(name)) show(name);
  }
  return `${[...lines, ...problems(graph, colour)].join('\n')}\n`;
}

function markBorrowed({ verdict }: Judged, environment: string | undefined): string {
  if (!verdict || !isBorrowed(verdict, environment)) return '';
  const lender = namedEnvironmentOf(verdict) ?? 'production';
  return ` (borrowed from ${printable(lender)})`;
}

/** Callers need not declare their dependencies, so the tree may lack these edges. */
function failingEdgesOf({ name, verdict }: DependencyGraph['services'][number]): readonly string[] {
  return failingCallsOf(verdict).flatMap(({ callers, unreached }) => [
    ...callers.map((caller) => `${caller} → ${name}`),
    ...unreached.map((service) => `${name} → ${service}`),
  ]);
}

function problems(graph: DependencyGraph, colour: boolean): string[] {
  const lines = [
    // A missing service gets no line if no service in this subgraph requires it, as happens when it is the root.
    ...graph.missing
      .filter(
        ({ required_by, verdict }) =>
          required_by.length > 0 && (verdict?.needs_attention !== false || verdict.state === 'missing'),
      )
      .map(
        ({ name, required_by, verdict }) =>
          `${stateText({ status: 'missing', verdict })}: ${name}, required by ${required_by.join(', ')}`,
      ),
    ...graph.services.flatMap(failingEdgesOf).map((edge) => `calls fail: ${edge}`),
    ...graph.cycles.map((cycle) => `cycle: ${[...cycle, cycle[0]].join(' → ')}`),
  ].map((line) => paint(printable(line), 'red', colour));
  return lines.length === 0 ? [] : ['', ...lines];
}

/** Renders the graph in the DOT language of Graphviz. */
export function renderDot(graph: DependencyGraph, environment?: string): string {
  const quoted = (text: string) => JSON.stringify(text);
  const nodes = nodesOf(graph).map(
    ([name, health]) =>
      `  ${quoted(name)} [label=${quoted(`${name}\n${stateText(health)}${markBorrowed(health, environment)}`)}, color=${dotColours[classOf(health)] ?? 'gray'}];`,
  );
  const edges = graph.edges.map(({ from, to }) => `  ${quoted(from)} -> ${quoted(to)};`);
  return `${['digraph services {', '  rankdir=LR;', '  node [shape=box];', ...nodes, ...edges, '}'].join('\n')}\n`;
}

/** Returns the name of the style in which a drawing shows a service. */
function classOf(service: Judged): string {
  if (!service.verdict) return service.status;
  const colour = colourOfState(service);
  if (colour === 'green') return 'up';
  if (colour === 'yellow') return 'unknown';
  return service.verdict.state === 'down' ? 'unhealthy' : 'missing';
}

const dotColours: Readonly<Record<string, string>> = {
  up: 'green',
  unhealthy: 'red',
  unknown: 'orange',
  missing: 'red, style=dashed',
};

/** Renders the graph for Mermaid. Nodes have numbers as ids, because names such as `end` are keywords in Mermaid. */
export function renderMermaid(graph: DependencyGraph, environment?: string): string {
  const nodes = nodesOf(graph);
  const ids = new Map(nodes.map(([name], i) => [name, `s${i}`]));
  const boxes = nodes.map(
    ([name, health]) =>
      `  ${ids.get(name)}["${name}<br/>${stateText(health)}${markBorrowed(health, environment)}"]:::${classOf(health)}`,
  );
  const arrows = graph.edges.map(({ from, to }) => `  ${ids.get(from)} --> ${ids.get(to)}`);
  const classes = [
    'classDef up stroke:#2da44e',
    'classDef unhealthy stroke:#cf222e',
    'classDef unknown stroke:#bf8700',
    'classDef missing stroke:#cf222e,stroke-dasharray:4',
  ].map((line) => `  ${line}`);
  return `${['graph LR', ...boxes, ...arrows, ...classes].join('\n')}\n`;
}

function nodesOf(graph: DependencyGraph): readonly (readonly [string, Judged])[] {
  return [
    ...graph.services.map((service) => [service.name, service] as const),
    ...graph.missing.map(({ name, verdict }) => [name, { status: 'missing', verdict }] as const),
  ];
}

function neighbours({ edges }: DependencyGraph, direction: Direction): Map<string, string[]> {
  const next = new Map<string, string[]>();
  for (const { from, to } of edges) {
    const [here, there] = direction === 'dependencies' ? [from, to] : [to, from];
    next.set(here, [...(next.get(here) ?? []), there]);
  }
  return next;
}
