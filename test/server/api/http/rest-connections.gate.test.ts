import { once } from 'node:events';
import { connect } from 'node:net';
import { pino } from 'pino';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { registrationWith, validRegistration } from '../bad-input-cases.ts';
import { type HttpAnswer, type HttpRequest, send } from '../http.ts';
import { type RestTestServer, startInside, type TestServerSettings } from '../servers.ts';
import { Conversation } from './conversation.ts';

let testServer: RestTestServer;

async function start(settings: TestServerSettings = {}): Promise<void> {
  testServer = await startInside(settings);
}

/** One client can take half of them. */
const withPlaces = (places: number) => ({ budget: new Budget({ request: { places, bytes: places * 1024 * 1024 } }) });

afterEach(() => testServer.close());

const ask = (request: HttpRequest): Promise<HttpAnswer> => send(testServer.url, request);

const get = 'GET /v1/services HTTP/1.1\r\nHost: localhost\r\n\r\n';

describe('a connection', () => {
  beforeEach(() => start());

  test('on which nonsense follows a request gets the answer to the request, then that to the nonsense, and is ended', async () => {
    const letGo = testServer.fake.hold();
    const conversation = await Conversation.with(testServer.url);
    conversation.say(get);
    await testServer.fake.held(1);
    conversation.say(`${get}nonsense nonsense\r\n\r\n`);
    letGo();
    await conversation.untilOver();
    expect(conversation.statuses).toEqual([200, 200, 400]);
    expect(conversation.heard).toMatch(/"error":"validation_error"[^{}]*}$/);
  });

  test('that sends nonsense again and again behind a request is remembered only once', async () => {
    const warnings: Error[] = [];
    const note = (warning: Error) => warnings.push(warning);
    process.on('warning', note);
    const letGo = testServer.fake.hold();
    const conversation = await Conversation.with(testServer.url);
    conversation.say(get);
    await testServer.fake.held(1);
    for (let packet = 0; packet < 50; packet++) {
      conversation.say('\0');
      await new Promise((resolve) => setTimeout(resolve, 2));
    }
    letGo();
    await conversation.untilOver();
    process.off('warning', note);
    expect(conversation.statuses).toEqual([200, 400]);
    // Such as about too many listeners.
    expect(warnings).toEqual([]);
  });

  test('that stays half open after a rejected request does not keep the server from closing', async () => {
    const { hostname, port } = new URL(testServer.url);
    const socket = connect({ host: hostname, port: Number(port), allowHalfOpen: true });
    try {
      socket.write('nonsense nonsense\r\n\r\n');
      await once(socket.resume(), 'end');
      await testServer.close();
    } finally {
      socket.destroy();
    }
  });

  test('with an incomplete request does not keep the server from closing', async () => {
    const conversation = await Conversation.with(testServer.url);
    conversation.say(`${get}${get.slice(0, 20)}`);
    await conversation.untilAnswers(1);
    await testServer.close();
    await conversation.untilOver();
  });

  test('whose request was answered before its body turned out to be nonsense is ended without another answer', async () => {
    const conversation = await Conversation.with(testServer.url);
    conversation.say('POST /nothing HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n1\r\n{\r\n');
    await conversation.untilAnswers(1);
    conversation.say('zz\r\n');
    await conversation.untilOver();
    expect(conversation.statuses).toEqual([404]);
  });

  test('may send an empty body as chunks without a type, but no other body', async () => {
    await testServer.fake.register({ ...validRegistration, name: 'billing', id: 'billing-1' });
    const head = 'PUT /v1/services/billing/billing-1/heartbeat HTTP/1.1\r\nHost: localhost\r\n';
    const conversation = await Conversation.with(testServer.url);
    for (const chunk of ['', '2\r\n{}\r\n'])
      conversation.say(`${head}Transfer-Encoding: chunked\r\n\r\n${chunk}0\r\n\r\n`);
    await conversation.untilAnswers(2);
    expect(conversation.statuses).toEqual([204, 415]);
    conversation.hangUp();
  });

  test('answers requests that arrive together in their order', async () => {
    const conversation = await Conversation.with(testServer.url);
    conversation.say(`${get}GET /nothing HTTP/1.1\r\nHost: localhost\r\n\r\n${get}`);
    await conversation.untilAnswers(3);
    expect(conversation.statuses).toEqual([200, 404, 200]);
    conversation.hangUp();
  });

  test('that pipelines thousands of requests gets the first responses and is closed', async () => {
    const kept: unknown[] = [];
    testServer.server.on('request', (request) => kept.push(request));
    const conversation = await Conversation.with(testServer.url);
    conversation.say(get.repeat(1_000));
    await conversation.untilOver();
    expect(conversation.statuses).toEqual(Array(10).fill(200));
    expect(conversation.heard.match(/^connection: close/gim)).toHaveLength(1);
    expect(kept).toHaveLength(10);
  });

  test('that asks for another protocol after pipelined requests, and is gone, does not end the process', async () => {
    const { hostname, port } = new URL(testServer.url);
    const upgrade = get.replace('\r\n\r\n', '\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n');
    for (let round = 0; round < 20; round++) {
      const socket = connect(Number(port), hostname);
      socket.write(get.repeat(10) + upgrade);
      await once(socket, 'data');
      socket.resetAndDestroy();
    }
    expect((await ask({ method: 'GET', path: '/livez' })).status).toBe(200);
  });

  test('that pipelines requests behind a watch is closed when their headers take too much memory for too long', async () => {
    await testServer.close();
    const budget = new Budget({}, 500);
    const change = vi.spyOn(budget.held, 'change');
    await start({ budget });
    const conversation = await Conversation.with(testServer.url);
    const headers = Array.from({ length: 90 }, (_, i) => `h${i}: x\r\n`).join('');
    const request = `GET /v1/services HTTP/1.1\r\nHost: localhost\r\n${headers}\r\n`;
    conversation.say(`GET /v1/watch HTTP/1.1\r\nHost: localhost\r\n\r\n${request.repeat(9)}`);
    await conversation.untilOver();
    expect(change.mock.calls.filter(([, bytes]) => bytes > 10_000)).toHaveLength(9);
    await waitFor(() => budget.held.bytes === 0 || undefined, { what: 'their end' });
  });

  test('does not hold the body of a read, which would end a long poll after the timeout', async () => {
    await testServer.close();
    const budget = new Budget();
    await start({ budget });
    const change = vi.spyOn(budget.held, 'change');
    const conversation = await Conversation.with(testServer.url);
    const body = 'x'.repeat(5_000);
    const headers = `Host: localhost\r\nConnection: close\r\nContent-Length: ${body.length}`;
    conversation.say(`GET /v1/services?index=0&wait=100ms HTTP/1.1\r\n${headers}\r\n\r\n${body}`);
    await conversation.untilOver();
    expect(conversation.statuses).toEqual([200]);
    expect(change.mock.calls.filter(([, bytes]) => bytes >= body.length + 512)).toEqual([]);
  });

  test('that breaks in the middle of a body harms nobody', async () => {
    const conversation = await Conversation.with(testServer.url);
    conversation.say(
      'POST /v1/services HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{"n',
    );
    conversation.hangUp();
    await conversation.untilOver();
    expect((await ask({ path: '/v1/services' })).body).toEqual([]);
  });
});

test('a request that does not arrive in time is answered with 408, and its connection ended', async () => {
  await start({ limits: { receiveTimeoutMs: 100 } });
  for (const beginning of [
    'GET /livez HT',
    'POST /v1/services HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 9\r\n\r\n{',
  ]) {
    const conversation = await Conversation.with(testServer.url);
    conversation.say(beginning);
    await conversation.untilOver();
    expect(conversation.statuses).toEqual([408]);
    expect(conversation.heard).toContain('"error":"service_unavailable"');
    expect(conversation.heard).toContain('"retryable":true');
  }
});

describe('under too many requests', () => {
  beforeEach(() => start(withPlaces(8)));

  test('what has no place is refused with 503 and a time to wait, heartbeats have places of their own, and the member is seen', async () => {
    await ask({ method: 'POST', path: '/v1/services', json: validRegistration });
    const letGo = testServer.fake.hold();
    const waiting = Array.from({ length: 4 }, () => ask({ path: '/v1/services' }));
    await testServer.fake.held(4);
    const refused = await ask({ path: '/v1/services' });
    expect([refused.status, refused.headers['retry-after']]).toEqual([503, '1']);
    expect(refused.body).toMatchObject({ error: 'service_unavailable', retryable: true });
    const heartbeat = ask({ method: 'PUT', path: '/v1/services/billing/billing-1/heartbeat' });
    await testServer.fake.held(5);
    for (const path of ['/livez', '/readyz', '/v1/health', '/v1/metrics', '/v1/cluster']) {
      expect((await ask({ path })).status).toBe(200);
    }
    expect((await ask({ path: '/v1/cluster?hash=true' })).status).toBe(503);
    letGo();
    expect((await Promise.all([...waiting, heartbeat])).map(({ status }) => status)).toEqual([200, 200, 200, 200, 204]);
    expect((await ask({ path: '/v1/services' })).status).toBe(200);
  });

  test('a client that goes away leaves its place taken until the work for it is done', async () => {
    const letGo = testServer.fake.hold();
    const gone = await Promise.all(Array.from({ length: 4 }, () => Conversation.with(testServer.url)));
    for (const conversation of gone) conversation.say(get);
    await testServer.fake.held(4);
    for (const conversation of gone) conversation.hangUp();
    await waitFor(async () => ((await testServer.metrics.render()).includes('status="499"} 4') ? true : undefined), {
      timeoutMs: 5_000,
      what: 'the clients to be seen gone',
    });
    expect((await ask({ path: '/v1/services' })).status).toBe(503);
    letGo();
    await testServer.fake.held(0);
    expect((await ask({ path: '/v1/services' })).status).toBe(200);
  });

  test('requests behind a watch give their places back when the client goes away', async () => {
    const watch = 'GET /v1/watch HTTP/1.1\r\nHost: localhost\r\n\r\n';
    const letGo = testServer.fake.hold();
    const conversation = await Conversation.with(testServer.url);
    const heartbeat =
      'PUT /v1/heartbeat HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n{}';
    conversation.say(`${watch}${get.repeat(4)}${heartbeat}`);
    // The reads wait until they can respond.
    await testServer.fake.held(2);
    letGo();
    await testServer.fake.held(0);
    conversation.hangUp();
    const endOfAll = /endpoint="\/v1\/services",method="GET",status="499"} 4/;
    await waitFor(async () => (endOfAll.test(await testServer.metrics.render()) ? true : undefined), {
      timeoutMs: 5_000,
      what: 'the end of all requests',
    });
  });
});

test('compressed responses behind a watch free their places when the client disconnects', async () => {
  await start(withPlaces(4));
  const metadata = { text: 'Long enough to be compressed. '.repeat(100) };
  await ask({ method: 'POST', path: '/v1/services', json: registrationWith({ metadata }) });
  const letGo = testServer.fake.hold();
  const conversation = await Conversation.with(testServer.url);
  const watch = 'GET /v1/watch HTTP/1.1\r\nHost: localhost\r\n\r\n';
  conversation.say(watch + get.replace('\r\n\r\n', '\r\nAccept-Encoding: gzip\r\n\r\n').repeat(2));
  await testServer.fake.held(1);
  letGo();
  expect((await ask({ path: '/v1/services' })).status).toBe(503);
  conversation.hangUp();
  await waitFor(async () => (await ask({ path: '/v1/services' })).status === 200 || undefined, {
    timeoutMs: 5_000,
    what: 'free places',
  });
});

describe('the log', () => {
  const token = 'a-long-secret-0451';
  let lines: string[];
  beforeEach(() => {
    lines = [];
    return start({
      authToken: token,
      logger: pino({ level: 'trace' }, { write: (line: string) => void lines.push(line) }),
    });
  });

  test('has each request by its id, and no token, right or wrong, whatever becomes of the request', async () => {
    const write = (authorization: string, more: Partial<HttpRequest> = {}) =>
      ask({
        method: 'POST',
        path: '/v1/services',
        json: registrationWith({}),
        ...more,
        headers: { authorization, 'x-request-id': 'trace-7' },
      });
    expect((await write(`Bearer ${token}`)).status).toBe(201);
    expect((await write(`Bearer wrong-${token}`)).status).toBe(401);
    expect((await write(`Basic ${token}`)).status).toBe(401);
    expect((await write(`Bearer ${token}`, { json: {} })).status).toBe(400);
    expect((await write(`Bearer ${token}`, { path: '/nothing' })).status).toBe(404);
    testServer.fake.failure = new Error('disk on fire');
    const failed = await write(`Bearer ${token}`);
    expect([failed.status, failed.text.includes('fire')]).toEqual([500, false]);
    await waitFor(() => (lines.filter((line) => line.includes('"answered"')).length === 6 ? true : undefined), {
      timeoutMs: 5_000,
      what: 'six lines',
    });
    const log = lines.join('');
    expect(log).toContain('disk on fire');
    expect(log).toContain('"requestId":"trace-7"');
    expect(log).not.toContain(token);
  });
});
