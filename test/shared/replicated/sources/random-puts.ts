/** Generates the puts that a holder could send. Many are valid, and the others break a rule narrowly. */

import type { SourceInstance } from '../../../../src/shared/replicated/sources/sources.ts';
import { maxRecordBytes } from '../../../../src/shared/replicated/validation/validation.ts';
import type { SeededRandom } from '../../../consensus/transport/random-messages.ts';

type Choices = readonly [unknown, ...unknown[]];

const names = (count: number): string[] => Array.from({ length: count }, (_, at) => `t${at}`);
const nested = (depth: number): unknown => (depth === 0 ? 1 : { a: nested(depth - 1) });

export function randomPut(random: SeededRandom, source: string): Record<keyof SourceInstance, unknown> {
  const usually = (usual: Choices, rare: Choices): unknown => random.oneOf(random.integer(12) === 0 ? rare : usual);
  const flag = (): unknown => usually([undefined, true, false], ['yes', null, 1]);
  /** Returns a text with which the record is within a few hundred bytes of a size limit. */
  const filling = (limitBytes: number): string => 'x'.repeat(limitBytes - 100 - random.integer(400));
  const name = usually(['billing', 'a'], ['manifest', 'Billing', '', 'x'.repeat(64), 'x'.repeat(65), 7]);
  const consul = {
    id: usually(['web-1'], ['', 'ü', '\ud800']),
    name,
    address: '10.0.0.1',
    port: usually([80, 0], [65_536, -1, 1.5]),
    tags: usually([[], ['a', 'a']], [[1], [filling(64 * 1024)], [filling(64 * 1024)]]),
    meta: usually([{}, { 7: 'a', metadata: 'b' }], [{ a: 1 }, { constructor: 'a' }]),
    weights: { passing: usually([1, 65_535], [0, 65_536]), warning: usually([0, 1], [-1]) },
    others: usually([undefined, { Kind: 'a', metadata: { ttl: 1 } }], [{ ID: 'a' }, { constructor: {} }, nested(31)]),
  };
  const addresses = (count: number) => Object.fromEntries(names(count).map((type) => [type, 'a']));
  return {
    name,
    id: usually([`${source}-1`, `${source}-`], ['other-1', source, `${source}-ü`, `${source}-`.padEnd(129, 'x')]),
    version: usually(['1.0.0', '2.1.0-rc.1+b'], ['v1.0.0', '1.0', ' 1.0.0', `${2 ** 53}.0.0`]),
    interfaces: usually(
      [{ REST: 'http://10.0.0.1:80' }, { gRPC: 'a:1', TCP: 'a', 10: 'a', 9: 'a', metadata: 'a' }],
      [{}, { REST: 'a' }, { '': 'a' }, { TCP: '' }, addresses(256), addresses(257)],
    ),
    metadata: usually(
      [
        undefined,
        { zone: -0, 5: null, owner: 'Grüße\n', tags: ['b', 'a', 'b'], environment: 'staging' },
        { ttl: { metadata: 1 }, mcp_headers: ['X-Key'], dependencies: ['a', 'a'] },
        { text: filling(maxRecordBytes) },
      ],
      [
        { tags: names(257) },
        { tags: ['A'] },
        { environment: 'test' },
        { number: 2 ** 53 },
        { text: '\ud800' },
        { text: '語'.repeat(maxRecordBytes / 2) },
        JSON.parse('{"__proto__": 1}'),
        nested(30 + random.integer(4)),
        [],
        null,
      ],
    ),
    status: usually([undefined, 'up', 'unhealthy', 'unknown'], ['down', 'toString']),
    draining: flag(),
    weight: usually([undefined, 1, 100, 65_535], [0, 1.5, 65_536, 2 ** 32]),
    maintenance: flag(),
    warning: flag(),
    presumed: flag(),
    consul: random.integer(3) === 0 ? consul : undefined,
  };
}
