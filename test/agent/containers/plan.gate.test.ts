import { expect, test } from 'vitest';
import { ComposeNames } from '../../../src/agent/containers/compose.ts';
import type { InspectedContainer, Labels } from '../../../src/agent/containers/engine.ts';
import { type PlanContext, planOf } from '../../../src/agent/containers/plan.ts';
import { parseService } from '../../../src/shared/consul/definitions.ts';
import { toRegistration } from '../../../src/shared/consul/mapping.ts';
import { composed, type Published, running } from './served-engine.ts';

const nodeAddress = '10.0.0.4';
const web = { 'manifest.service': 'web' };
const one = { '80/tcp': ['0.0.0.0 8080'] };
const two = { ...one, '90/tcp': ['0.0.0.0 9090'] };

/** Returns what a member makes of the container's services. */
function registered(
  container: InspectedContainer,
  context: Partial<PlanContext> = {},
): ReturnType<typeof toRegistration>['body'][] {
  const plan = planOf(container, { nodeAddress, ...context });
  if (plan.kind !== 'services') throw new Error(JSON.stringify(plan));
  return plan.services.map(({ body }) => toRegistration(parseService(body, 'node', nodeAddress)).body);
}

test.each<[Labels, Published, Labels]>([
  [{}, { '80/tcp': [':: 8081', '0.0.0.0 8080'], '443/tcp': null }, { TCP: '10.0.0.4:8080' }],
  [{}, { '53/tcp': [' 5353'], '53/udp': [' 5353'] }, { TCP: '10.0.0.4:5353' }],
  [{}, { '80/tcp': ['127.0.0.1 81', '10.1.0.4 82'] }, { TCP: '10.1.0.4:82' }],
  [{ 'manifest.port': '90' }, two, { TCP: '10.0.0.4:9090' }],
  [{ 'manifest.address': 'web.example' }, one, { TCP: 'web.example:8080' }],
  [{ 'manifest.network': 'back', ...composed('web') }, one, { TCP: '172.18.0.2:80' }],
  [
    { 'manifest.port.rest': '80', 'manifest.port.gRPC': '90' },
    two,
    { REST: 'http://10.0.0.4:8080', gRPC: '10.0.0.4:9090' },
  ],
  [{ 'manifest.port.REST': '80', 'manifest.port.gRPC': '90' }, one, { REST: 'http://10.0.0.4:8080' }],
])('the labels %j and the ports %j give the interfaces %j', (labels, ports, interfaces) => {
  expect(registered(running('a', { ...web, ...labels }, ports))[0]?.interfaces).toEqual(interfaces);
});

test("a container in the host's network has the node's address", () => {
  const container = { ...running('a', { ...web, 'manifest.port': '81' }), HostConfig: { NetworkMode: 'host' } };
  expect(registered(container)[0]?.interfaces).toEqual({ TCP: '10.0.0.4:81' });
});

test.each<Published>([{}, { '80/tcp': null, '90/tcp': null }, { '80/tcp': ['127.0.0.1 8080'] }])(
  'the ports %j give no address',
  (ports) => {
    expect(registered(running('a', web, ports))[0]?.metadata).toEqual({
      manifest_no_address: 'true',
      manifest_no_address_reason: expect.stringContaining('published'),
    });
  },
);

test.each([
  [nodeAddress, { manifest_no_address: 'true', manifest_no_address_reason: expect.stringContaining('published') }],
  ['127.0.0.1', {}],
])('a port on loopback with the labelled address %s gives the metadata %j', (address, metadata) => {
  const container = running('a', { ...web, 'manifest.address': address }, { '80/tcp': ['127.0.0.1 8080'] });
  expect(registered(container)[0]?.metadata).toEqual(metadata);
});

test.each([
  ['host:5000/web:v2.1.0@sha256:ab', '2.1.0'],
  ['web:latest', '0.0.0'],
])('the image %s has the version %s', (Image, version) => {
  expect(registered(running('a', web, one, { Image }))[0]?.version).toBe(version);
});

test('a probe goes to the container, whatever address a label names', () => {
  const labels = { ...web, 'manifest.address': 'other.example', 'manifest.check.http': '/health' };
  expect(registered(running('a', labels, one))[0]?.checks).toMatchObject([
    { target: 'http://10.0.0.4:8080/health', disable_redirects: true },
  ]);
});

test.each([
  ['plaintext', false],
  ['tls', true],
])('the label for a ping with %s probes the gRPC port', (value, tls) => {
  const labels = { ...web, 'manifest.port.rest': '80', 'manifest.port.grpc': '90', 'manifest.check.h2ping': value };
  expect(registered(running('a', labels, two))[0]?.checks).toMatchObject([
    { type: 'h2ping', target: '10.0.0.4:9090', tls },
  ]);
});

test.each([
  ['qa', 'staging'],
  ['staging-qa', 'staging-qa'],
  ['PR-12-on-staging', 'pr-12-on-staging'],
])('the label for the environment %s puts a container into %s', (label, environment) => {
  const [service] = registered(running('a', { ...web, 'manifest.environment': label }, one));
  expect(service?.metadata.environment).toBe(environment);
});

test.each([
  ['manifest.servce', 'web'],
  ['manifest.service', 'web, api'],
  ['manifest.port', '8080:80'],
  ['manifest.version', 'latest'],
  ['manifest.environment', 'stagin'],
  ['manifest.min_up', 'two'],
  ['manifest.dependencies', 'db cache'],
  ['manifest.network', 'front'],
  ['manifest.address', 'web:80'],
  ['manifest.check.http', '@other.example/'],
  ['manifest.check.h2ping', 'true'],
  ['manifest.ignore', 'perhaps'],
  ['manifest.meta.manifest_node', 'other'],
  ['manifest.meta.note', 'x'.repeat(513)],
  ['SERVICE_CHECK_SCRIPT', 'true'],
  ['SERVICE_CHECK_INTERVAL', '10'],
])('a wrong label %s is named', (key, value) => {
  expect(planOf(running('a', { SERVICE_NAME: 'web', [key]: value }, one), { nodeAddress })).toEqual({
    kind: 'wrong',
    problem: expect.stringContaining(`"${key}"`),
  });
});

test.each<Labels>([
  { 'manifest.service': '' },
  { ...web, 'manifest.ignore': 'true' },
  { ...web, 'com.docker.compose.oneoff': 'True' },
  { SERVICE_NAME: 'web', SERVICE_IGNORE: 'always' },
])('a container with the labels %j is skipped', (labels) => {
  expect(planOf(running('a', labels, one), { nodeAddress }).kind).toBe('skipped');
});

test("registrator's labels make a service for each port", () => {
  const labels = {
    SERVICE_NAME: 'web',
    SERVICE_TAGS: 'a,b',
    SERVICE_90_NAME: 'admin',
    SERVICE_90_TEAM: 'ops',
    SERVICE_90_CHECK_TCP: 'true',
    SERVICE_CHECK_INTERVAL: '3s',
    SERVICE_99_IGNORE: '1',
  };
  expect(registered(running('a', labels, { ...two, '99/tcp': [' 99'] }))).toMatchObject([
    { name: 'web-80', interfaces: { TCP: '10.0.0.4:8080' }, metadata: { tags: ['a', 'b'] }, checks: [] },
    { name: 'admin', metadata: { team: 'ops' }, checks: [{ type: 'tcp', target: '10.0.0.4:9090', interval: 3 }] },
  ]);
});

test('variables count only on request, and only the known ones', () => {
  const Env = ['SERVICE_NAME=web', 'SERVICE_TAGS=old', 'SERVICE_PASSWORD=hunter2'];
  const container = running('a', { SERVICE_TAGS: 'new' }, one, { Env });
  expect(planOf(container, { nodeAddress }).kind).toBe('skipped');
  expect(registered(container, { readsVariables: true })[0]?.metadata).toEqual({ tags: ['new'] });
});

test('dependencies are the registered names of lasting services in the same project', () => {
  const names = new ComposeNames();
  names.learn(running('a', { ...composed('db'), 'manifest.service': 'postgres' }));
  names.learn(running('b', { ...composed('db', '', 'blog'), 'manifest.service': 'mysql' }));
  names.learn(running('c', { ...composed('migrate'), 'manifest.service': 'migrate' }));
  names.learn(running('d', composed('cache')));
  const needs = composed(
    'web',
    'db:service_healthy:false,cache:service_started,migrate:service_completed_successfully',
  );
  const dependenciesWith = (labels: Labels) =>
    registered(running('e', { ...web, ...needs, ...labels }), { namesOf: names.namesOf })[0]?.metadata.dependencies;
  expect(dependenciesWith({})).toEqual(['postgres']);
  expect(dependenciesWith({ 'manifest.dependencies': 'mail' })).toEqual(['mail']);
  expect(dependenciesWith({ 'manifest.dependencies': '' })).toBeUndefined();
});

test.each<[string, Labels, Published, string[], number | undefined, boolean]>([
  ['bridge', {}, { '80/tcp': [':: 8080'] }, [], undefined, true],
  ['bridge', { 'manifest.address': 'fd00::4' }, { '80/tcp': [':: 8080'] }, [], 8080, false],
  ['bridge', {}, {}, ['80/tcp'], undefined, false],
  ['host', {}, {}, ['80/tcp'], 80, false],
  ['host', {}, {}, ['80/udp'], undefined, true],
  ['host', { 'manifest.check.http': '/' }, {}, ['80/tcp'], 80, false],
  ['container:pod', {}, one, ['5432/tcp'], undefined, false],
  ['container:pod', {}, two, ['90/tcp'], 9090, false],
])(
  'the network %s with %j, %j and EXPOSE %j gives the port %s',
  (NetworkMode, labels, ports, exposed, port, alarms) => {
    const ExposedPorts = Object.fromEntries(exposed.map((key) => [key, {}]));
    const container = { ...running('a', { ...web, ...labels }, ports, { ExposedPorts }), HostConfig: { NetworkMode } };
    const plan = planOf(container, { nodeAddress });
    const services = plan.kind === 'services' ? plan.services : [];
    expect(services.map(({ body, addressProblem }) => [body.Port, !!addressProblem])).toEqual([[port, alarms]]);
  },
);

test("several exposed ports in the host's network need a choice", () => {
  const container = running('a', web, {}, { ExposedPorts: { '80/tcp': {}, '90/tcp': {} } });
  expect(planOf({ ...container, HostConfig: { NetworkMode: 'host' } }, { nodeAddress }).kind).toBe('wrong');
});
