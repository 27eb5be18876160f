import { describe, expect, test } from 'vitest';
import { shownService } from '../../../src/shared/model/consul/shown-service.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { instanceId } from '../../../src/shared/replicated/validation/registration-schemas.ts';
import { exportedInstances } from '../../../src/sync/kubernetes/exported-instances.ts';
import { importedSlices, isUpToDate } from '../../../src/sync/kubernetes/imported-slices.ts';
import type { EndpointSlice, Port, Service } from '../../../src/sync/kubernetes/objects.ts';
import { http, pod, record, service, slice } from './objects.ts';

describe('the export', () => {
  const web = service('web', {});
  const exported = (slices: readonly EndpointSlice[], of: Service = web) =>
    exportedInstances('k1', 'web', [{ service: of, slices }]);
  const one = [pod('web-1', '192.0.2.1')];

  test('gives a pod its target port, and the version and environment of its Service', () => {
    const labelled = service('web', { 'app.kubernetes.io/version': '1.2.3', 'chora-manifest/environment': 'staging' });
    expect(exported([slice('a', one)], labelled).instances).toEqual([
      {
        name: 'web',
        id: 'k1-shop-web-1',
        version: '1.2.3',
        interfaces: { REST: 'http://192.0.2.1:8080' },
        metadata: { kubernetes_namespace: 'shop', kubernetes_service: 'web', environment: 'staging' },
        status: 'up',
        draining: false,
      },
    ]);
  });

  test.each([
    ['true', true],
    ['false', undefined],
  ])('with the label for sharing set to %s, manifest_shared is %s', (value, shared) => {
    const { instances } = exported([slice('a', one)], service('web', { 'chora-manifest/shared': value }));
    expect(instances.map(({ metadata }) => metadata?.manifest_shared)).toEqual([shared]);
  });

  test.each(['latest', 'v1.2.3', '1.2'])('replaces the version %s', (version) => {
    const { instances } = exported([slice('a', one)], service('web', { 'app.kubernetes.io/version': version }));
    expect(instances[0]?.version).toBe('0.0.0');
  });

  test.each([
    [{ ready: false, serving: true, terminating: true }, 'up', true],
    [{ ready: false, serving: false, terminating: true }, 'unhealthy', true],
    [{ ready: true, serving: false }, 'unhealthy', false],
    [{ ready: false }, 'unhealthy', false],
  ])('maps the conditions %j to %s', (conditions, status, draining) => {
    expect(exported([slice('a', [pod('web-1', '192.0.2.1', conditions)])]).instances).toMatchObject([
      { status, draining },
    ]);
  });

  test.each<[readonly Port[], Record<string, string>]>([
    [[{ name: 'api', appProtocol: 'grpc', port: 1 }], { gRPC: '192.0.2.1:1' }],
    [[{ name: 'grpc', appProtocol: 'kubernetes.io/h2c', port: 1 }], { gRPC: '192.0.2.1:1' }],
    [[{ name: 'grpc-api', appProtocol: 'HTTP2', port: 1 }], { gRPC: '192.0.2.1:1' }],
    [[{ name: 'grpc-web', appProtocol: 'kubernetes.io/h2c', port: 1 }], { REST: 'http://192.0.2.1:1' }],
    [[{ name: 'https', port: 1 }], { REST: 'https://192.0.2.1:1' }],
    [[{ name: '', port: 1 }], { TCP: 'tcp://192.0.2.1:1' }],
    [[{ name: 'dns', protocol: 'UDP', port: 1 }], { dns: 'udp://192.0.2.1:1' }],
    [
      [
        { name: 'http-metrics', port: 1 },
        { name: 'web', port: 2 },
      ],
      { REST: 'http://192.0.2.1:2', 'http-metrics': 'http://192.0.2.1:1' },
    ],
  ])('maps the ports %j', (ports, interfaces) => {
    expect(exported([slice('a', one, { ports })]).instances[0]?.interfaces).toEqual(interfaces);
  });

  test.each([
    ['postgres metrics', null, 1, undefined],
    ['grpc http-metrics', null, 1, 2],
    ['grpc http', null, 1, 2],
    ['http-web http-admin', null, 1, 1],
    ['amqp epmd dist http-stats', null, 1, 4],
    ['http-metrics web', null, 2, 2],
    ['http http-admin', 'http-admin', 2, 2],
    ['https http', null, 1, 2],
    ['postgres metrics', '82', 2, undefined],
  ])('chooses the main port among "%s" with the label %s', (names, label, main, rest) => {
    const ports = names.split(' ').map((name, at) => ({ name, port: at + 1 }));
    const spec = { ports: ports.map(({ name, port }) => ({ name, port: 80 + port })) };
    const of = service('web', label ? { 'chora-manifest/port': label } : {}, spec);
    const { instances, problems } = exported([slice('a', one, { ports: ports.toReversed() })], of);
    const interfaces = Object.fromEntries(Object.entries(instances[0]?.interfaces ?? {}).sort());
    expect(shownService({ registration: { ...instances[0], interfaces } } as Instance)?.port).toBe(main);
    expect([interfaces.REST, problems]).toEqual([rest && `http://192.0.2.1:${rest}`, []]);
  });

  test('explains a label that names no port, and still exports the Service', () => {
    expect(exported([slice('a', one)], service('web', { 'chora-manifest/port': 'sql' }))).toMatchObject({
      instances: [{ interfaces: { REST: 'http://192.0.2.1:8080' } }],
      problems: [expect.stringMatching(/no port "sql".*one of its ports: http/)],
    });
  });

  test('explains a Service without a selector whose endpoints lack the label', () => {
    const manual = service('web', {}, { selector: {} });
    expect(exported([], manual).problems).toEqual([expect.stringContaining('give them this label too')]);
    expect([exported([slice('a', one)], manual).problems, exported([]).problems]).toEqual([[], []]);
  });

  test("joins the slices of a pod, with the Service's first address family and the pod's better state", () => {
    const slices = [
      slice('a', one),
      slice('b', [pod('web-1', '2001:db8::9', { ready: false })], { addressType: 'IPv6' }),
      slice('c', [pod('web-1', '2001:db8::1')], { addressType: 'IPv6' }),
    ];
    const { instances } = exported(slices, service('web', {}, { ipFamilies: ['IPv6', 'IPv4'] }));
    expect(instances).toMatchObject([{ status: 'up', interfaces: { REST: 'http://[2001:db8::1]:8080' } }]);
  });

  test('gives valid and distinct ids to pods with long, dotted or ambiguous names', () => {
    const names = ['a.b', 'a-b', 'b-c', `${'x'.repeat(252)}1`, `${'x'.repeat(252)}2`];
    const { instances } = exportedInstances('k1', 'web', [
      {
        service: web,
        slices: [
          slice(
            'a',
            names.map((name) => pod(name, '192.0.2.1')),
          ),
        ],
      },
      { service: service('web', {}, {}, 'shop-b'), slices: [slice('a', [pod('c', '192.0.2.2')])] },
    ]);
    expect(new Set(instances.map(({ id }) => instanceId.parse(id))).size).toBe(6);
  });

  test('exports the address of a load balancer with the port of the Service, and the state of its best pod', () => {
    const pending = service('web', {}, { type: 'LoadBalancer' });
    expect(exported([slice('a', one)], pending)).toEqual({
      instances: [],
      skipped: { count: 1, example: expect.stringContaining('the Service shop/web is not exported') },
      problems: [expect.stringContaining('no address yet')],
    });
    const balanced = { ...pending, status: { loadBalancer: { ingress: [{ hostname: 'lb.example.com' }] } } };
    expect(exported([slice('a', one)], balanced).instances).toMatchObject([
      { interfaces: { REST: 'http://lb.example.com:80' }, status: 'up', draining: false },
    ]);
    expect(exported([], balanced).instances).toMatchObject([{ status: 'unhealthy' }]);
  });

  test('skips the slices that a sync has written', () => {
    const { slices } = importedSlices('k2', service('web', { 'chora-manifest/import': 'db' }), [
      record('a', '192.0.2.1:1'),
    ]);
    expect(slices).toHaveLength(1);
    expect(exported(slices).instances).toEqual([]);
  });

  test('explains a label that is no name of a service, and endpoints without a port', () => {
    expect(exportedInstances('k1', 'Web_1', [{ service: web, slices: [slice('a', one)] }])).toEqual({
      instances: [],
      skipped: { count: 1, example: expect.stringContaining('the Service shop/web is not exported') },
      problems: [expect.stringMatching(/shop\/web .* "Web_1".* lowercase/)],
    });
    expect(exported([slice('a', one, { ports: null })]).problems).toEqual([expect.stringContaining('without a port')]);
  });
});

describe('the import', () => {
  const label = { 'chora-manifest/import': 'db' };
  const db = service('db', label);
  const endpointsOf = (records: readonly InstanceRecord[], of = db) =>
    importedSlices('k1', of, records).slices.flatMap(({ ports, endpoints }) =>
      (endpoints ?? []).map(({ addresses, conditions: is }) => {
        const state = is?.ready ? 'ready' : is?.terminating && is.serving ? 'terminating' : 'not ready';
        return `${ports?.[0]?.name} ${addresses} ${ports?.[0]?.port} ${state}`;
      }),
    );

  test('writes one slice for each address family and port number, which the Service owns', () => {
    const records = ['192.0.2.1:1', '192.0.2.2:1', '192.0.2.3:2', '[2001:DB8:0::1]:1'].map((at) => record(at, at));
    const { slices } = importedSlices('k1', db, records);
    expect(
      slices.map(({ addressType, endpoints }) => `${addressType} ${endpoints?.map(({ addresses }) => addresses)}`),
    ).toEqual(['IPv4 192.0.2.1,192.0.2.2', 'IPv4 192.0.2.3', 'IPv6 2001:db8::1']);
    expect(new Set(slices.map(({ metadata }) => metadata.name)).size).toBe(3);
    expect(slices[0]?.metadata.ownerReferences).toMatchObject([{ kind: 'Service', uid: 'uid-db' }]);
  });

  test('uses unknown instances only if none is up, and lets draining instances terminate', () => {
    const others = [
      record('b', '192.0.2.2:1', { status: 'unknown' }),
      record('c', '192.0.2.3:1', { draining: true }),
      record('d', '192.0.2.4:1', { status: 'unhealthy', draining: true }),
    ];
    const rest = ['http 192.0.2.3 1 terminating', 'http 192.0.2.4 1 not ready'];
    expect(endpointsOf([record('a', '192.0.2.1:1'), ...others])).toEqual([
      'http 192.0.2.1 1 ready',
      'http 192.0.2.2 1 not ready',
      ...rest,
    ]);
    expect(endpointsOf(others)).toEqual(['http 192.0.2.2 1 ready', ...rest]);
  });

  test.each([
    '127.0.0.1',
    '0.0.0.0',
    '169.254.1.1',
    '224.0.0.1',
    '[::1]',
    '[fe80::1]',
    '[::ffff:127.0.0.1]',
    'db.example.com',
  ])('omits the address %s, and explains why', (host) => {
    const records = [record('bad', `${host}:1`), record('good', '192.0.2.1:1')];
    expect(endpointsOf(records)).toEqual(['http 192.0.2.1 1 ready']);
    expect(importedSlices('k1', db, records).problems).toEqual([expect.stringMatching(/db\/bad: .* Register an /)]);
  });

  test('chooses the interface by the name or the protocol of each port', () => {
    const interfaces = { REST: 'http://192.0.2.1:1', gRPC: '192.0.2.1:2', Admin: 'tcp://192.0.2.1:3' };
    const ports = [http, { name: 'api', appProtocol: 'grpc' }, { name: 'admin' }, { name: 'other' }];
    expect(endpointsOf([record('a', '', { interfaces })], service('db', label, { ports }))).toEqual([
      'http 192.0.2.1 1 ready',
      'api 192.0.2.1 2 ready',
      'admin 192.0.2.1 3 ready',
    ]);
    expect(endpointsOf([record('a', '', { interfaces: { gRPC: '192.0.2.1:2' } })])).toEqual([]);
    expect(endpointsOf([record('a', '', { interfaces: { SQL: 'postgres://192.0.2.1:2' } })])).toHaveLength(1);
  });

  test('leads the only port to the main interface of an instance', () => {
    const interfaces = { metrics: 'tcp://192.0.2.1:1', postgres: 'tcp://192.0.2.1:2' };
    const records = [record('a', '', { interfaces, metadata: { main_interface: 'postgres' } })];
    expect(endpointsOf(records, service('db', label, { ports: [{ name: 'sql' }] }))).toEqual(['sql 192.0.2.1 2 ready']);
  });

  test('warns about instances of an address family that the Service lacks', () => {
    const records = [record('a', '192.0.2.1:1'), record('b', '[2001:db8::1]:1')];
    const problemsWith = (...ipFamilies: string[]) =>
      importedSlices('k1', service('db', label, { ipFamilies }), records).problems;
    expect(problemsWith('IPv4')).toEqual([expect.stringContaining('no traffic to its IPv6 instances')]);
    expect(problemsWith('IPv4', 'IPv6')).toEqual([]);
  });

  test('omits the instances of its own source and of other environments', () => {
    const metadata = { environment: 'staging' } as const;
    const records = [
      record('a', '192.0.2.1:1', { source: 'k1', metadata }),
      record('b', '192.0.2.2:1', { source: 'k2', metadata }),
      record('c', '192.0.2.3:1'),
    ];
    const staging = service('db', { ...label, 'chora-manifest/environment': 'staging' });
    expect(endpointsOf(records, staging)).toEqual(['http 192.0.2.2 1 ready']);
  });

  test.each([
    [undefined, [1]],
    ['production', []],
    ['staging', [2]],
    ['staging-qa', [3]],
    ['staging-uat', []],
    ['pr-12-on-staging', [4]],
    ['pr-13-on-staging', [2]],
    ['ann-on-staging-qa', [3]],
    ['qa', []],
  ])('imports for the environment %s only the instances %j', (environment, numbers) => {
    const places = [undefined, 'staging', 'staging-qa', 'pr-12-on-staging'] as const;
    const records = places.map((environment, at) =>
      record(`i${at}`, `192.0.2.${at + 1}:1`, { metadata: environment ? { environment } : {} }),
    );
    const importing = service('db', { ...label, ...(environment && { 'chora-manifest/environment': environment }) });
    expect(endpointsOf(records, importing)).toEqual(numbers.map((number) => `http 192.0.2.${number} 1 ready`));
  });

  test('says why the label production imports nothing from a production without labels', () => {
    const importing = service('db', { ...label, 'chora-manifest/environment': 'production' });
    const unlabelled = record('a', '192.0.2.1:1');
    const labelled = record('b', '192.0.2.2:1', { metadata: { environment: 'production' } });
    expect(importedSlices('k1', importing, [unlabelled]).problems).toEqual([
      expect.stringContaining('Remove the label, or register the instances in production.'),
    ]);
    expect(importedSlices('k1', importing, [unlabelled, labelled]).problems).toEqual([]);
  });

  test.each([
    [undefined, 'production'],
    ['pr-12-on-staging', 'pr-12-on-staging'],
  ])('imports nothing of staging for the environment %s while %s claims the service', (environment, claimant) => {
    // The record still names the claim after its end, because that end changes no record.
    const claims = [claimant, 'staging'];
    const records = [record('s', '192.0.2.1:1', { metadata: { environment: 'staging' }, claims })];
    const importing = service('db', { ...label, ...(environment && { 'chora-manifest/environment': environment }) });
    const endpoints = (current?: string[]) =>
      importedSlices('k1', importing, records, current).slices.flatMap((each) => each.endpoints ?? []);
    expect(endpoints(claims)).toEqual([]);
    expect(endpoints()).toMatchObject([{ addresses: ['192.0.2.1'] }]);
  });

  test('imports only the shared instances of production into another environment', () => {
    const records = [record('a', '192.0.2.1:1'), record('b', '192.0.2.2:1', { metadata: { manifest_shared: true } })];
    const staging = service('db', { ...label, 'chora-manifest/environment': 'staging' });
    expect(endpointsOf(records, staging)).toEqual(['http 192.0.2.2 1 ready']);
  });

  test('splits more than 1,000 endpoints into several slices', () => {
    const records = Array.from({ length: 1_001 }, (_, i) => record(`i${i}`, `10.0.${i >> 8}.${i & 255}:1`));
    expect(importedSlices('k1', db, records).slices.map(({ endpoints }) => endpoints?.length)).toEqual([1_000, 1]);
  });

  test('never writes for a Service with a selector', () => {
    const selecting = service('db', label, { selector: { app: 'db' } });
    expect(importedSlices('k1', selecting, [record('a', '192.0.2.1:1')])).toEqual({
      slices: [],
      problems: [expect.stringContaining('Remove the selector')],
    });
  });

  test('finds a slice outdated if its Service was created again', () => {
    const sliceOf = (of: Service) => importedSlices('k1', of, [record('a', '192.0.2.1:1')]).slices[0] as EndpointSlice;
    expect(isUpToDate(sliceOf(db), sliceOf(db))).toBe(true);
    expect(isUpToDate(sliceOf(db), sliceOf({ ...db, metadata: { ...db.metadata, uid: 'new' } }))).toBe(false);
  });
});
