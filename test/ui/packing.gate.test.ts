import { expect, it } from 'vitest';
import { Packer, Unpacker } from '../../src/ui/live/packing.ts';

const service = (i: number, instances = 1) => ({ name: `service-${i}`, instances, tags: ['core'] });
const many = Array.from({ length: 5_000 }, (_, i) => service(i));

/** Returns the value as a page receives it. */
function send(packer: Packer, unpacker: Unpacker, value: unknown) {
  const { packed, added } = packer.pack(value);
  for (const portion of added) unpacker.add(structuredClone(portion));
  return { added, value: unpacker.unpack(structuredClone(packed))?.value };
}

it.each([
  ['a page of services', { services: many.slice(0, 3), total: 3, next: null }],
  ['a list', [service(1), service(2), service(1)]],
  ['lists in lists', { startup_order: [['mail'], ['billing', 'web']], cycles: [] }],
  ['lists of numbers in objects', { members: { 'node-1': { lag: [1, null, 3] } } }],
  ['no lists', { leader: null, members: 3 }],
  ['nothing', null],
])('returns %s as it was', (_, value) => {
  expect(send(new Packer(), new Unpacker(), value).value).toEqual(value);
});

it('sends many objects in small portions, and later only those that changed', () => {
  const [packer, unpacker] = [new Packer(), new Unpacker()];
  const first = send(packer, unpacker, { services: many });
  expect(first.value).toEqual({ services: many });
  expect(first.added.length).toBeGreaterThan(2);
  for (const { json } of first.added) expect(json.length).toBeLessThan(110_000);

  const changed = [service(-1), ...many.slice(1, 2_000), service(2_000, 7), ...many.slice(2_001)];
  const second = send(packer, unpacker, { services: changed });
  expect(second.value).toEqual({ services: changed });
  expect(second.added.map(({ json }) => JSON.parse(json))).toEqual([[service(-1), service(2_000, 7)]]);
  const [before, after] = [first, second].map(({ value }) => (value as { services: object[] }).services);
  expect(after?.[1]).toBe(before?.[1]);
});

it('keeps lists and objects that have not changed, so that the page does not draw them again', () => {
  const [packer, unpacker] = [new Packer(), new Unpacker()];
  const graph = { services: many, startup_order: [['mail'], ['web']], totals: { up: 1 } };
  const first = send(packer, unpacker, graph).value;
  expect(send(packer, unpacker, structuredClone(graph)).value).toBe(first);
  const changed = { ...graph, services: [service(-1), ...many] };
  const second = send(packer, unpacker, changed).value as typeof graph;
  expect(second).toEqual(changed);
  expect(second.startup_order).toBe((first as typeof graph).startup_order);
  expect(second.totals).toBe((first as typeof graph).totals);
});

it('sends everything to a page that opens later, which ignores changes of values that it did not receive', () => {
  const [packer, late] = [new Packer(), new Unpacker()];
  send(packer, new Unpacker(), many);
  const changed = [...many, service(-1)];
  expect(send(packer, late, changed).value).toBeUndefined();
  for (const portion of packer.all()) late.add(portion);
  expect(late.unpack(packer.pack(changed).packed)?.value).toEqual(changed);
});
