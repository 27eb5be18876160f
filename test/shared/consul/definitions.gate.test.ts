import { expect, test } from 'vitest';
import { parseCheck, parseCheckUpdate, parseService } from '../../../src/shared/consul/definitions.ts';
import { healthEntries, probeOf, registrationOf } from '../../../src/shared/consul/imported.ts';
import { toDefinition, toRegistration } from '../../../src/shared/consul/mapping.ts';
import { nativeName } from '../../../src/shared/model/consul/native-names.ts';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import { parseRegistration } from '../../../src/shared/model/validation/instance-requests.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { maxTtlSeconds } from '../../../src/shared/replicated/records.ts';
import { SimulatedRandom } from '../../simulation/random.ts';

const parse = (body: unknown) => parseService(body, '10.0.0.7', '10.0.0.7');

function registered(body: unknown) {
  const { body: native, compat } = toRegistration(parse(body));
  return { ...parseRegistration(native, defaultTtlPolicy, () => ''), compat };
}

const http = { HTTP: 'https://u:p%40@web/health', Interval: '5s', Timeout: '1m', Header: { Accept: ['a', 'b'] } };

const complete = {
  ID: 'web:1',
  Name: 'My_Web',
  Address: 'web',
  Port: 443,
  Tags: ['blue', 'rule=Host(`a`)', 'version=1.2.3'],
  Meta: { environment: 'qa', team: 'shop' },
  Weights: { Passing: 3, Warning: 1 },
  EnableTagOverride: true,
  TaggedAddresses: { grpc: { Address: 'grpc://web:9001', Port: 9_001 } },
  Ports: [{ Name: 'admin', Port: 9_002, Default: false }],
  Check: { TTL: '30s', Status: 'passing', DeregisterCriticalServiceAfter: '1s' },
  Checks: [http, { GRPC: ':9001/web', GRPCUseTLS: true, Interval: 2e8 }],
};

test('a service becomes a permanent instance, with what is valid there', () => {
  const registration = registered(complete);
  expect(registration).toMatchObject({
    name: 'my-web',
    id: expect.stringMatching(/^web-1-[\da-f]{12}$/),
    version: '1.2.3',
    interfaces: { REST: 'https://web:443', admin: 'web:9002' },
    permanent: true,
    ttl: { unhealthy_after: 30 },
    checks: [
      { id: 'service:web:1:1', type: 'ttl', remove_after: 60 },
      {
        target: 'https://web/health',
        timeout: 60,
        headers: { Authorization: `Basic ${btoa('u:p@')}`, Accept: 'a, b' },
      },
      { type: 'grpc', target: 'localhost:9001/web', tls: true, interval: 1 },
    ],
  });
  expect(registration.metadata).toEqual({
    environment: 'staging',
    team: 'shop',
    tags: expect.not.arrayContaining(['rule=Host(`a`)']),
  });
});

test('null is absent, and keys have any case', () => {
  const body = { name: 'web', ID: null, META: { a: null }, check: null, Checks: [null, {}], enable_tag_override: true };
  expect(parse(body)).toEqual(parse({ Name: 'web', EnableTagOverride: true }));
});

const tcp = { TCP: 'web:1', Interval: '2s' };

test.each([
  [{ HealthCheck: { TTL: '30s' } }, 'unknown field "HealthCheck". Did you mean "Check"?'],
  [{ Tag: ['a'] }, 'unknown field "Tag". Did you mean "Tags"?'],
  [{ Colour: '' }, 'unknown field "Colour". Omit it, or check its spelling.'],
  [{ check: { id: 'a', ttl: '30s' } }, 'unknown field "id" in Check. Did you mean "CheckID"?'],
  [{ Checks: [tcp, { Intervall: '' }] }, 'unknown field "Intervall" in Checks.1.'],
  [{ Weights: { Passing: 1, Warn: 1 } }, 'unknown field "Warn" in Weights.'],
  [{ Ports: [{ Number: 1 }] }, 'unknown field "Number" in Ports.0.'],
  [{ TaggedAddresses: { lan: { Host: 'a' } } }, 'unknown field "Host" in TaggedAddresses.*.'],
  [{ Connect: { Sidecar: {} } }, 'unknown field "Sidecar" in Connect.'],
  [{ Locality: { Rack: 'a' } }, 'unknown field "Rack" in Locality.'],
])('a service with %j is refused', (more, message) => {
  expect(() => parse({ Name: 'web', ...more })).toThrow(message);
});

test.each([
  { ServiceID: 'other' },
  { service_id: 'other' },
  { DeregisterCriticalServiceAfter: '-1s' },
  { Timeout: -1e9, TTL: '-5m' },
  { Interval: '+2s' },
])('%j changes nothing in the check of a service', (more) => {
  expect(parse({ Name: 'web', Check: { ...tcp, ...more } })).toEqual(parse({ Name: 'web', Check: tcp }));
});

test('a check with only a ServiceID is no check, and a negative interval is no interval', () => {
  expect(parse({ Name: 'web', Check: { ServiceID: 'web' } }).checks).toEqual([]);
  expect(() => parse({ Name: 'web', Check: { ...tcp, Interval: '-2s' } })).toThrow('set TTL, or Interval');
});

test('a check and the update of a check are refused with an unknown field', () => {
  expect(() => parseCheck({ ...tcp, Name: 'a', Service: 'web' })).toThrow('unknown field "Service"');
  expect(() => parseCheckUpdate({ Status: 'passing', Note: 'a' })).toThrow('unknown field "Note"');
});

test('fields that only other releases of Consul have, or that only its reads have, are accepted', () => {
  const scope = { Token: 't', Namespace: 'default', Partition: 'default' };
  const check = { ...tcp, TCPUseTLS: false, OutputMaxSize: 9, Shell: '', H2PingUseTLS: false, Script: '', Args: [] };
  const newer = { SocketPath: '', Locality: { Region: 'a', Zone: 'b' }, AI: {}, Proxy: {}, ProxyDestination: '' };
  const read = { Service: 'web', PeerName: '', Datacenter: 'dc1', CreateIndex: 1, ModifyIndex: 1, ContentHash: 'a' };
  expect(parse({ Name: 'web', ...scope, ...newer, ...read, Check: check })).toEqual(parse({ Name: 'web', Check: tcp }));
  expect(parseCheck({ ID: 'a', Name: 'a', ServiceID: 'web', ...scope, ...check }).serviceId).toBe('web');
});

test.each([
  [
    { FailuresBeforeCritical: 5, FailuresBeforeWarning: 2, success_before_passing: 3 },
    { failures_before_critical: 5, failures_before_warning: 2, success_before_passing: 3 },
  ],
  [{ FailuresBeforeCritical: 1, FailuresBeforeWarning: 4, SuccessBeforePassing: -1 }, {}],
  [{ FailuresBeforeCritical: 1e6, FailuresBeforeWarning: 0 }, { failures_before_critical: 65_535 }],
  [{ Timeout: '9999h' }, { timeout: maxTtlSeconds }],
])('a check with %j is stored with %j', (given, expected) => {
  expect(registered({ Name: 'web', Check: { ...tcp, ...given } }).checks).toEqual([
    { id: 'service:web', type: 'tcp', target: 'web:1', interval: 2, timeout: 10, ...expected },
  ]);
});

test('the import keeps the thresholds and the timeout that Consul shows in a definition', () => {
  const Definition = { ...tcp, Timeout: '8s', FailuresBeforeCritical: 3, SuccessBeforePassing: 2 };
  const Checks = [{ CheckID: 'a', Status: 'passing', Definition }];
  const [entry] = healthEntries.parse([{ Node: { Address: 'n' }, Service: { ID: 'web', Service: 'web' }, Checks }]);
  const copies = entry?.Checks.flatMap((check) => probeOf(check, 'n') ?? []) ?? [];
  expect(registered(entry && registrationOf(entry, copies)).checks).toMatchObject([
    { timeout: 8, failures_before_critical: 3, success_before_passing: 2 },
  ]);
});

test('long names stay apart', () => {
  const names = ['a', 'b'].map((end) => nativeName('x'.repeat(100) + end));
  expect(new Set(names).size).toBe(2);
  expect(names.map(({ length }) => length)).toEqual([64, 64]);
});

const texts = ['', ' ', '-', '1', 'Ü', '😀', 'a/b', '[::1]', 'fd00::1', 'x'.repeat(200), 'constructor', '1s', 'true'];
const values: unknown[] = [
  ...texts,
  null,
  true,
  0,
  -1,
  1.5,
  70_000,
  1e300,
  [],
  [null],
  [[]],
  {},
  { toString: 1 },
  '\ud800',
];

function mutated(value: unknown, random: SimulatedRandom): unknown {
  if (random.chance(0.03)) return values[random.integer(values.length)];
  if (Array.isArray(value)) return value.map((each) => mutated(each, random));
  if (typeof value !== 'object' || value === null) return value;
  const entries = Object.entries(value).filter(() => random.chance(0.95));
  return Object.fromEntries(entries.map(([key, each]) => [key, mutated(each, random)]));
}

test.each([
  ['service', complete, registered],
  ['check', { ...http, Name: 'a', ServiceID: 'web' }, parseCheck],
  ['update', { Status: 'warning', Output: 'a' }, parseCheckUpdate],
])('any body of a %s is accepted, or refused with a reason', (name, valid, parser) => {
  const random = new SimulatedRandom(name);
  const outcomes = new Set<unknown>();
  for (let round = 0; round < 1_000; round++) {
    const body = mutated(valid, random);
    try {
      parser(body);
      outcomes.add('accepted');
    } catch (error) {
      outcomes.add(error instanceof RegistryError ? 'refused' : `${error} for ${JSON.stringify(body)}`);
    }
  }
  expect(outcomes).toEqual(new Set(['accepted', 'refused']));
});

test('any name, address, tag and meta makes a valid instance, from which the service comes back', () => {
  const random = new SimulatedRandom('texts');
  const text = () => random.pick(texts);
  const keys = ['version', 'secure', 'environment', 'tags', 'dependencies', 'description', 'constructor'];
  for (let round = 0; round < 300; round++) {
    const own = { Name: text() || 'web', ID: text(), Address: text(), Port: random.pick([0, 80]), Tags: [text()] };
    const body = { ...complete, ...own, Meta: { [random.pick(keys)]: text() } };
    const registration = registered(body);
    const { checks, ...service } = parse(body);
    expect(toDefinition(registration)).toMatchObject({ ...service, checks: checks.map(({ name }) => ({ name })) });
  }
});

test('reads Meta.dependencies as names with commas between them', () => {
  const needs = (dependencies: string) => registered({ Name: 'shop', Meta: { dependencies } }).metadata.dependencies;
  expect(needs('pg, My_Cache,,pg')).toEqual(['pg', 'my-cache']);
  expect(needs(' ')).toBeUndefined();
});
