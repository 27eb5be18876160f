import { expect, it } from 'vitest';
import { layoutOf } from '../../src/ui/graph/layout.ts';
import { LinePaths } from '../../src/ui/graph/lines.ts';
import { drawingOf } from '../../src/ui/graph/shown-graph.ts';

it('places each service in the column of its step, without overlaps', () => {
  const { places, height } = layoutOf({
    columns: [
      { step: 1, names: ['cache', 'database'] },
      { step: 2, names: ['billing', 'search'] },
      { step: 3, names: ['shop'] },
    ],
    lines: [
      { from: 'database', to: 'billing' },
      { from: 'cache', to: 'search' },
      { from: 'billing', to: 'shop' },
      { from: 'search', to: 'shop' },
    ],
  });
  expect(Object.entries(places).map(([name, { column }]) => `${name} ${column}`)).toEqual([
    'cache 0',
    'database 0',
    'billing 1',
    'search 1',
    'shop 2',
  ]);
  expect(height).toBe(54);
  // The lines do not cross.
  expect(places.cache?.y).toBe(places.search?.y);
  expect(places.database?.y).toBe(places.billing?.y);
  expect(places.shop?.y).toBe(27);
});

it('draws trees without crossings', () => {
  const names = (step: number, count: number) => Array.from({ length: count }, (_, i) => `s${step}-${i}`);
  const columns = [3, 7, 19].map((count, i) => ({ step: i + 1, names: names(i + 1, count) }));
  const lines = [
    ...names(2, 7).map((to, i) => ({ from: `s1-${(i * 2) % 3}`, to })),
    ...names(3, 19).map((to, i) => ({ from: `s2-${(i * 3) % 7}`, to })),
  ];
  const { places } = layoutOf({ columns, lines });
  const ends = lines.map(({ from, to }) => ({ ...places[from], end: places[to]?.y ?? 0 }));
  const crossing = ends.filter((one) =>
    ends.some((other) => one.column === other.column && (one.y ?? 0) < (other.y ?? 0) && one.end > other.end),
  );
  expect(crossing).toEqual([]);
});

it('leads lines through the columns between two services', () => {
  const { passes, height } = layoutOf({
    columns: [
      { step: 1, names: ['database'] },
      { step: 2, names: ['billing'] },
      { step: 3, names: ['shop'] },
    ],
    lines: [
      { from: 'database', to: 'billing' },
      { from: 'billing', to: 'shop' },
      { from: 'database', to: 'shop' },
    ],
  });
  expect(passes['database>shop']).toHaveLength(1);
  expect(height).toBeGreaterThan(27);
});

it('leads a line around a longer name, which would hide it', () => {
  const places = {
    billing: { column: 0, y: 10 },
    notifications: { column: 0, y: 37 },
    reports: { column: 1, y: 10 },
    shop: { column: 1, y: 64 },
  };
  const paths = new LinePaths({ height: 81, places, passes: {} }, 400, (name) => name.length * 20);
  expect(paths.of([{ from: 'billing', to: 'shop' }])).toMatch(/^M140 10H260C/);
  expect(paths.of([{ from: 'billing', to: 'reports' }])).toMatch(/^M140 10H140C/);
});

it('draws services that depend on each other side by side', () => {
  const { places } = layoutOf({
    columns: [{ step: 1, names: ['critic', 'mail', 'planner'] }],
    lines: [
      { from: 'critic', to: 'planner' },
      { from: 'planner', to: 'critic' },
    ],
  });
  expect([places.critic?.column, places.planner?.column]).toEqual([0, 0]);
  expect(Math.abs((places.critic?.y ?? 0) - (places.planner?.y ?? 0))).toBe(27);
});

it('places services with the names of built-in properties', () => {
  const { places } = layoutOf({
    columns: [
      { step: 1, names: ['constructor'] },
      { step: 2, names: ['shop'] },
    ],
    lines: [{ from: 'constructor', to: 'shop' }],
  });
  expect(Object.keys(places)).toEqual(['constructor', 'shop']);
});

it('draws no diagram of more services than somebody can read', () => {
  const graphOf = (count: number) => {
    const names = Array.from({ length: count }, (_, i) => `service-${i}`);
    return { services: [], edges: [], startup_order: [names], cycles: [], missing: [] };
  };
  expect(drawingOf(graphOf(1_000), () => true)?.columns[0]?.names).toHaveLength(1_000);
  expect(drawingOf(graphOf(5_000), () => true)).toBeNull();
  // What is related to one of them.
  expect(drawingOf(graphOf(5_000), (name) => name.endsWith('0'))?.columns[0]?.names).toHaveLength(500);
});
