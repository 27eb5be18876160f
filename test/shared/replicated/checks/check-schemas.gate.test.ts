import { expect, test } from 'vitest';
import { asOutput } from '../../../../src/shared/model/checks/probe-results.ts';
import { defaultTtlPolicy } from '../../../../src/shared/model/lease-times.ts';
import { parseRegistration } from '../../../../src/shared/model/validation/instance-requests.ts';
import { completeChecks } from '../../../../src/shared/replicated/checks/check-schemas.ts';
import { endpointOf, endpointText } from '../../../../src/shared/replicated/endpoints.ts';
import { RegistryError } from '../../../../src/shared/replicated/errors.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';

const interfaces = { REST: 'https://web:9000/api', gRPC: 'grpc://[fd00::1]:9001', MCP: 'http://web:9000/mcp' };

const parse = (checks: unknown, given: object = interfaces) =>
  parseRegistration({ name: 'web', version: '1.0.0', interfaces: given, checks }, defaultTtlPolicy, () => 'id');

test('a check without a target is aimed at its interface', () => {
  const bodies = [
    { type: 'http', target: '/health' },
    { type: 'http', interval: 2 },
    { type: 'tcp' },
    { type: 'grpc' },
    { type: 'mcp' },
  ];
  expect(parse(bodies).checks?.map(({ id, target, interval, timeout }) => [id, target, interval, timeout])).toEqual([
    ['http', 'https://web:9000/health', 10, 5],
    ['http-2', 'https://web:9000/api', 2, 2],
    ['tcp', 'web:9000', 10, 5],
    ['grpc', '[fd00::1]:9001', 10, 5],
    ['mcp', 'http://web:9000/mcp', 10, 5],
  ]);
});

test.each([
  [{ type: 'script' }, 'checks.0.type must be one of http, tcp, grpc, h2ping, mcp, ttl'],
  [{ type: 'tcp', interval: '10s' }, 'checks.0.interval must be a number of seconds'],
  [{ type: 'tcp', interval: 0.5 }, 'checks.0.interval must be at least 1 second'],
  [{ type: 'tcp', failures_before_critical: 1.5 }, 'checks.0.failures_before_critical must be a whole number from 1'],
  [{ type: 'tcp', success_before_passing: 0 }, 'checks.0.success_before_passing must be a whole number from 1'],
  [{ type: 'tcp', failures_before_warning: 2 }, 'must be at most failures_before_critical, which is 1'],
  [{ type: 'ttl', failures_before_critical: 2 }, 'failures_before_critical does not apply to checks of the type ttl'],
  [{ type: 'tcp', target: 'db' }, 'checks.0.target must be host:port'],
  [{ type: 'tcp', method: 'GET' }, 'checks.0.method does not apply to checks of the type tcp'],
  [{ type: 'http', url: 'http://web' }, 'checks.0.url is not a known field'],
  [{ type: 'http', target: 'ftp://web' }, 'checks.0.target must be a URL'],
  [{ type: 'http', target: 'http://a:b@web' }, 'checks.0.target contains a user or password'],
  [{ type: 'http', headers: { a: 'b\r\nc: d' } }, 'checks.0.headers.a must have only printable ASCII'],
  [[{ type: 'ttl' }, { type: 'ttl' }], 'checks.1.type can be ttl only once'],
  [
    [
      { type: 'tcp', id: 'a' },
      { type: 'http', id: 'a' },
    ],
    'checks.1.id is already the id of another check',
  ],
  [Array(9).fill({ type: 'tcp' }), 'checks must have at most 8 checks'],
])('%j is refused', (checks, message) => {
  expect(() => parse([checks].flat())).toThrow(message);
});

test.each([
  [{ type: 'mcp' }, { MCP: 'npx -y files-server /data' }, /^checks.0.type is mcp.*cannot probe a command.*permanent/],
  [{ type: 'mcp', target: '/mcp' }, { MCP: 'stdio://files' }, /cannot probe a command/],
  [{ type: 'mcp' }, { CLI: 'files' }, /because the instance has no MCP interface/],
  [{ type: 'http', target: '/health' }, { HTTP: 'http://web' }, /is a path, but the instance has no REST interface/],
  [{ type: 'grpc' }, { REST: 'http://web' }, /because the instance has no gRPC interface/],
  [{ type: 'tcp' }, { CLI: 'files' }, /because the instance has no interface with a host and a port/],
])('the error for %j explains why the interfaces %j give it no target', (check, given, message) => {
  expect(() => parse([check], given)).toThrow(message);
});

test('options keep the order in which the leaders of earlier releases expect them', () => {
  const options = { tls: true, remove_after: 9, tls_server_name: 'web', tls_skip_verify: true };
  const [check = {}] = parse([{ type: 'grpc', ...options }]).checks ?? [];
  expect(Object.keys(check).slice(5)).toEqual(['tls_skip_verify', 'tls_server_name', 'remove_after', 'tls']);
});

test('any check is refused, or has a target to connect to and stays the same when the leader completes it again', () => {
  const random = new SeededRandom(43);
  const part = () =>
    random.oneOf([
      '',
      'http://',
      'HTTPS://',
      'db',
      'Ü',
      '[::1]',
      '10.0.0.1',
      ':',
      ':80',
      ':0',
      ':70000',
      '/',
      '/a b',
      '@',
      '#',
      '\\',
    ]);
  let accepted = 0;
  for (let i = 0; i < 1_500; i++) {
    const check = { type: random.oneOf(['http', 'tcp', 'grpc', 'mcp']), target: random.list(part).join('') };
    try {
      const { checks = [], ttl } = parse([check]);
      const endpoint = endpointOf(checks[0]?.target ?? '');
      expect(endpoint && endpointOf(endpointText(endpoint)), check.target).toEqual(endpoint ?? 'an endpoint');
      expect(completeChecks(checks, {}, ttl), check.target).toEqual(checks);
      accepted++;
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error;
    }
  }
  expect(accepted).toBeGreaterThan(30);
});

test('an output is cut between two characters', () => {
  expect(asOutput(`a${'€'.repeat(200)}`)).toBe(`a${'€'.repeat(85)}`);
});
