/** Makes the host agent the resolver of the C library, on a host with its own mounts and its own network. */

import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { fastProgram } from '../../harness/cluster.ts';
import { toolPath } from '../../harness/tools.ts';
import { canMakeHosts, Network } from './network.ts';

const [dnsmasq, curl] = [toolPath('dnsmasq'), toolPath('curl')];
const systemFiles = { 'resolv.conf': 'nameserver 127.0.0.1\n', 'nsswitch.conf': 'hosts: dns\n' };
const canRun = canMakeHosts && dnsmasq && curl && Object.keys(systemFiles).every((name) => existsSync(`/etc/${name}`));

test.runIf(canRun)('curl reaches a service whose address is a host name, and addresses have names', async () => {
  const host = await (await Network.open()).addHost('web-1');
  for (const [name, text] of Object.entries(systemFiles))
    await host.run('mount', '--bind', host.write(name, text), `/etc/${name}`);
  const alone = ['--no-daemon', '--conf-file=/dev/null', '--no-resolv', '--no-hosts', '--local=/test/'];
  host.start([dnsmasq, ...alone, '--port=5300', '--host-record=db.example.test,127.0.0.99']);
  const server = "http.createServer((_, response) => response.end('the database')).listen(9000, '127.0.0.99')";
  host.start([process.execPath, '-e', server]);
  const file = host.write('agent.json', {
    ports: { dns: 53 },
    recursors: ['127.0.0.1:5300'],
    alt_domain: 'corp',
    service: { name: 'db', address: 'db.example.test', port: 9000 },
  });
  const program = [process.execPath, fastProgram()];
  host.start([...program, 'serve', '--data-dir', 'member', '--rest-port', '7500']);
  host.start([...program, 'agent', '--data-dir', 'agent', '--config-file', file, '--url', 'http://127.0.0.1:7500']);

  const outputOf = (...command: string[]) => expect.poll(() => host.run(...command), { interval: 250 });
  for (const zone of ['consul', 'corp']) await outputOf(curl, '-sS', `db.service.${zone}:9000`).toBe('the database');
  await outputOf('getent', 'hosts', host.address).toContain('web-1.node.dc1.consul');
  await outputOf('getent', 'hosts', '127.0.0.99').toContain('db.example.test');
});
