import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { scriptedMember, startForwarder } from './bench.ts';

test('a client on the network that begins during an outage gets the remembered answer for its token', async () => {
  const member = await scriptedMember((_, response) => response.writeHead(200, { 'x-manifest-index': 7 }).end('[]'));
  const agent = await startForwarder([member]);
  // Clients do not take `0.0.0.0` for loopback, although it leads to this machine.
  const lookUp = (host: string) => {
    const client = new ManifestClient(`http://${host}:${agent.port}`, { authToken: 'billing', discover: false });
    onTestFinished(() => client.close());
    return client.calls.getInstances('billing', {}, { consistency: 'stale' });
  };
  await lookUp('127.0.0.1');
  member.stop();
  expect(await lookUp('0.0.0.0')).toMatchObject({ revision: 7 });
});
