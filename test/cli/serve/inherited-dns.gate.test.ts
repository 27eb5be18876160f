import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { chooseDnsPort } from '../../../src/cli/serve/inherited-dns.ts';
import { freePorts } from '../../harness/cluster.ts';

const host = '127.0.0.1';

test('a member keeps the inherited DNS port if it is free', async () => {
  const [inherited = 0] = await freePorts(1);
  const choice = await chooseDnsPort({ inherited, host, ownPorts: [], offset: 10 }, 'options.json');
  expect(choice).toEqual({ port: inherited, warning: null });
});

test('a member moves a taken DNS port as far as its REST port, and reports the move', async () => {
  const [inherited = 0, moved = 0] = await freePorts(2);
  const socket = createSocket('udp4').bind(inherited, host);
  onTestFinished(() => void socket.close());
  await once(socket, 'listening');
  const place = { inherited, host, ownPorts: [], offset: moved - inherited };
  expect(await chooseDnsPort(place, 'options.json')).toEqual({
    port: moved,
    warning: expect.stringContaining(
      `serves DNS on port ${moved}, because the DNS port ${inherited} of the cluster is in use`,
    ),
  });
  // The member does not listen on its other ports yet.
  expect([inherited, moved]).not.toContain((await chooseDnsPort({ ...place, ownPorts: [moved] }, 'options.json')).port);
});
