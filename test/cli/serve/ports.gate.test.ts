import { createSocket } from 'node:dgram';
import { createServer, Server } from 'node:net';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { memberOptionsFrom } from '../../../src/cli/options/member-flags.ts';
import { availableHost, checkPorts, portsOf } from '../../../src/cli/serve/ports.ts';
import { CommandError } from '../../../src/cli/terminal/exit-codes.ts';
import { freePorts } from '../../harness/cluster.ts';

const servers: Server[] = [];
const release = () => Promise.all(servers.splice(0).map((each) => new Promise((resolve) => each.close(resolve))));
afterEach(release);

async function take(): Promise<number> {
  const server = createServer();
  servers.push(server);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const address = server.address();
  return typeof address === 'object' && address ? address.port : 0;
}

const look = (host: string, ...ports: readonly number[]) =>
  checkPorts(
    ports.map((port, i) => ({ port, option: i === 0 ? '--first' : '--other' })),
    host,
  );

describe('the ports of a process that is about to begin', () => {
  it('are all looked at, and every taken one is named', async () => {
    const [one, other, free] = [await take(), await take(), await take()];
    await new Promise((resolve) => servers.pop()?.close(resolve));
    const failure = await look('127.0.0.1', one, free, other).catch((error: unknown) => error);
    expect(failure).toBeInstanceOf(CommandError);
    expect(failure).toMatchObject({
      message: `ports ${one}, ${other} are in use`,
      hint: 'stop the process that uses them, or choose other ports with --first, --other',
    });
    await expect(look('127.0.0.1', free, other)).rejects.toThrow(`port ${other} is in use`);
  });

  it('name --dns-port if only its UDP port is taken', async () => {
    const [restPort, grpcPort, dnsPort] = (await freePorts(3)).map(String);
    const socket = createSocket('udp4');
    onTestFinished(() => void socket.close());
    await new Promise<void>((bound) => socket.bind(Number(dnsPort), '127.0.0.1', bound));
    const ports = portsOf(memberOptionsFrom({ restPort, grpcPort, dnsPort }, {}), false);
    await expect(checkPorts(ports, '127.0.0.1')).rejects.toMatchObject({
      message: `port ${dnsPort} is in use`,
      hint: expect.stringMatching(/with --dns-port$/),
    });
  });

  it('are free again after they were looked at', async () => {
    const ports = [await take(), await take(), await take()];
    await release();
    await look('127.0.0.1', ...ports);
    await expect(look('127.0.0.1', ...ports)).resolves.not.toThrow();
  });

  it('are not there at an address of another machine', async () => {
    await expect(look('192.0.2.1', await take())).rejects.toMatchObject({
      message: 'this machine has no address 192.0.2.1',
      hint: expect.stringContaining('--host'),
    });
  });

  it('name --peer-host if only its address belongs to another machine', async () => {
    const ports = [{ port: 0, option: '--peer-port', host: '192.0.2.1' }];
    await expect(checkPorts(ports, '127.0.0.1')).rejects.toMatchObject({
      message: 'this machine has no address 192.0.2.1',
      hint: expect.stringContaining('set --peer-host to'),
    });
  });
});

it.each([
  ['::', 'EAFNOSUPPORT', '0.0.0.0'],
  ['::', 'EMFILE', '::'],
  ['::1', 'EAFNOSUPPORT', '::1'],
])('the host %s, on which listening fails with %s, becomes %s', async (host, code, expected) => {
  const listen = vi.spyOn(Server.prototype, 'listen').mockImplementation(function (this: Server) {
    this.emit('error', Object.assign(new Error(code), { code }));
    return this;
  });
  onTestFinished(() => listen.mockRestore());
  expect(await availableHost(host)).toBe(expected);
});
