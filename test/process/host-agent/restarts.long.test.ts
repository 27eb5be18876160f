/** Restarts agents and loses the servers while traffic flows. The control shows that the scenarios can see a gap. */

import { describe, expect, test } from 'vitest';
import { toolPath } from '../../harness/tools.ts';
import { haproxySettings } from './callers.ts';
import { manifest, registries } from './registries.ts';
import { cannotRun, keepLooking, type Machine, Site, stopwatch, until } from './site.ts';

const check = { http: 'http://127.0.0.1:8080/', interval: '3s' };
const web = { name: 'web', port: 8080, tags: ['traefik.http.routers.web.rule=PathPrefix(`/`)'], check };

function startProxies({ host }: Machine) {
  const traefik = host.start([
    toolPath('traefik'),
    '--global.checknewversion=false',
    '--global.sendanonymoususage=false',
    '--entrypoints.web.address=127.0.0.1:80',
    '--providers.providersthrottleduration=100ms',
    '--providers.consulcatalog.refreshinterval=1s',
  ]);
  return [traefik, host.start([toolPath('haproxy'), '-db', '-f', host.write('haproxy.cfg', haproxySettings())])];
}

describe.for(registries)('$name', (registry) => {
  test.skipIf(cannotRun())('a restart of an agent takes its services out of DNS only with Consul', async () => {
    const site = await Site.start(registry, 1);
    const [restarted, reader] = await Promise.all([
      site.addMachine('web-1', { 'web.json': { service: web } }),
      site.addMachine('edge-1'),
    ]);
    restarted.serve(8080);
    await restarted.api('PUT', 'agent/service/register', { Name: 'worker', Check: { TTL: '10m' } });
    await restarted.api('PUT', 'agent/check/pass/service:worker');
    const names = ['web.service.consul', 'worker.service.consul', 'web-1.node.consul'];
    const isListed = () => Promise.all(names.map((name) => reader.resolves(name, restarted)));
    await isListed();

    const answers = keepLooking(() => Promise.all(names.map((name) => reader.dig(name).catch(() => []))));
    for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
      await restarted.restartAgent(signal);
      await isListed();
      // These answers take longer than the check's interval, so they include its first result after the restart.
      await answers.more(40);
    }
    await answers.stop();
    const lacking = answers.results.filter((records) => records.some(({ length }) => length === 0)).length;
    console.log(`${registry.name}: ${lacking} of ${answers.results.length} answers lacked the host.`);
    if (registry === manifest) expect(lacking).toBe(0);
    else expect(lacking).toBeGreaterThan(0);
  });

  test.skipIf(cannotRun('traefik', 'haproxy'))(
    'services return to an empty cluster, and proxies that start without servers work only with Manifest',
    async () => {
      const site = await Site.start(registry);
      const [fromFile, fromRequest, edge] = await Promise.all([
        site.addMachine('web-1', { 'web.json': { service: web } }),
        site.addMachine('web-2'),
        site.addMachine('edge-1', { 'edge.hcl': 'service { name = "edge", tags = ["traefik.enable=false"] }' }),
      ]);
      for (const machine of [fromFile, fromRequest]) machine.serve(8080);
      await fromRequest.api('PUT', 'agent/service/register', web);
      await edge.resolves('web.service.consul', fromFile, fromRequest);
      const ask = (port: number) => edge.host.request('GET', `http://127.0.0.1:${port}/`);
      const askBoth = async () => ({ traefik: (await ask(80)).status, haproxy: (await ask(81)).status });
      const bothWork = async () => Object.values(await askBoth()).every((status) => status === 200);
      const proxies = startProxies(edge);
      await until('both proxies to work', bothWork);

      await site.killServers(site.servers);
      await Promise.all(proxies.map((proxy) => proxy.stop('SIGKILL')));
      await edge.restartAgent();
      startProxies(edge);
      if (registry === manifest) await until('both proxies to work without servers', bothWork);
      else await until('both proxies to listen', async () => !Object.values(await askBoth()).includes(0));
      const requests = keepLooking(askBoth);
      await requests.more(30);
      const withoutServers = [...requests.results];

      // Agents find a new cluster at different times. Here it has another service for a while before it has `web`.
      for (const { agent } of [fromFile, fromRequest]) agent.signal('SIGSTOP');
      site.eraseServers();
      await site.startServers(site.servers);
      const has = (service: string, count: number) =>
        until(
          `the new cluster to have ${service}`,
          async () => (await edge.api('GET', `health/service/${service}?passing&consistent`)).length === count,
        );
      await has('edge', 1);
      await requests.more(30);
      for (const { agent } of [fromFile, fromRequest]) agent.resume();
      const seconds = await stopwatch()(has('web', 2));
      await until('both proxies to work with the new cluster', bothWork);
      await requests.more(30);
      await requests.stop();

      const failed = requests.results.filter(({ traefik, haproxy }) => traefik !== 200 || haproxy !== 200);
      console.log(
        `${registry.name}: all services were back after ${seconds} s.`,
        `${failed.length} of ${requests.results.length} pairs of requests failed.`,
      );
      if (registry === manifest) expect(failed).toEqual([]);
      else expect(withoutServers).toEqual(withoutServers.map(() => ({ traefik: 404, haproxy: 503 })));
    },
  );
});
