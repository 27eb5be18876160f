import { once } from 'node:events';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import { startMember } from '../server/api/dns/dns-member.ts';

test("a running view follows each change of its agent's environment", async () => {
  const member = await startMember();
  onTestFinished(member.stop);
  await member.register('web', 'unlabelled', '10.0.0.1:80');
  await member.register('web', 'staged', '10.0.0.2:80', { metadata: { environment: 'staging' } });
  let ofHost = {};
  const agent = createServer((incoming, response) => {
    const sent = request(member.url + incoming.url, { headers: { ...incoming.headers, ...ofHost } }, (reply) =>
      reply.pipe(response.writeHead(reply.statusCode ?? 0, reply.headers)),
    );
    sent.on('error', () => {}).end();
    response.on('close', () => sent.destroy());
  });
  await once(agent.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void agent.close().closeAllConnections());
  const client = new ManifestClient(`http://127.0.0.1:${(agent.address() as AddressInfo).port}`, { discover: false });
  onTestFinished(() => client.close());
  const view = await client.follow().ready();

  for (const [environment, ids] of [
    ['staging', ['staged']],
    ['development', []],
    [undefined, ['unlabelled']],
  ] as const) {
    ofHost = environment ? { 'x-manifest-environment': environment } : {};
    agent.closeAllConnections();
    await expect.poll(() => view.get('web').map(({ id }) => id)).toEqual(ids);
  }
});
