import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { UdpPort } from '../../../src/shared/listeners/udp-port.ts';
import { freePorts } from '../../harness/cluster.ts';

test('a port on all interfaces responds from the address of the query, also if that address is new', async () => {
  const addresses = ['127.0.0.2'];
  const udp = new UdpPort({ receive: (packet, _, respond) => respond(packet), listAddresses: () => addresses });
  onTestFinished(() => udp.close());
  const [port = 0] = await freePorts(1);
  await udp.listen('0.0.0.0', port);
  const responderOf = async (address: string): Promise<string> => {
    const client = createSocket('udp4').bind(0, '127.0.0.1');
    client.send('?', port, address);
    return (await once(client, 'message').finally(() => client.close()))[1].address;
  };
  expect(await responderOf('127.0.0.2')).toBe('127.0.0.2');
  expect(await responderOf('127.0.0.1')).toBe('127.0.0.1');
  addresses.push('127.0.0.3');
  await expect.poll(() => responderOf('127.0.0.3')).toBe('127.0.0.3');
});

test.each(['0.0.0.0', '127.0.0.1'])('refuses a port that another program shares at %s', async (address) => {
  const [port = 0] = await freePorts(1);
  const other = createSocket({ type: 'udp4', reuseAddr: true }).bind(port, address);
  onTestFinished(() => void other.close());
  await once(other, 'listening');
  const udp = new UdpPort({ receive() {} });
  onTestFinished(() => udp.close());
  await expect(udp.listen('0.0.0.0', port)).rejects.toThrow('EADDRINUSE');
});
