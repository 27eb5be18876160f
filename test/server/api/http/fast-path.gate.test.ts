import { once } from 'node:events';
import { createServer } from 'node:http';
import { connect, type Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { setImmediate } from 'node:timers/promises';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { ManifestClient } from '../../../../src/client/index.ts';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { completeLimits } from '../../../../src/server/api/api-options.ts';
import { recognize } from '../../../../src/server/api/http/fast-path/recognize.ts';
import { RouteTable } from '../../../../src/server/api/http/route.ts';
import { writeRoutes } from '../../../../src/server/api/rest/writes.ts';
import { processScheduler } from '../../../../src/shared/base/runtime/scheduler.ts';
import { isLongRun } from '../../../long-run.ts';
import { registrationWith, validRegistration } from '../bad-input-cases.ts';
import { send } from '../http.ts';
import { startInside, type TestServerSettings } from '../servers.ts';
import { hotRequests, oddRequests, request } from './fast-path-cases.ts';

async function start(settings: TestServerSettings = {}) {
  const testServer = await startInside(settings);
  onTestFinished(() => testServer.close());
  await testServer.fake.register(validRegistration);
  /** The requests that Node's parser has read. */
  const parsed: (string | undefined)[] = [];
  testServer.server.on('request', ({ url }) => parsed.push(url));
  const open = async () => {
    const socket = connect({ port: Number(new URL(testServer.url).port), host: '127.0.0.1', noDelay: true });
    onTestFinished(() => void socket.destroy());
    const [accepted] = (await once(testServer.server, 'connection')) as [Socket];
    let received = '';
    socket.setEncoding('latin1').on('data', (text) => {
      received += text;
    });
    const closed = new Promise<string>((resolve) => socket.on('error', () => {}).on('close', () => resolve(received)));
    /** Each is read before the next one is sent. */
    const write = async (...packets: readonly string[]) => {
      for (const packet of packets) {
        socket.write(packet, 'latin1');
        while (accepted.bytesRead < socket.bytesWritten && !accepted.destroyed) await setImmediate();
      }
    };
    return { socket, accepted, write, closed, received: () => received };
  };
  return { ...testServer, parsed, open };
}

const last = request('GET /v1/services', ['Connection: close']);

/** Status lines, headers and bodies, without what differs each time. */
function comparable(responses: string) {
  const same = responses.replace(/[\da-f]{8}-[\da-f-]{27}/g, 'id').replace(/^Date: .*$/gm, 'Date');
  return same.split(/(?=HTTP\/1\.1 \d{3} )/).map((response) => {
    const [head = '', body] = response.split('\r\n\r\n');
    return { head: head.toLowerCase().split('\r\n').sort(), body };
  });
}

async function outcomeOf(packets: readonly string[], settings: TestServerSettings) {
  const { open, fake, parsed } = await start(settings);
  const connection = await open();
  await connection.write(...packets);
  // Pipelined requests would run at the same time in Fastify.
  await expect.poll(connection.received, { interval: 1 }).not.toBe('');
  const isFast = parsed.length === 0 && !connection.received().includes('This is not a valid HTTP');
  await connection.write(last);
  return { isFast, responses: comparable(await connection.closed), revision: fake.position().revision };
}

/** @returns whether the fast path served the request */
async function expectSameOutcome(packets: readonly string[], settings: TestServerSettings = {}): Promise<boolean> {
  const { isFast, ...outcome } = await outcomeOf(packets, settings);
  expect(await outcomeOf(packets, { ...settings, hasFastPath: false })).toMatchObject(outcome);
  return isFast;
}

const heartbeat = hotRequests['a heartbeat'] ?? '';
const registration = hotRequests['a registration'] ?? '';
const [registrationHead = '', registrationBody = ''] = registration.split(/(?<=\r\n\r\n)/);

describe('the fast path responds like Fastify', () => {
  test.each(Object.entries(hotRequests))('to %s', async (_, text) => {
    expect(await expectSameOutcome([text])).toBe(true);
  });

  test.each(['right', 'wrong'])('to a write with the %s token', async (token) => {
    const text = heartbeat.replace('\r\n', `\r\nAuthorization: Bearer ${token}\r\n`);
    expect(await expectSameOutcome([text], { authToken: 'right' })).toBe(true);
  });

  test.each([
    ['after its headers', [registrationHead, registrationBody]],
    ['within its headers', [registration.slice(0, 30), registration.slice(30)]],
    ['within its body', [registrationHead, registrationBody.slice(0, 9), registrationBody.slice(9)]],
  ])('to a request that is split %s', async (_, packets) => {
    await expectSameOutcome(packets);
  });

  test.each([
    ['stays silent', ''],
    ['does not send the body', registrationHead],
  ])('to a client that %s', async (_, text) => {
    await expectSameOutcome([text], { limits: { receiveTimeoutMs: 100 } });
  });
});

describe('the fast path leaves to Fastify', () => {
  test.each(Object.entries(oddRequests))('%s', async (_, text) => {
    const isFast = await expectSameOutcome([text]);
    expect(isFast).toBe(false);
  });

  test('a body that comes late', async () => {
    const { open, parsed } = await start();
    const connection = await open();
    await connection.write(registrationHead);
    await expect.poll(() => parsed).toEqual(['/v1/services']);
    await connection.write(registrationBody, last);
    expect(await connection.closed).toMatch(/^HTTP\/1.1 201 /);
  });

  test('a list that is sent in parts, and counts it once', async () => {
    const { url, fake, parsed, metrics } = await start();
    for (let i = 0; i < 1_000; i++) await fake.register(registrationWith({ id: `more-${i}` }));
    expect((await send(url, { path: '/v1/services/billing' })).body).toHaveLength(1_001);
    expect(parsed).toHaveLength(1);
    await expect.poll(() => metrics.render()).toMatch(/method="GET",status="200"} 1\n/);
    expect(await metrics.render()).toContain('\nmanifest_http_fast_path_handovers_total 1\n');
  });
});

describe('a connection of the fast path', () => {
  test('serves all that the TypeScript client sends for a service', async () => {
    const { url, parsed } = await start({ authToken: 'right' });
    using client = new ManifestClient(url, { authToken: 'right' });
    const { name, id, lease_id } = await client.register(validRegistration);
    await client.heartbeat({ name, id, lease_id });
    await client.getInstances(name, { version: '^1.0.0' });
    await client.deregister({ name, id, lease_id });
    expect(parsed).toEqual([]);
  });

  test('keeps the order of requests that do not wait for responses, even when Fastify takes over', async () => {
    const connection = await (await start()).open();
    await connection.write(registration, heartbeat, request('GET /v1/services/mail'), last);
    expect((await connection.closed).match(/(?<=HTTP\/1.1 )\d+/g)).toEqual(['201', '204', '404', '200']);
  });

  test('ignores an empty line after a request', async () => {
    const { open, parsed } = await start();
    const connection = await open();
    await connection.write(registration);
    await expect.poll(connection.received).toMatch(/^HTTP\/1.1 201 /);
    await connection.write('\r\n', heartbeat, last);
    expect((await connection.closed).match(/(?<=HTTP\/1.1 )\d+/g)).toEqual(['201', '204', '200']);
    expect(parsed).toEqual(['/v1/services']);
  });

  test('is closed if its client does not read, and its memory is free again', async () => {
    const budget = new Budget({}, 100);
    const { open, fake } = await start({ budget });
    for (let i = 0; i < 900; i++) await fake.register(registrationWith({ id: `more-${i}` }));
    const { socket, accepted, write } = await open();
    socket.pause();
    while (accepted.writableLength === 0 && !accepted.destroyed) {
      const before = accepted.bytesWritten;
      await write(request('GET /v1/services/billing'));
      while (accepted.bytesWritten === before) await setImmediate();
    }
    await expect.poll(() => [accepted.destroyed, budget.held.bytes]).toEqual([true, 0]);
  });

  test('is closed if an unexpected error occurs outside of a route', async () => {
    const { open, fake } = await start();
    vi.spyOn(fake, 'position').mockImplementationOnce(() => {
      throw new Error('unexpected');
    });
    const connection = await open();
    await connection.write(heartbeat);
    expect(await connection.closed).toBe('');
  });

  test('serves a deregistration that waits for its turn, although its client has ended', async () => {
    const { open, fake } = await start();
    const { socket, accepted, closed } = await open();
    const later = processScheduler.later.bind(processScheduler);
    onTestFinished(() => void vi.restoreAllMocks());
    vi.spyOn(processScheduler, 'isFree').mockReturnValueOnce(false);
    vi.spyOn(processScheduler, 'later').mockImplementationOnce((...turn) => accepted.once('end', () => later(...turn)));
    socket.end(request('DELETE /v1/services/billing/billing-1'));
    await closed;
    await expect.poll(async () => (await fake.getInstances('billing', {})).value).toEqual([]);
  });

  test('is closed when the server closes', async () => {
    const { open, close } = await start();
    const connection = await open();
    await connection.write(heartbeat);
    await expect.poll(connection.received).toMatch(/^HTTP\/1.1 204 /);
    await close();
    await connection.closed;
  });
});

test('whatever the fast path recognises among mutated requests, Node reads in the same way', async () => {
  const table = new RouteTable(writeRoutes({ limits: completeLimits() } as never));
  const server = createServer();
  const originals = [...Object.values(hotRequests), ...Object.values(oddRequests)].filter((text) => /^P/.test(text));
  const pieces = ['\r', '\n', '\r\n', ' ', '\t', ':', '0', '1', '\0', '\xa0', ',', '/', '?', '%', 'a', ''];
  let compared = 0;
  for (const original of originals.filter(({ length }) => length < 200)) {
    for (let at = 0; at < original.length; at += isLongRun ? 1 : 3) {
      for (const text of pieces.flatMap((piece) => [0, 1].map((cut) => spliced(original, at, cut, piece)))) {
        const packet = Buffer.from(text, 'latin1');
        const head = recognize(packet, table);
        if (!head || packet.length !== head.headBytes + head.bodyBytes) continue;
        const socket = new PassThrough();
        server.emit('connection', socket);
        const arrived = once(server, 'request');
        socket.push(packet);
        const [read] = await arrived;
        const { method, url, headers, headBytes } = head;
        const expected = JSON.stringify([method, url, headers, text.slice(headBytes)]);
        const found = JSON.stringify([read.method, read.url, read.headers, (await buffer(read)).toString('latin1')]);
        if (found !== expected) expect.unreachable(`${found} instead of ${expected}`);
        socket.destroy();
        compared++;
      }
    }
  }
  expect(compared).toBeGreaterThan(1_000);
});

function spliced(text: string, at: number, cut: number, piece: string): string {
  return text.slice(0, at) + piece + text.slice(at + cut);
}
