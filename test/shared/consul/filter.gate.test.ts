import { expect, test } from 'vitest';
import { parseFilter, type Shape } from '../../../src/shared/consul/filter.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { SimulatedRandom } from '../../simulation/random.ts';

const shape: Shape = {
  ID: 'text',
  Kind: 'text',
  Port: 'number',
  Tags: 'texts',
  Meta: 'map',
  Checks: [{ Status: 'text' }],
};

const object = {
  ID: 'web "1"',
  Port: 80,
  Tags: ['blue', 'and'],
  Meta: { 'a-b': 'c', empty: '' },
  Checks: [{ Status: 'passing' }, { Status: 'critical' }],
};

const conditions = Object.entries({
  'ID == "web \\"1\\""': true,
  'ID==`web "1"`': true,
  'ID != web': true,
  'web in ID': true,
  'Kind == ""': true,
  'Port == 8': false,
  'blu in Tags': false,
  '"and" not in Tags': false,
  'Tags contains blue': true,
  'Tags not contains blue': false,
  'Tags is empty': false,
  'Meta is not empty': true,
  'Meta["a-b"] == c': true,
  'Meta.empty == ""': true,
  'Meta.absent == ""': false,
  'Meta.absent != a': true,
  'constructor in Meta': false,
  'Checks.Status == critical': true,
  'Checks.Status != critical': true,
  'Checks.Status == warning': false,
});

test.each(conditions)('%s is %s', (text, holds) => expect(parseFilter(text, shape)(object)).toBe(holds));

test.each([
  ['ID matches "a.*"', '"matches" is not expected'],
  ['any Tags as tag { tag == a }', 'is not expected'],
  ['Name == a', 'Use ID, Kind'],
  ['constructor == a', 'is not supported'],
  ['Port == eighty', 'not a field that == can compare'],
  ['Tags == blue', 'not a field that == can compare'],
  ['"a" == "a"', 'not a field'],
  ['(ID == a', 'ends too early'],
  ['ID == "a', 'Character 7'],
  [`${'('.repeat(30)}ID == a${')'.repeat(30)}`, 'at most 20 levels'],
  [Array(501).fill('a in ID').join(' or '), 'It has 501 comparisons, and the limit is 500'],
])('refuses filter %#, and never ignores it', (text, reason) => {
  expect(() => parseFilter(text, shape)).toThrow(reason);
});

test.each([
  ['ID == VALUE', 'or', false],
  ['(Checks.Status == VALUE)', 'or', false],
  ['VALUE in Tags', 'or', false],
  ['VALUE in Meta', 'or', false],
  ['ID != VALUE', 'and', true],
  ['not Meta.absent == VALUE', 'and', true],
  ['VALUE not in Tags', 'and', true],
])('10,000 times %s, joined by %s, reads the object no more often than one comparison', (term, joint, holds) => {
  const countReads = (terms: number) => {
    const text = Array.from({ length: terms }, (_, count) => term.replace('VALUE', `v${count}`)).join(` ${joint} `);
    let reads = 0;
    const counting = new Proxy(object, { get: (...given) => ++reads && Reflect.get(...given) });
    expect(parseFilter(text, shape)(counting)).toBe(holds);
    return reads;
  };
  expect(countReads(10_000)).toBe(countReads(1));
});

/** The expression has only the parentheses that it needs: `not` binds before `and`, and `and` before `or`. */
function expression(random: SimulatedRandom, depth: number): { text: string; holds: boolean; binds: number } {
  const operand = (binds: number) => {
    const inner = expression(random, depth - 1);
    return inner.binds < binds ? { ...inner, text: `(${inner.text})` } : inner;
  };
  const binds = depth === 0 ? 3 : random.integer(4);
  if (binds === 3) {
    const [text, holds] = random.pick(conditions);
    return { text, holds, binds };
  }
  const one = operand(binds);
  if (binds === 2) return { text: `not ${one.text}`, holds: !one.holds, binds };
  const other = operand(binds);
  return binds === 1
    ? { text: `${one.text} and ${other.text}`, holds: one.holds && other.holds, binds }
    : { text: `${one.text} or ${other.text}`, holds: one.holds || other.holds, binds };
}

test('random filters have the value of their parts, and damaged ones work or are refused', () => {
  const random = new SimulatedRandom('filters');
  const outcomes = new Set<unknown>();
  for (let round = 0; round < 3_000; round++) {
    const { text, holds } = expression(random, 4);
    expect(parseFilter(text, shape)(object), text).toBe(holds);
    const at = random.integer(text.length);
    const damaged = text.slice(0, at) + random.pick(['', ...'()[]"`\\.= é']) + text.slice(at + random.integer(4));
    try {
      outcomes.add(parseFilter(damaged, shape)(object));
    } catch (error) {
      outcomes.add(error instanceof RegistryError ? error.code : `${error} for ${damaged}`);
    }
  }
  expect(outcomes).toEqual(new Set([true, false, 'invalid_parameter']));
});
