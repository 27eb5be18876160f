import { once } from 'node:events';
import http2, { type IncomingHttpHeaders } from 'node:http2';
import { status as grpcStatus } from '@grpc/grpc-js';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { errorTable } from '../../../../src/server/api/error-table.ts';
import { serviceOf } from '../../../../src/shared/grpc-messages/protocol.ts';
import { RegistryError } from '../../../../src/shared/replicated/errors.ts';
import { badRegistrations, registrationWith, validRegistration } from '../bad-input-cases.ts';
import { Conversation } from '../http/conversation.ts';
import { type GrpcTestServer, startGrpc, type TestServerSettings } from '../servers.ts';
import { metadataOf, RawClient, requestBeside } from './grpc-calls.ts';

const registry = 'manifest.v1.Registry';
const target = { name: 'billing', id: 'billing-1' } as const;

let server: GrpcTestServer;
let raw: RawClient;

async function start(settings: TestServerSettings = {}): Promise<void> {
  server = await startGrpc(settings);
  raw = new RawClient(server.address);
}

async function stop(): Promise<void> {
  raw.close();
  await server.close();
}

/** A server for each test. */
function eachWith(settings: TestServerSettings = {}): void {
  beforeEach(async () => {
    await start(settings);
    return stop;
  });
}

const register = (change: Readonly<Record<string, unknown>> = {}) =>
  raw.call(`${registry}/Register`, registrationWith(change));

describe('gRPC answers', () => {
  eachWith();

  test('every call of a life from registration to deregistration', async () => {
    const registered = await register({ metadata: { tags: ['a'], deep: [1, null, { x: true }] } });
    expect(registered).toMatchObject({ response: { ...target, lease_id: 1, revision: 1, created: true } });
    expect(await register()).toMatchObject({ response: { lease_id: 2, created: false } });
    expect(await raw.call(`${registry}/Heartbeat`, { ...target, lease_id: 2 })).toMatchObject({
      response: { status: 'up', lease_renewed: true, ttl_remaining: 30 },
    });
    expect(await raw.call(`${registry}/Heartbeats`, { instances: [target, { ...target, id: 'x' }] })).toMatchObject({
      response: { renewed: 1, failed: [{ name: 'billing', id: 'x', error: 'service_not_found' }] },
    });
    expect(await raw.call(`${registry}/GetService`, { name: 'billing' })).toMatchObject({
      response: { instances: [{ ...validRegistration, status: 'up' }], revision: 2, leader: 'node-1' },
    });
    const stale = await raw.call(`${registry}/ListServices`, { consistency: 'stale', filter: { tags: ['a'] } });
    expect(stale).toMatchObject({ response: { instances: [], total: 0, staleness: 0.007 } });
    expect(await raw.call(`${registry}/Deregister`, target)).toMatchObject({
      response: { deregistered_at: expect.stringMatching(/Z$/) },
    });
  });

  test('a service that nobody registered with an empty list', async () => {
    expect(await raw.call(`${registry}/GetService`, { name: 'nobody' })).toMatchObject({ response: { instances: [] } });
  });

  test('metadata as it was sent', async () => {
    const metadata = { tags: ['a'], deep: { list: [1.5, null, 'x', true, { y: {} }, []] }, constructor: 'kept' };
    await register({ metadata });
    expect(await raw.call(`${registry}/GetService`, { name: 'billing' })).toMatchObject({
      response: { instances: [{ metadata }] },
    });
  });

  test('the cluster and its health', async () => {
    expect(await raw.call('manifest.v1.Cluster/Status', { state_hash: true })).toMatchObject({
      response: { leader: 'node-1', members: [{ id: 'node-1', lag: 0 }, { id: 'node-2' }], state: { hash: 'abc' } },
    });
    expect(await raw.call('manifest.v1.Cluster/Health', {})).toMatchObject({
      response: { status: 'healthy', term: 3 },
    });
    expect(await raw.call('manifest.v1.Cluster/Watchers', { service: 'billing' })).toMatchObject({
      response: { watchers: [{ member: 'node-1', client: 'watches-billing', since: '2026-01-01T00:00:00.000Z' }] },
    });
    expect(await raw.call('manifest.v1.Cluster/Figures', {})).toMatchObject({
      response: {
        interval: 1,
        members: [{ id: 'node-1', heartbeats_per_second: [Number.NaN, 0.5] }, { id: 'node-2' }],
      },
    });
  });

  test('with the request id that it was given, or one of its own', async () => {
    const given = await raw.call(`${registry}/GetService`, { name: 'UP' }, { 'x-request-id': 'trace-1' });
    expect(given.trailer.get('x-request-id')).toEqual(['trace-1']);
    await raw.call(`${registry}/GetService`, { name: 'billing' }, { 'x-request-id': 'trace-2' });
    expect(server.fake.seen.at(-1)).toMatchObject({ requestId: 'trace-2' });
    const made = await raw.call(`${registry}/GetService`, { name: 'billing' }, { 'x-request-id': 'not sane' });
    expect(made.trailer.get('x-request-id')).toEqual([expect.stringMatching(/^[0-9a-f-]{36}$/)]);
  });

  test('the deadline of a call handed on to the registry', async () => {
    await raw.call(`${registry}/GetService`, { name: 'billing' }, {}, 3_000);
    const { timeoutMs } = server.fake.seen.at(-1) ?? {};
    expect(timeoutMs).toBeGreaterThan(1_000);
    expect(timeoutMs).toBeLessThanOrEqual(3_000);
  });

  test('requests counted by method and code', async () => {
    await register();
    await register({ name: 'UP' });
    const text = await server.metrics.render();
    expect(text).toContain('manifest_grpc_requests_total{method="Register",code="0"} 1');
    expect(text).toContain('manifest_grpc_requests_total{method="Register",code="3"} 1');
  });
});

describe('gRPC refuses', () => {
  // One server for all of them: it goes on after each.
  beforeAll(async () => {
    await start();
    return stop;
  });
  afterEach(async () => {
    server.fake.failure = null;
    expect(await register()).toHaveProperty('response');
  });

  test.each(badRegistrations.filter(({ onlyJson }) => !onlyJson))(
    'a registration with $title',
    async ({ change, code, field }) => {
      const answer = await register(change);
      expect(answer).toMatchObject({
        code: code === 'payload_too_large' ? grpcStatus.RESOURCE_EXHAUSTED : grpcStatus.INVALID_ARGUMENT,
        error: { code, field },
      });
    },
  );

  const cases: readonly [title: string, path: string, request: object, code: string, field: string][] = [
    [
      'a number that JSON cannot say',
      'Register',
      { ...validRegistration, metadata: { x: Number.NaN } },
      'validation_error',
      'metadata.x',
    ],
    [
      'an endless lease',
      'Register',
      { ...validRegistration, ttl: { remove_after: Number.POSITIVE_INFINITY } },
      'validation_error',
      'ttl.remove_after',
    ],
    ['a heartbeat without name', 'Heartbeat', { id: 'x' }, 'validation_error', 'name'],
    ['a heartbeat without id', 'Heartbeat', { name: 'billing' }, 'validation_error', 'id'],
    ['a heartbeat of lease 0', 'Heartbeat', { ...target, lease_id: 0 }, 'validation_error', 'lease_id'],
    ['a heartbeat of lease -1', 'Heartbeat', { ...target, lease_id: -1 }, 'validation_error', 'lease_id'],
    [
      'a batch of 5,001 heartbeats',
      'Heartbeats',
      { instances: Array.from({ length: 5_001 }, () => target) },
      'payload_too_large',
      'instances',
    ],
    ['a deregistration of an impossible name', 'Deregister', { name: 'UP', id: 'x' }, 'validation_error', 'name'],
    ['a read without name', 'GetService', {}, 'validation_error', 'name'],
    [
      'a read of an unknown status',
      'GetService',
      { name: 'billing', filter: { status: 'sleepy' } },
      'invalid_parameter',
      'filter.status',
    ],
    [
      'a read of an unknown consistency',
      'GetService',
      { name: 'billing', consistency: 'eventual' },
      'invalid_parameter',
      'consistency',
    ],
    [
      'a list with a huge filter',
      'ListServices',
      { filter: { tags: Array(9_000).fill('a') } },
      'invalid_parameter',
      'filter',
    ],
    ['a list of a bad tag', 'ListServices', { filter: { tags: ['Not Ok'] } }, 'invalid_parameter', 'filter.tags.0'],
    ['a list of 1,001', 'ListServices', { limit: 1_001 }, 'invalid_parameter', 'limit'],
    ['a list from -1 on', 'ListServices', { offset: -1 }, 'invalid_parameter', 'offset'],
    [
      'a list of a bad prefix',
      'ListServices',
      { filter: { name_prefix: 'UP' } },
      'invalid_parameter',
      'filter.name_prefix',
    ],
    [
      'a list of an empty prefix',
      'ListServices',
      { filter: { name_prefix: '' } },
      'invalid_parameter',
      'filter.name_prefix',
    ],
    ['a list after revision -1', 'ListServices', { after_revision: -1 }, 'invalid_parameter', 'after_revision'],
    ['a wait after no revision', 'GetOverview', { wait: 1 }, 'invalid_parameter', 'after_revision'],
    ['changes before revision -1', 'GetHistory', { before_revision: -1 }, 'invalid_parameter', 'before_revision'],
    ['a search for nothing', 'Search', {}, 'invalid_parameter', 'text'],
  ];
  test.each(cases)('%s', async (_title, method, request, code, field) => {
    const answer = await raw.call(`${registry}/${method}`, request);
    expect(answer).toMatchObject({ error: { code, field } });
  });

  test('messages of errors name the fields of the request', async () => {
    const filter = { services: ['billing'] };
    expect(await raw.call(`${registry}/GetService`, { name: 'billing', filter })).toMatchObject({
      details: expect.stringMatching(
        /^Unknown parameter filter\.services\. Use filter\.status, filter\.tags, .*KEY, filter\.leader, filter\.source, filter\.datacenter\.$/,
      ),
    });
    expect(await raw.call(`${registry}/ListServices`, { wait: 1 })).toMatchObject({
      details: 'wait requires after_revision: the revision of the previous response.',
    });
    expect(await raw.call('manifest.v1.Cluster/Watchers', {})).toMatchObject({ error: { field: 'service' } });
  });

  test('bytes that are no message, as the mistake of the caller that they are', async () => {
    const emptyValue = Buffer.from([0x2a, 7, 0x0a, 5, 0x0a, 1, 0x78, 0x12, 0]);
    for (const bytes of [Buffer.from([0xff, 0xff, 0xff]), deepStruct(1_000), emptyValue]) {
      const answer = await raw.call(`${registry}/Register`, bytes);
      expect(answer).toMatchObject({ code: grpcStatus.INVALID_ARGUMENT, error: { code: 'validation_error' } });
    }
  });

  test('a message above 64 KB, and a batch above 1 MB, with the limit', async () => {
    const long = await register({ metadata: { blob: 'x'.repeat(70_000) } });
    const batch = await raw.call(`${registry}/Heartbeats`, { instances: [{ name: 'x'.repeat(1_100_000) }] });
    for (const [answer, limit_bytes] of [
      [long, 65_536],
      [batch, 1_048_576],
    ] as const) {
      expect(answer).toMatchObject({
        code: grpcStatus.RESOURCE_EXHAUSTED,
        error: { code: 'payload_too_large', details: { limit_bytes } },
      });
    }
  });

  test('to return a service that takes more than 4 MiB, and names the paged call', async () => {
    const long = registrationWith({ metadata: { text: 'x'.repeat(9_000) } });
    for (let i = 0; i < 500; i++) await server.fake.register({ ...long, id: `billing-${i}` });
    expect(await raw.call(`${registry}/GetService`, { name: 'billing' })).toMatchObject({
      code: grpcStatus.RESOURCE_EXHAUSTED,
      details: expect.stringContaining('Use ListServices with filter.services'),
      error: { code: 'payload_too_large' },
    });
  });

  test('a message that is longer than it looks at', async () => {
    expect(await register({ metadata: { blob: 'x'.repeat(5_000_000) } })).toMatchObject({
      code: grpcStatus.RESOURCE_EXHAUSTED,
    });
  });

  test('text that is not UTF-8, and a request without a name', async () => {
    // Field 1, the name, of two bytes; and field 99, which nobody knows.
    const badText = await raw.call(`${registry}/Register`, Buffer.from([0x0a, 0x02, 0xff, 0xfe]));
    expect(badText).toMatchObject({ error: { code: 'validation_error', field: 'name' } });
    const unknownField = await raw.call(`${registry}/Heartbeat`, Buffer.from([0x9a, 0x06, 0x01, 0x61]));
    expect(unknownField).toMatchObject({ error: { code: 'validation_error', field: 'name' } });
  });

  test.each([20_000, 200_000])('%i bytes of headers, without closing the connection', async (bytes) => {
    const answers = await headersOfAnswers({ 'x-a': 'a'.repeat(bytes) }, {});
    expect(answers).toMatchObject([{ ':status': 431 }, { ':status': 200 }]);
  });

  test.each<[string, Record<string, string>, Record<string, unknown>]>([
    ['a time that is none', { 'grpc-timeout': 'soon' }, { ':status': 200, 'grpc-status': '13' }],
    ['another type of body', { 'content-type': 'application/json' }, { ':status': 415 }],
    ['no type of body', { 'content-type': '' }, { ':status': 415 }],
    ['a path that is none', { ':path': '/' }, { ':status': 200, 'grpc-status': '12' }],
    ['a service that is none', { ':path': '/a.b.C/D' }, { ':status': 200, 'grpc-status': '12' }],
  ])('%s', async (_title, headers, expected) => {
    expect(await headersOfAnswers(headers)).toMatchObject([expected]);
  });

  test('another compression than it knows', async () => {
    const answer = await raw.call(`${registry}/ListServices`, {}, { 'grpc-encoding': 'snappy' });
    // The message itself is not compressed, so that the header harms nobody.
    expect(answer).toHaveProperty('response');
  });

  test.each([
    ['a request in HTTP/1.1', 'GET / HTTP/1.1\r\nHost: localhost\r\n\r\n'],
    ['words', 'good morning'],
    ['HTTP/2 that breaks off in a frame', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x12\x04\0\0\0\0\0'],
    ['HTTP/2 with a frame above every limit', 'PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x7f\x7f\x7f\0\0\0\0\0\x01'],
  ])('%s on its port', async (_title, bytes) => {
    const conversation = await Conversation.with(`http://${server.address}`);
    conversation.say(bytes);
    await new Promise(setImmediate);
    conversation.hangUp();
    await expect(conversation.untilOver()).resolves.not.toThrow();
  });

  test('with all facts of the error in the detail', async () => {
    server.fake.failure = new RegistryError('service_gone', 'It went.', {
      field: 'id',
      value: { odd: [1, null] },
      details: { deregistered_at: '2026-01-01T00:00:00.000Z', cause: 'expired' },
      retryAfterSeconds: 3,
    });
    expect(await raw.call(`${registry}/Heartbeat`, target)).toMatchObject({
      code: grpcStatus.FAILED_PRECONDITION,
      details: 'It went.',
      error: server.fake.failure,
    });
  });

  test('with the code of the contract for every error', async () => {
    for (const [code, { grpc }] of Object.entries(errorTable)) {
      server.fake.failure = new RegistryError(code as keyof typeof errorTable, 'no');
      expect(await raw.call(`${registry}/Heartbeat`, target)).toMatchObject({ code: grpc, error: { code } });
    }
  });

  test('an error of the inside without showing the inside', async () => {
    server.fake.failure = new Error('secret path /var/lib');
    const answer = await raw.call(`${registry}/Heartbeat`, target);
    expect(answer).toMatchObject({ code: grpcStatus.INTERNAL, error: { code: 'internal_error' } });
    expect(JSON.stringify(answer)).not.toContain('secret');
  });
});

describe('gRPC with a token', () => {
  eachWith({ authToken: 'a-long-secret' });

  const writes: readonly [string, object][] = [
    ['Register', validRegistration],
    ['Heartbeat', target],
    ['Heartbeats', { instances: [target] }],
    ['SetMaintenance', { ...target, draining: true }],
    ['Deregister', target],
  ];
  const guardedWrites: typeof writes = [
    ['SetGuardedMaintenance', {}],
    ['ReportCalls', {}],
    ['Expect', {}],
    ['SetNodeMaintenance', {}],
  ];
  test.each([...writes, ...guardedWrites])('%s needs it', async (method, request) => {
    for (const metadata of [{}, { authorization: 'Bearer wrong' }, { authorization: 'a-long-secret' }]) {
      const answer = await raw.call(`${registry}/${method}`, request, metadata);
      expect(answer).toMatchObject({ code: grpcStatus.UNAUTHENTICATED, error: { code: 'unauthorized' } });
    }
  });

  test('writes that bring it are taken', async () => {
    for (const [method, request] of writes) {
      const answer = await raw.call(`${registry}/${method}`, request, { authorization: 'Bearer a-long-secret' });
      expect(answer).toHaveProperty('response');
    }
  });

  const isWrite = (method: string) =>
    /^(Register|Heartbeat.*|Deregister|Update|Set.*Maintenance|Resign|Expect|ReportCalls)$/.test(method);
  const reads = [registry, 'manifest.v1.Cluster'].flatMap((service) =>
    Object.entries(serviceOf(service))
      .filter(([method, { responseStream }]) => !responseStream && !isWrite(method))
      .map(([method]) => `${service}/${method}`),
  );
  test.each(reads)('%s does not need it', async (path) => {
    expect(await raw.call(path, {})).not.toMatchObject({ code: grpcStatus.UNAUTHENTICATED });
  });
});

describe('under too many calls', () => {
  eachWith({ budget: new Budget({ request: { places: 8, bytes: 2 ** 20 } }) });

  test('the registry refuses what has no place, takes heartbeats, and is still seen', async () => {
    await register();
    const letGo = server.fake.hold();
    const waiting = Array.from({ length: 4 }, () => raw.call(`${registry}/ListServices`, {}));
    await server.fake.held(4);
    expect(await raw.call(`${registry}/ListServices`, {})).toMatchObject({
      code: grpcStatus.UNAVAILABLE,
      error: { code: 'service_unavailable', retryAfterSeconds: 1 },
    });
    const heartbeat = raw.call(`${registry}/Heartbeat`, target);
    expect(await raw.call('manifest.v1.Cluster/Health', {})).toHaveProperty('response');
    expect(await raw.call('manifest.v1.Cluster/Status', {})).toHaveProperty('response');
    // Hashing the state is expensive, so it needs a place as others do.
    expect(await raw.call('manifest.v1.Cluster/Status', { state_hash: true })).toHaveProperty('code');
    letGo();
    for (const answer of await Promise.all([...waiting, heartbeat])) expect(answer).toHaveProperty('response');
    expect(await raw.call(`${registry}/ListServices`, {})).toHaveProperty('response');
  });
});

describe('beside its own services', () => {
  eachWith();

  test('the server describes itself through reflection', async () => {
    const reflection = raw.client.makeBidiStreamRequest(
      '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo',
      (request: Buffer) => request,
      (response: Buffer) => response.toString('latin1'),
      metadataOf({}),
    );
    // Field 7, list_services, of a ServerReflectionRequest.
    reflection.write(Buffer.from([0x3a, 0x01, 0x2a]));
    const [answer] = await once(reflection, 'data');
    reflection.end();
    await once(reflection, 'status');
    expect(answer).toContain(registry);
    expect(answer).toContain('manifest.v1.Cluster');
  });

  test('an unknown method is refused as such', async () => {
    const code = await new Promise((resolve) => {
      raw.client.makeUnaryRequest(
        `/${registry}/Nothing`,
        (bytes: Buffer) => bytes,
        (bytes: Buffer) => bytes,
        Buffer.alloc(0),
        (error) => resolve(error?.code),
      );
    });
    expect(code).toBe(grpcStatus.UNIMPLEMENTED);
  });
});

/** The first headers that come back for requests with these headers, one after another on one connection. */
async function headersOfAnswers(
  ...requests: readonly Readonly<Record<string, string>>[]
): Promise<readonly IncomingHttpHeaders[]> {
  const session = http2.connect(`http://${server.address}`, { maxSendHeaderBlockLength: 1_000_000 });
  const answers: IncomingHttpHeaders[] = [];
  try {
    for (const headers of requests) {
      const request = requestBeside(session, `${registry}/ListServices`, headers);
      request.end(Buffer.alloc(5));
      answers.push((await once(request, 'response'))[0]);
    }
    return answers;
  } finally {
    session.destroy();
  }
}

/** A Struct in a Struct in a Struct…, as bytes: metadata (field 5) of a RegisterRequest. */
function deepStruct(depth: number): Buffer {
  let value = Buffer.from([0x20, 0x01]);
  for (let level = 0; level < depth; level++) {
    const entry = Buffer.concat([Buffer.from([0x0a, 0x01, 0x61, 0x12]), length(value), value]);
    const struct = Buffer.concat([Buffer.from([0x0a]), length(entry), entry]);
    value = Buffer.concat([Buffer.from([0x2a]), length(struct), struct]);
  }
  const entry = Buffer.concat([Buffer.from([0x0a, 0x01, 0x61, 0x12]), length(value), value]);
  const struct = Buffer.concat([Buffer.from([0x0a]), length(entry), entry]);
  return Buffer.concat([Buffer.from([0x2a]), length(struct), struct]);
}

function length(bytes: Buffer): Buffer {
  const digits: number[] = [];
  let rest = bytes.length;
  do {
    digits.push((rest & 0x7f) | (rest > 0x7f ? 0x80 : 0));
    rest >>>= 7;
  } while (rest > 0);
  return Buffer.from(digits);
}
