import { expect, test } from 'vitest';
import { probeOf, type ShownCheck, standInFor } from '../../../src/shared/consul/imported.ts';
import { SimulatedRandom } from '../../simulation/random.ts';

const check = (Type: string, Output: string, more: Partial<ShownCheck> = {}): ShownCheck => ({
  ...{ CheckID: 'a', Name: 'A', Status: 'passing', Notes: '', ServiceID: 'web', Interval: '', Timeout: '' },
  Type,
  Output,
  ...more,
});

test.each([
  ['http', 'HTTP GET http://localhost:80/a?b=c: 200 OK Output: x', { HTTP: 'http://10.0.0.7:80/a?b=c', Method: 'GET' }],
  ['http', 'HTTP HEAD https://u:p@[::1]/: 200 OK Output: ', { HTTP: 'https://u:p@10.0.0.7:443/', Method: 'HEAD' }],
  ['http', 'Get http://web:81/a: dial tcp 10.0.0.8:81: connect: connection refused', { HTTP: 'http://web:81/a' }],
  ['http', 'Get "http://0.0.0.0:81/a": context deadline exceeded', { HTTP: 'http://10.0.0.7:81/a' }],
  ['tcp', 'TCP connect :5432: Success', { TCP: '10.0.0.7:5432', Interval: '10s' }],
  ['tcp', 'dial tcp [fd00::1]:5432: i/o timeout', { TCP: '[fd00::1]:5432' }],
  ['grpc', 'gRPC check 127.0.0.1:9001/billing: success', { GRPC: '10.0.0.7:9001/billing' }],
])('the output of a %s check names its target: %s', (type, output, expected) => {
  expect(probeOf(check(type, output), '10.0.0.7')).toMatchObject(expected);
});

test.each([
  ['http', ''],
  ['http', 'HTTP POST http://web/a: 200 OK Output: HTTP GET http://other/: 200'],
  ['http', 'Get "http://u:***@web/a": EOF'],
  ['tcp', 'dial tcp: lookup db: no such host'],
  ['ttl', 'TCP connect db:5432: Success'],
  ['script', 'HTTP GET http://web/: 200 OK'],
])('the output of a %s check is not enough for a probe: %s', (type, output) => {
  expect(probeOf(check(type, output), '10.0.0.7')).toBeNull();
});

test('a definition and an interval count where Consul shows them', () => {
  const Definition = { HTTP: 'http://localhost:81/', Header: { a: ['b'] }, Interval: '0s', TCP: '' };
  expect(probeOf(check('', '', { Definition, Interval: '3s' }), 'fd00::7')).toMatchObject({
    HTTP: 'http://[fd00::7]:81/',
    Header: { a: ['b'] },
    Interval: '3s',
  });
});

test('the body of a response never changes the target', () => {
  const random = new SimulatedRandom('outputs');
  const parts = [': ', '"', ' ', '\n', 'HTTP GET ', 'http://other/', 'Get ', ':80', '@', '$1'];
  for (let round = 0; round < 1_000; round++) {
    const body = Array.from({ length: random.integer(8) }, () => random.pick(parts)).join('');
    const url = `http://web/${random.hex(2)}${random.pick(['', ':', '?a=$1', ':80'])}`;
    expect(probeOf(check('http', `HTTP GET ${url}: 200 OK Output: ${body}`), '10.0.0.7')?.HTTP).toBe(url);
  }
});

test.each([
  ['passing', 'passing', 'passing'],
  ['warning', 'passing', 'warning'],
  ['critical', 'warning', 'critical'],
  ['other', 'passing', 'critical'],
])('one check stands in for a %s and a %s one, and is %s', (script, ttl, Status) => {
  const checks = [check('script', '', { Status: script }), check('ttl', '', { CheckID: 'b', Status: ttl })];
  expect(standInFor(checks, 60)).toMatchObject({ CheckID: 'b', Status, TTL: '60s' });
});
