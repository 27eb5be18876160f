import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { startMember } from '../../server/api/dns/dns-member.ts';

test('a view follows its host into an environment and out of it, when the agent restarts', async () => {
  const member = await startMember();
  onTestFinished(member.stop);
  await member.register('web', 'live', '10.0.0.1:80');
  await member.register('web', 'test', '10.0.0.2:80', { metadata: { environment: 'staging' } });
  let ofHost = {};
  const agent = createServer(({ url, headers }, response) => {
    const options = { agent: false, headers: { ...headers, ...ofHost } };
    const forwarded = request(member.url + url, options, (answer) =>
      answer.pipe(response.writeHead(answer.statusCode ?? 500, answer.headers)),
    );
    forwarded.on('error', () => response.destroy()).end();
    response.on('close', () => forwarded.destroy());
  });
  await once(agent.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => agent.close().closeAllConnections());
  const client = new ManifestClient(`http://127.0.0.1:${(agent.address() as AddressInfo).port}`, { discover: false });
  onTestFinished(() => client.close());
  const view = await client.follow().ready();
  const ids = () => view.get('web').map(({ id }) => id);
  expect(ids()).toEqual(['live']);

  ofHost = { 'x-manifest-environment': 'staging' };
  agent.closeAllConnections();
  await expect.poll(ids).toEqual(['test']);

  ofHost = {};
  agent.closeAllConnections();
  await expect.poll(ids).toEqual(['live']);
});
