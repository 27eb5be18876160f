import { resolve } from 'node:path';
import { expect, test } from 'vitest';
import { type Host, Network } from './network.ts';
import { cannotRun, until } from './site.ts';

const program = [process.execPath, resolve('bin/chora-manifest.js')];

/** This member responds with the token that it has received. */
const echo = `http.createServer((request, response) => response.end(JSON.stringify({ token: request.headers.authorization ?? 'none' }))).listen(7500)`;

test.skipIf(cannotRun())(
  'the agent lends its token to its host and its containers, and to no other machine',
  async () => {
    const network = await Network.open();
    const host = await network.addHost('host');
    const other = await network.addHost('other');
    const container = await network.addHost('container');
    const ip = (at: Host, ...commands: string[]) =>
      at.run('sh', '-ec', commands.map((each) => `ip ${each}`).join('\n'));
    // The cable of the container is on the same switch, but the host reaches it through an interface with Docker's name.
    await ip(
      host,
      'link add docker0 link eth0 up type macvlan',
      'address add 172.17.0.1/16 dev docker0',
      'address add fd17::1/64 dev docker0 nodad',
      'address add 10.0.0.100/24 dev eth0',
      'address add fd00::1/64 dev eth0 nodad',
    );
    await ip(container, 'address add 172.17.0.2/16 dev eth0', 'address add fd17::2/64 dev eth0 nodad');
    await ip(other, 'address add fd00::2/64 dev eth0 nodad', 'route add 172.17.0.0/16 via 10.0.0.1');
    host.start([process.execPath, '--eval', echo]);
    const startAgent = (name: string, port: number, env = {}) => {
      const settings = { node_name: name, advertise_addr: host.address, client_addr: '0.0.0.0', acl_token: 'lent' };
      const file = host.write(`${name}.json`, { ...settings, ports: { http: port, dns: -1 } });
      host.start([...program, 'agent', '--url', 'http://127.0.0.1:7500', '--config-file', file, '--data-dir', name], {
        env,
      });
    };
    startAgent('on-host', 8500);
    startAgent('in-podman', 8501, { container: 'podman' });
    const tokenFor = async (caller: Host, address: string) =>
      (await caller.request('GET', `http://${address}/v1/whoami`)).text;
    const [lent, none] = ['{"token":"Bearer lent"}', '{"token":"none"}'];
    for (const address of ['127.0.0.1:8500', '127.0.0.1:8501'])
      await until(`the agent at ${address}`, async () => (await tokenFor(host, address)) === lent);

    for (const address of ['[::1]', '10.0.0.1', '10.0.0.100', '[fd00::1]', '172.17.0.1'])
      expect(await tokenFor(host, `${address}:8500`), address).toBe(lent);
    for (const address of ['172.17.0.1', '[fd17::1]'])
      expect(await tokenFor(container, `${address}:8500`), address).toBe(lent);
    for (const address of ['10.0.0.1', '[fd00::1]', '172.17.0.1'])
      expect(await tokenFor(other, `${address}:8500`), address).toBe(none);
    expect(await tokenFor(host, '10.0.0.1:8501')).toBe(none);
  },
);
