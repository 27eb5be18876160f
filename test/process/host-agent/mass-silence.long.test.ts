/** A firewall cuts all hosts from the members for three minutes, while callers on both sides of it keep calling. */

import { expect, test } from 'vitest';
import { fastProgram } from '../../harness/cluster.ts';
import { startCallers } from './callers.ts';
import { manifestWith } from './registries.ts';
import { cannotRun, Site, until } from './site.ts';

const web = { name: 'web', port: 8080, check: { http: 'http://127.0.0.1:8080/', interval: '3s' } };

test.skipIf(cannotRun('haproxy', 'python3'))(
  'neither the callers on the hosts nor those of DNS lose a request in a mass silence, or when it ends',
  { timeout: 600_000 },
  async () => {
    const site = await Site.start(manifestWith());
    const machines = await Promise.all(
      [1, 2, 3, 4, 5, 6].map((at) => site.addMachine(`web-${at}`, { 'web.json': { service: web } })),
    );
    for (const machine of machines) machine.serve(8080);
    for (const machine of machines) await machine.resolves('web.service.consul', ...machines);
    const hosts = machines.map(({ host }) => host);
    const edge = await site.network.addHost('edge');
    const urls = site.servers.map(({ address }) => `http://${address}:8500`).join(',');
    const status = () => edge.run('env', `MANIFEST_URL=${urls}`, process.execPath, fastProgram(), 'status');
    const callers = await Promise.all([
      startCallers(edge, urls, `${site.servers[0]?.address}:8600`),
      ...hosts.slice(0, 1).map((host) => startCallers(host, urls, '127.0.0.1:8600')),
    ]);
    const callFor = (seconds: number) => Promise.all(callers.map((each) => each.callFor(seconds)));
    await callFor(2);

    await site.network.separate(hosts, site.servers);
    await callFor(180);
    const report = await status();
    await site.network.join(hosts, site.servers);
    await until('all hosts to be back', async () => !/silen|unknown/.test(await status()));
    // The longest pause of a client before it connects again is 30 s.
    await callFor(35);

    const [beyondCut = [], onHost] = callers.map((each) => each.failures());
    expect(onHost).toEqual([]);
    // The clients that still reach a member see that the instances are unhealthy.
    expect(beyondCut.filter((line) => /, call \d+: (DNS|HAProxy) /.test(line))).toEqual([]);
    expect(report.split('\n').filter((line) => /silen|heartbeats/.test(line))).toEqual([
      expect.stringContaining('6 of 6 hosts'),
      expect.stringMatching(/^web: 0 of 6 instances are serving\./),
    ]);
  },
);
