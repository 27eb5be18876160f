import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { promisify } from 'node:util';
import { status } from '@grpc/grpc-js';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { validRegistration } from '../bad-input-cases.ts';
import { startGrpc } from '../servers.ts';
import { contentOf, h2load, otherClients } from './other-clients.ts';
import { failure, servers, waitingCall } from './protocol/grpc-reference.ts';

const long = 'x'.repeat(200_000);

const cases: readonly (readonly [title: string, method: string, sent: string[], received: string[], code: number])[] = [
  ['a unary call', 'Unary', ['hello'], ['hello'], status.OK],
  ['messages that are longer than the windows', 'Unary', [long], [long], status.OK],
  ['a stream of requests', 'Join', ['a', 'b', 'c'], ['abc'], status.OK],
  ['a stream of responses', 'Split', ['abc'], ['a', 'b', 'c'], status.OK],
  ['streams in both directions', 'Echo', ['a', 'bc'], ['a', 'bc'], status.OK],
  ['an error', 'Unary', ['fail'], [], failure.code],
  ['an error of a stream', 'Split', [''], [], failure.code],
  ['an unknown method', 'Other', [''], [], status.UNIMPLEMENTED],
];

describe.each(otherClients)('$name', ({ name, missing, start }) => {
  // The title says why tests are skipped.
  describe.skipIf(missing).each(servers)(missing ?? 'with the server %s', (_whose, startServer) => {
    let client: ReturnType<typeof start>;
    let server: Awaited<ReturnType<typeof startServer>>;
    beforeAll(async () => {
      server = await startServer();
      client = start(`127.0.0.1:${server.port}`);
    });
    afterAll(async () => {
      await client.close();
      await server.close();
    });

    test.each(cases)('%s', async (_title, method, texts, received, code) => {
      // curl 7 drops a response that is complete before the request is, so it sends no message to an unknown method.
      const isAnsweredEarly = name === 'curl' && code === status.UNIMPLEMENTED;
      const { content, ...rest } = await client.call({ method, texts: isAnsweredEarly ? [] : texts });
      const expected = contentOf(received);
      expect(rest).toEqual({ code });
      expect(content).toBe(typeof content === 'number' ? expected.length : expected.toString('latin1'));
    });

    test('cancellation', async () => {
      const cancelled = once(waitingCall, 'cancelled');
      await client.call({ method: 'Unary', texts: ['wait'], cancelAfter: once(waitingCall, 'begun') });
      await cancelled;
    });

    test('a deadline', async () => {
      const { code } = await client.call({ method: 'Unary', texts: ['wait'], timeoutMs: 50 });
      expect(code).toBe(status.DEADLINE_EXCEEDED);
    });

    if (start !== h2load.start) return;
    test('many calls at once', async () => {
      const options = ['--requests=500', '--clients=4', '--max-concurrent-streams=50'];
      const { content } = await client.call({ method: 'Unary', texts: ['a'], options });
      expect(content).toBe(500 * contentOf(['a']).length);
    });
  });
});

test('a client that knows the API only by reflection', async () => {
  const testServer = await startGrpc();
  onTestFinished(() => testServer.close());
  await testServer.fake.register(validRegistration);
  const buf = createRequire(import.meta.url)
    .resolve('@bufbuild/buf/package.json')
    .replace('package.json', 'bin/buf');
  const ask = async (name: string, request: object) => {
    const options = ['curl', '--http2-prior-knowledge', '--protocol=grpc', `--data=${JSON.stringify(request)}`];
    return JSON.parse(
      (await promisify(execFile)(process.execPath, [buf, ...options, `http://${testServer.address}/${name}`])).stdout,
    );
  };
  const { name, interfaces } = validRegistration;
  expect(await ask('manifest.v1.Registry/GetService', { name })).toMatchObject({ instances: [{ name, interfaces }] });
  expect(await ask('grpc.health.v1.Health/Check', {})).toHaveProperty('status');
});
