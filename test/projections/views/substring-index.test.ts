import { expect, test } from 'vitest';
import { SubstringIndex } from '../../../src/projections/views/substring-index.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { SimulatedRandom } from '../../simulation/random.ts';

test.each([Infinity, 20_000, 500])('finds each text that a scan finds, with a limit of %d bytes', (maxBytes) => {
  const [index, texts, random] = [
    new SubstringIndex<number>(maxBytes),
    new Map<number, string>(),
    new SimulatedRandom('a'),
  ];
  for (let step = 0; step < 1_000; step++) {
    const [item, text, wanted] = [random.integer(60), random.hex(12), random.hex(1 + random.integer(4))];
    if (random.chance(0.3) && texts.delete(item)) index.delete(item);
    else if (texts.set(item, text)) index.set(item, [text.slice(0, 5).toUpperCase(), text.slice(5)]);
    const found = inOneGo(index.finding(wanted)).sort();
    const expected = [...texts.keys()].filter((each) => texts.get(each)?.includes(wanted)).sort();
    // Without room for a text, the index returns its item for every search.
    expect(maxBytes === Infinity ? found : found.filter((each) => expected.includes(each))).toEqual(expected);
  }
});

test('a search for a rare text needs no pause among thousands of texts', () => {
  const index = new SubstringIndex<number>(Infinity);
  for (let item = 0; item < 5_000; item++) index.set(item, [`web-${item}.`]);
  inOneGo(index.finding('web'));
  expect(index.finding('WEB-4321').next()).toEqual({ done: true, value: [4321] });
});

test('returns an item with a very long text for every search', () => {
  const index = new SubstringIndex<string>(Infinity);
  index.set('long', ['a'.repeat(9_000)]);
  expect(inOneGo(index.finding('xyz'))).toEqual(['long']);
});
