/** The parsers of the latest release and of this build get the same random input. What the release accepts must mean the same now. */

import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import * as definitions from '../../../src/shared/consul/definitions.ts';
import * as filters from '../../../src/shared/consul/filter.ts';
import * as schemas from '../../../src/shared/replicated/checks/check-schemas.ts';
import { checkOutSources, latestRelease } from '../../harness/released-programs.ts';
import { SimulatedRandom } from '../../simulation/random.ts';

const built = { ...definitions, ...filters, ...schemas };
type Parsers = typeof built;

let released: Parsers;

beforeAll(async () => {
  const { directory, remove } = await checkOutSources(latestRelease);
  const files = ['consul/definitions.ts', 'consul/filter.ts', 'replicated/checks/check-schemas.ts'];
  released = Object.assign(
    {},
    ...(await Promise.all(files.map((file) => import(join(directory, 'src/shared', file))))),
  );
  return remove;
});

/** Compares the results of the inputs that the release accepts, and returns their number. */
function compare<Input>(inputs: readonly Input[], read: (parsers: Parsers, input: Input) => unknown): number {
  const accepted = inputs.flatMap((input) => {
    try {
      return { input, result: read(released, input) };
    } catch {
      return [];
    }
  });
  for (const { input, result } of accepted) expect(read(built, input), JSON.stringify(input)).toEqual(result);
  return accepted.length;
}

test('a check that the release accepts is stored as before', () => {
  const random = new SimulatedRandom('targets');
  const parts = [
    ['', '', 'http://', 'http://', 'HTTPS://', 'http:/', ' http://'],
    ['', '', '', 'u:p@', ':@', 'a@b@', '[u]@'],
    ['', 'web', 'Web.', '10.0.0.5', '[10.0.0.5]', '10.0.0.010', '[10.0.0.010]', '127.1', '[::1]', '::1', '[beef]'],
    ['', ':', ':80', ':80', ':080', ':+80', ':0'],
    ['', '', '/', '/a@b', '?a=[b]@c', '#a', '\\a', ' ', '/[10.0.0.1]'],
  ];
  const checks = Array.from({ length: 5_000 }, () => {
    const [start = '', ...rest] = parts.map((choices) => random.pick(choices));
    return { [start === '' ? random.pick(['TCP', 'GRPC']) : 'HTTP']: start + rest.join(''), Interval: '1s' };
  });
  const ttl = { heartbeat_interval: 1, unhealthy_after: 1, remove_after: 1 };
  const accepted = compare(checks, ({ parseCheck, completeChecks }, check) =>
    completeChecks([parseCheck({ ...check, Name: 'a', ServiceID: 'web' }).definition.check], {}, ttl),
  );
  expect(accepted).toBeGreaterThan(1_000);
});

const shape: filters.Shape = {
  ID: 'text',
  Kind: 'text',
  Port: 'number',
  Tags: 'texts',
  Meta: 'map',
  Checks: [{ Status: 'text', Tags: 'texts' }],
};

test('a filter that the release accepts selects the same objects', () => {
  const random = new SimulatedRandom('released filters');
  const words = ['a', 'b', 'ab', ''];
  const some = () => words.filter(() => random.integer(2) === 0);
  const objects = Array.from({ length: 24 }, () => ({
    ID: random.pick(words),
    Port: random.integer(3),
    Tags: some(),
    Meta: Object.fromEntries(some().map((key) => [key, random.pick(words)])),
    Checks: some().map((Status) => ({ Status, Tags: some() })),
  }));
  const fields = [
    'ID',
    'Kind',
    'Port',
    'Tags',
    'Meta',
    'Meta.a',
    'Meta["b"]',
    'Checks',
    'Checks.Status',
    'Checks.Tags',
  ];
  // A filter keeps to two fields, so that it often lists several values for one field.
  const write = (own: readonly string[], depth: number): string => {
    if (depth > 0 && random.integer(4) > 0) {
      const operands = Array.from({ length: 1 + random.integer(3) }, () => write(own, depth - 1));
      return `${random.pick(['', '', 'not '])}(${operands.join(random.pick([' and ', ' or ']))})`;
    }
    const field = random.pick(own);
    const value = field === 'Port' ? random.integer(3) : `"${random.pick(words)}"`;
    const isList = /Tags$|Meta$|Checks$/.test(field);
    const tests = isList ? ['contains', 'not contains'] : ['==', '==', '!=', '!=', 'contains'];
    return random.integer(8) === 0 ? `${field} is empty` : `${field} ${random.pick(tests)} ${value}`;
  };
  const texts = Array.from({ length: 3_000 }, () => write([random.pick(fields), random.pick(fields)], 3));
  expect(compare(texts, ({ parseFilter }, text) => objects.map(parseFilter(text, shape)))).toBeGreaterThan(1_500);
});

test('the filters with the most comparisons that the release accepts are within the limit', () => {
  const texts = [
    'ID==a and ',
    '""in ID or ',
    'ID!=a or ID==b and ',
    '(a in ID)or',
    `${'not '.repeat(20)}ID==a or `,
  ].map((term) => `${term.repeat(Math.floor(1_994 / term.length))} ID==a`);
  expect(compare(texts, ({ parseFilter }, text) => parseFilter(text, shape)({ ID: 'a' }))).toBe(texts.length);
});
