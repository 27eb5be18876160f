import { once } from 'node:events';
import http, { type IncomingMessage } from 'node:http';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test, vi } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { send } from '../http.ts';
import { startInside } from '../servers.ts';

test('the headers of reads that are in progress take memory', async () => {
  const budget = new Budget();
  const testServer = await startInside({ budget });
  const enter = vi.spyOn(budget, 'enter');
  const headers = Object.fromEntries(Array.from({ length: 90 }, (_, i) => [`h${i}`, 'x']));
  await send(testServer.url, { path: '/v1/services', headers });
  expect(enter.mock.calls[0]).toEqual(['request', '127.0.0.1', expect.closeTo(12_000, -4)]);
  await testServer.close();
});

test('an idle connection does not keep the headers of its last request', async () => {
  setFlagsFromString('--expose-gc');
  const collect = runInNewContext('gc') as () => void;
  const testServer = await startInside();
  const agent = new http.Agent({ keepAlive: true });
  const requests: WeakRef<IncomingMessage>[] = [];
  testServer.server.on('request', (request: IncomingMessage) => requests.push(new WeakRef(request)));
  const [response] = (await once(http.get(`${testServer.url}/livez`, { agent }), 'response')) as [IncomingMessage];
  await once(response.resume(), 'end');
  const isKept = () => {
    collect();
    return requests.map((request) => request.deref() !== undefined);
  };
  await expect.poll(isKept).toEqual([false]);
  agent.destroy();
  await testServer.close();
});
