/** No input causes an internal error. Each request here is valid, except for one field, parameter, segment or header. */

import { expect, test } from 'vitest';
import * as fields from '../../../src/shared/consul/known-fields.ts';
import { startAgent } from '../../agent/whole-agent.ts';
import { seededRandom } from '../../consensus/raft/harness/random.ts';
import { freePorts } from '../../harness/cluster.ts';
import { isLongRun } from '../../long-run.ts';
import { endpoints, pathOf } from './all-operations.ts';
import { validRegistration } from './bad-input-cases.ts';
import { sendRaw } from './consul/key-requests.ts';

const texts = [
  ...['', ' ', '08080', '-0', '1e3', '0x10', '1.', '9'.repeat(30), `${'9'.repeat(30)}h`, '-1s', 'true', 'null', 'NaN'],
  ...[
    '__proto__',
    'constructor',
    '%',
    '%zz',
    '"\\u',
    '(',
    '[',
    '*',
    'a:b:c',
    'http://[',
    'http://%',
    '\0',
    '\ud83d',
    'İß😀',
  ],
];
const values: readonly unknown[] = [
  ...texts,
  null,
  true,
  -1,
  0.5,
  2 ** 53,
  1e300,
  [],
  [null],
  [[]],
  ['08'],
  {},
  { toString: 1 },
  { a: { a: [] } },
];

/** Lists the fields that a valid body omits, so that they get odd values too. */
const withAll = (names: readonly string[], given: object = {}) => ({
  ...Object.fromEntries(names.map((name) => [name, undefined])),
  ...given,
});

const probe = { HTTP: 'http://127.0.0.1:9/', Interval: '1h', Header: { a: ['b'] } };
const service = { ID: 'web', Port: 9, Address: '127.0.0.1', Tags: ['a'], Meta: { version: '1.0.0', min_up: '0' } };
const blocks = { Weights: { Passing: 1, Warning: 1 }, TaggedAddresses: { lan: { Address: '127.0.0.1', Port: 9 } } };
const nativeCheck = {
  type: 'http',
  target: 'http://127.0.0.1:9/',
  interval: 3_600,
  headers: { a: 'b' },
  method: 'GET',
};
const native = {
  ...validRegistration,
  name: 'web',
  id: 'a',
  metadata: { tags: ['a'], min_up: 0 },
  checks: [nativeCheck],
};

const writes: readonly (readonly [method: string, path: string, body: unknown])[] = [
  ['PUT', 'agent/service/register', withAll(fields.serviceFields, { Name: 'web', ...service, ...blocks })],
  ['PUT', 'agent/service/register', { Name: 'web', Check: withAll(fields.embeddedCheckFields, probe) }],
  ['PUT', 'agent/check/register', withAll(fields.standaloneCheckFields, { Name: 'c', ServiceID: 'web', TTL: '1h' })],
  ['PUT', 'agent/check/update/c', { Status: 'passing', Output: '' }],
  [
    'PUT',
    'catalog/register',
    withAll(fields.catalogRegistrationFields, {
      Node: 'db',
      Address: '127.0.0.1',
      Service: { Service: 'db', ...service, ...blocks },
      Check: withAll(fields.catalogCheckFields, { Name: 'c', ServiceID: 'web', Definition: probe }),
    }),
  ],
  ['PUT', 'catalog/deregister', withAll(fields.catalogRemovalFields, { Node: 'db', ServiceID: 'web' })],
  ['PUT', 'session/create', withAll(fields.sessionFields, { TTL: '1h' })],
  ['PUT', 'txn', [{ KV: withAll(['Flags', 'Index', 'Session'], { Verb: 'set', Key: 'a', Value: 'YQ==' }) }]],
  ['POST', 'services', withAll(['heartbeat_interval', 'permanent', 'capabilities'], native)],
  [
    'PATCH',
    'services/web/a',
    { version: '1.0.1', metadata: native.metadata, interfaces: { REST: 'http://127.0.0.1:9' } },
  ],
];

const consulParameters =
  'index dc filter near tag node-meta passing hash flags cas acquire separator enable note'.split(' ');
const consulReads =
  'agent/services agent/service/web catalog/service/web health/service/web health/state/any session/info/a kv/a';
const paths: readonly (readonly [method: string, path: string, parameters: readonly string[]])[] = [
  ...consulReads.split(' ').map((path) => ['GET', path, consulParameters] as const),
  ...['kv/a', 'agent/service/maintenance/web', 'agent/check/pass/c'].map(
    (path) => ['PUT', path, consulParameters] as const,
  ),
  ...endpoints
    // A watch does not end.
    .filter(({ path }) => !/watch|events/.test(path))
    .map((each) => [each.method, pathOf(each, { name: 'web', id: 'a' }).slice(1), each.query ?? []] as const),
];
const headerNames = [
  'content-type',
  'accept',
  'authorization',
  'idempotency-key',
  'if-match',
  'x-forwarded-for',
  'x-manifest-environment',
];

/** Consul gives these refusals the status 500, and its clients recognise some of them by that status and text. */
const refusalsOfConsul =
  /^(No path to datacenter|Missing (node registration|check)|missing session|Invalid Session TTL|Invalid Behavior|invalid session|This session would keep)/;

/** Yields copies of a value in which one part is odd. */
function* variantsOf(valid: unknown): Generator<unknown> {
  yield* values;
  if (typeof valid !== 'object' || valid === null) return;
  for (const [key, part] of Object.entries(valid)) {
    for (const odd of variantsOf(part))
      yield Array.isArray(valid) ? valid.with(Number(key), odd) : { ...valid, [key]: odd };
  }
}

type Sent = readonly [method: string, path: string, body?: string, headers?: Record<string, string>];

function* oddRequests(): Generator<Sent> {
  for (const [method, path, body] of writes) {
    for (const odd of variantsOf(body)) yield [method, path, JSON.stringify(odd)];
    for (const name of headerNames)
      for (const text of texts) yield [method, path, JSON.stringify(body), { [name]: text.replace(/[^ -~]/g, 'ä') }];
  }
  for (const [method, target, parameters] of paths) {
    const [path = ''] = target.split('?');
    for (const text of texts.map((each) => (each.includes('%') ? each : encodeURIComponent(each.toWellFormed())))) {
      yield [method, path.replace(/[^/]*$/, () => text)];
      // A read that waits for a later revision would take minutes.
      for (const name of parameters)
        yield [method, `${path}?${name}=${text}${/index|hash/.test(name) ? '&wait=1ms' : ''}`];
    }
  }
}

test.each(['member', 'host agent'])(
  'a %s responds to no odd input with an internal error',
  { timeout: 900_000 },
  async (kind) => {
    const [agentPort] = await freePorts(1);
    const { memberPort } = await startAgent({ ports: { http: agentPort, dns: -1 } });
    const url = `http://127.0.0.1:${kind === 'member' ? memberPort : agentPort}`;
    const send = (...[method, path, body, headers]: Sent) =>
      sendRaw(url, method, path, body, { 'content-type': 'application/json', ...headers });
    for (const [method, path, body] of writes) {
      const { status, text } = await send(method, path, JSON.stringify(body));
      if (kind === 'member') expect(status, `${path}: ${text}`).toBeLessThan(300);
    }
    const below = seededRandom(1);
    const failures: string[] = [];
    const known: Sent[] = [
      ['PUT', 'agent/service/register', '{"Name":"web","Port":"08080"}'],
      ['PUT', 'session/create', '{"TTL":"1h"}', { 'idempotency-key': 'ä' }],
    ];
    for (const sent of [...known, ...oddRequests().filter(() => below(isLongRun ? 4 : 80) === 0)]) {
      const { status, text } = await send(...sent);
      if (status === 500 && !refusalsOfConsul.test(text)) failures.push(`${JSON.stringify(sent)}: ${text}`);
    }
    expect(failures).toEqual([]);
  },
);
