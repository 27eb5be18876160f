import { expect, test } from 'vitest';
import { type Name, parseName } from '../../../../src/shared/listeners/dns-names.ts';
import { encodeNameless, encodeResponse, readQuery } from '../../../../src/shared/listeners/dns-packets.ts';
import { type RandomInteger, seededRandom } from '../../../consensus/raft/harness/random.ts';
import { decode, edns, queryOf } from './dns-member.ts';

const seeds = [1, 2, 3];
const cases = 400;

const pick = <T>(random: RandomInteger, items: readonly T[]) => items[random(items.length)] as T;
const times = <T>(count: number, make: () => T) => Array.from({ length: count }, make);
const word = (random: RandomInteger) => times(1 + random(20), () => pick(random, [...'abcXYZ019-'])).join('');

function validQuery(random: RandomInteger) {
  const labels = times(1 + random(10), () => word(random));
  const type = pick(random, ['A', 'AAAA', 'SRV', 'TXT']);
  const options = times(random(3), () => ({ code: 1 + random(14), data: Buffer.alloc(4 + 2 * random(10)) }));
  const additionals = times(random(2), () => edns({ udpPayloadSize: random(3_000), options }));
  return { labels, type, packet: queryOf(labels.join('.'), type, { id: random(65_536), additionals }) };
}

test.each(seeds)('a valid query is read as it was written, and its response fits (seed %i)', (seed) => {
  const random = seededRandom(seed);
  const record = encodeNameless({ type: 'A', data: '10.0.0.1' });
  for (let i = 0; i < cases; i++) {
    const { labels, type, packet } = validQuery(random);
    const query = readQuery(packet, false);
    expect(query).toMatchObject({ labels: labels.map((label) => label.toLowerCase()), type, refusal: undefined });
    if (!query) continue;
    const answers = times(random(100), () => ({ record }));
    const bytes = encodeResponse(query, { code: 'NOERROR', answers, first: random(100) });
    const response = decode(bytes);
    expect(bytes.length).toBeLessThanOrEqual(query.opt ? 1_232 : 512);
    expect(response.questions).toEqual(decode(packet).questions);
    expect(response.flag_tc).toBe(response.answers?.length !== answers.length);
  }
});

test.each(seeds)(
  'a damaged query is ignored, refused or read, and its response has only its own bytes (seed %i)',
  (seed) => {
    const random = seededRandom(seed);
    const outcomes = new Set<string>();
    for (let i = 0; i < 5 * cases; i++) {
      const whole = validQuery(random).packet;
      for (let left = random(4); left > 0; left--) whole[random(whole.length)] = pick(random, [0, 0xc0, random(256)]);
      const packet = random(4) === 0 ? whole.subarray(0, random(whole.length)) : whole;
      const query = readQuery(packet, random(2) === 0);
      outcomes.add(query ? (query.refusal ?? 'read') : 'ignored');
      if (!query) continue;
      const response = encodeResponse(query, { code: query.refusal ?? 'REFUSED' });
      expect(response.length).toBeLessThanOrEqual(packet.length);
      expect(decode(response)).toMatchObject({ id: packet.readUInt16BE(), type: 'response', answers: [] });
      const end = response.length - (query.opt?.length ?? 0);
      expect(response.toString('hex', 12, end)).toBe(packet.toString('hex', 12, end));
    }
    expect([...outcomes]).toEqual(expect.arrayContaining(['read', 'ignored', 'FORMERR', 'NOTIMP', 'REFUSED']));
  },
);

test.each(seeds)('each form of a name is parsed into its parts, and no shorter name is unknown (seed %i)', (seed) => {
  const random = seededRandom(seed);
  // A service or a tag can have the name of a keyword.
  const label = () => pick(random, [word(random).toLowerCase(), 'service', 'instance', 'addr', 'dc1', 'consul']);
  for (let i = 0; i < cases; i++) {
    const [service, other, tags] = [label(), label(), times(random(3), label)];
    const conditions = tags.join('.') || undefined;
    const bytes = times(4, () => random(256));
    const address = bytes.join('.');
    const [labels, expected] = pick<[string[], Name]>(random, [
      [[...tags, service, 'service'], { kind: 'service', service, conditions }],
      [[`_${other}`, '_tcp', ...tags, service, 'service'], { kind: 'service', service, conditions, interface: other }],
      [[`_${service}`, '_tcp', 'service'], { kind: 'service', service }],
      [[`_${service}`, `_${other}`, 'service'], { kind: 'service', service, conditions: other }],
      [[other, ...tags, service, 'instance'], { kind: 'service', service, id: other + tags.join('') }],
      [[`_${service}`, `_${other}`], { kind: 'service', service, conditions: other }],
      [[Buffer.from(bytes).toString('hex'), 'addr'], { kind: 'address', address }],
      [[...address.split('.'), 'node'], { kind: 'address', address }],
    ]);
    if (random(2) === 0) labels.push('dc1');
    expect(parseName(labels, 'dc1')).toEqual(expected);
    for (const at of labels.keys()) expect(parseName(labels.slice(at), 'dc1').kind).not.toBe('unknown');
  }
});

test.each(seeds)('in any sequence of labels, none is ignored (seed %i)', (seed) => {
  const random = seededRandom(seed);
  const keywords = ['service', 'instance', 'addr', 'dc1', '_tcp', '_'];
  let services = 0;
  for (let i = 0; i < 5 * cases; i++) {
    const labels = times(random(6), () => pick(random, [...keywords, `w${random(1e6)}`, `_w${random(1e6)}`]));
    const name = parseName(labels, 'dc1');
    if (name.kind !== 'service') continue;
    services++;
    for (const own of labels.join(' ').match(/w\d+/g) ?? []) expect(JSON.stringify(name)).toContain(own);
  }
  expect(services).toBeGreaterThan(100);
});
