import { once } from 'node:events';
import { createServer } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { fetchFromProvider } from '../../../src/server/sign-in/provider-fetch.ts';
import { freePorts } from '../../harness/cluster.ts';

test('a provider that is too busy counts as unavailable, and one that refuses a token does not', async () => {
  const server = createServer(({ url = '' }, response) => response.writeHead(Number(url.slice(1))).end('{}'));
  const [port] = await freePorts(1);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const ask = (status: number) =>
    fetchFromProvider(`http://127.0.0.1:${port}/${status}`, { method: 'GET', headers: {} }, undefined);
  for (const status of [408, 429, 500])
    await expect(ask(status)).rejects.toMatchObject({ code: 'service_unavailable' });
  expect((await ask(401)).status).toBe(401);
});
