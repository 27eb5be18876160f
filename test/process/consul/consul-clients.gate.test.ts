import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import Consul from 'consul';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { Cluster, clusterSecret, freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { consulProgram, end } from './real-consul.ts';

const [traefik, prometheus] = [toolPath('traefik'), toolPath('prometheus')];

/** Two replicas with the id `web`. Each has another member as its agent. */
const [ofCli, ofNpm] = ['127.0.0.2', '127.0.0.3'];
const tags = ['traefik.http.routers.web.rule=PathPrefix(`/`)'];

type Entries = readonly { readonly Service: { readonly Address: string } }[];

const addressesIn = (entries: Entries) => entries.map(({ Service }) => Service.Address).sort();

describe.skipIf(!consulProgram || !traefik || !prometheus)("Consul's clients, unchanged", () => {
  let cluster: Cluster;
  let npm: Consul;
  let npmWatch: ReturnType<Consul['watch']>;
  let [port, traefikPort, prometheusPort] = [0, 0, 0];
  const children: ChildProcess[] = [];
  const failing = new Set<string>();
  const watched: Record<string, readonly string[]> = {};
  const replicas = [ofCli, ofNpm].map((address) => ({
    address,
    server: createServer(({ url }, response) =>
      response.writeHead(url === '/health' && failing.has(address) ? 503 : 200).end(address),
    ),
  }));

  const environment = () => ({ PATH: process.env.PATH, CONSUL_HTTP_ADDR: cluster.url(0) });
  const cli = async (...args: string[]) =>
    (await promisify(execFile)(consulProgram, args, { env: environment() })).stdout;

  function start(program: string, args: readonly string[]) {
    const child = spawn(program, args, {
      cwd: cluster.directory,
      env: environment(),
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    children.push(child);
    return createInterface(child.stdout);
  }

  function saved(name: string, content: object): string {
    writeFileSync(join(cluster.directory, name), JSON.stringify(content));
    return join(cluster.directory, name);
  }

  beforeAll(async () => {
    [port = 0, traefikPort = 0, prometheusPort = 0] = await freePorts(3);
    for (const { address, server } of replicas) await once(server.listen(port, address), 'listening');
    // The last test waits for this long.
    cluster = await Cluster.start({ env: { MANIFEST_LEADER_WAIT_MS: '5000' } });
    const [first, second] = cluster.members.map(({ rest }) => rest);
    start(traefik, [
      '--global.checknewversion=false',
      '--global.sendanonymoususage=false',
      `--entrypoints.web.address=127.0.0.1:${traefikPort}`,
      '--providers.providersthrottleduration=100ms',
      `--providers.consulcatalog.endpoint.address=127.0.0.1:${first}`,
      '--providers.consulcatalog.watch=true',
    ]);
    const job = {
      job_name: 'consul',
      consul_sd_configs: [{ server: `127.0.0.1:${second}`, refresh_interval: '1s' }],
      relabel_configs: [{ source_labels: ['__meta_consul_health'], regex: 'passing', action: 'keep' }],
    };
    start(prometheus, [
      `--config.file=${saved('prometheus.yml', { scrape_configs: [job] })}`,
      `--web.listen-address=127.0.0.1:${prometheusPort}`,
    ]);
    start(consulProgram, ['watch', '-type=service', '-service=web', '-passingonly=true', 'cat']).on('line', (line) => {
      watched.cli = addressesIn(JSON.parse(line));
    });
    npm = new Consul({ host: '127.0.0.1', port: second ?? 0 });
    npmWatch = npm.watch({ method: npm.health.service, options: { service: 'web', passing: 'true' } });
    npmWatch.on('change', (entries: Entries) => {
      watched.npm = addressesIn(entries);
    });
    // It retries while the members elect a leader.
    npmWatch.on('error', () => {});
  });

  afterAll(async () => {
    npmWatch?.end();
    await Promise.all(children.map(end));
    await cluster?.stop();
    for (const { server } of replicas) server.close();
  });

  async function seen() {
    const routed = new Set<string>();
    for (let count = 0; count < 4; count++) {
      const { status, body } = await call(`http://127.0.0.1:${traefikPort}`, 'GET', '/');
      if (status === 200) routed.add(body);
    }
    const { data } = (await call(`http://127.0.0.1:${prometheusPort}`, 'GET', '/api/v1/targets')).body;
    const scraped = data.activeTargets.map(({ scrapeUrl }: { scrapeUrl: string }) => new URL(scrapeUrl).hostname);
    return { ...watched, traefik: [...routed].sort(), prometheus: scraped.sort() };
  }

  const expectAllToUse = (...used: string[]) =>
    expect.poll(seen, { interval: 250 }).toEqual({ cli: used, npm: used, traefik: used, prometheus: used });

  test('find the instances that they register', async () => {
    const check = (address: string) => ({ http: `http://${address}:${port}/health`, interval: '1s' });
    const service = (address: string) => ({ name: 'web', address, port, tags });
    await cli('services', 'register', saved('web.json', { service: { ...service(ofCli), checks: [check(ofCli)] } }));
    const ttl = { name: 'alive', checkid: 'alive', ttl: '10m', timeout: '1s' };
    await npm.agent.service.register({
      ...service(ofNpm),
      checks: [{ name: 'http', timeout: '1s', ...check(ofNpm) }, ttl],
    });
    await npm.agent.check.pass('alive');
    await expectAllToUse(ofCli, ofNpm);
    expect(await cli('catalog', 'services', '-tags')).toMatch(
      /^web +traefik.http.routers.web.rule=PathPrefix\(`\/`\)\n$/,
    );
    expect((await cli('catalog', 'nodes', '-service=web')).match(/^127\S+/gm)?.sort()).toEqual([ofCli, ofNpm]);
    expect(await cli('catalog', 'datacenters')).toBe('dc1\n');
    expect(await npm.agent.service.list()).toMatchObject({ web: { Address: ofNpm } });
    expect(await npm.status.peers()).toHaveLength(3);
  });

  test('avoid an instance whose check fails', async () => {
    failing.add(ofCli);
    await expectAllToUse(ofNpm);
    expect(JSON.parse(await cli('watch', '-type=checks', '-state=critical'))).toMatchObject([
      { Node: ofCli, ServiceID: 'web', Output: 'HTTP 503' },
    ]);
  });

  test('follow changes after the leader is killed', async () => {
    const headers = { authorization: `Bearer ${adminTokenOf(clusterSecret)}` };
    await call(cluster.url(0), 'PUT', '/v1/cluster/leader/node-3', undefined, { headers, timeoutMs: 30_000 });
    expect(await cluster.leader()).toBe(2);
    await cluster.kill(2);
    failing.clear();
    await cluster.leader();
    await npm.agent.check.fail({ id: 'alive', note: 'busy' });
    await expectAllToUse(ofCli);
    expect(await npm.status.leader()).toBe(`127.0.0.1:${cluster.members[await cluster.leader()]?.rest}`);
  });

  test('avoid an instance in maintenance', async () => {
    await npm.agent.check.pass('alive');
    await cli('maint', '-enable', '-service=web', '-reason=a new disk');
    await expectAllToUse(ofNpm);
    expect(await cli('maint')).toMatch(/ID: +web\n +Reason: a new disk/);
    await cli('maint', '-disable', '-service=web');
  });

  test('forget an instance that is deregistered, and keep the one with its id', async () => {
    await npm.agent.service.deregister('web');
    await npm.agent.service.deregister('web');
    await expectAllToUse(ofCli);
    await cli('services', 'deregister', '-id=web');
    await expectAllToUse();
  });

  test('get one index from all members, and without a leader an error in place of an empty list', async () => {
    await cli('services', 'register', '-name=last', `-address=${ofCli}`, `-port=${port}`);
    const read = (i: number, path: string) =>
      call(cluster.url(i), 'GET', `/v1/${path}`, undefined, { timeoutMs: 40_000 });
    const paths = ['health/service/web', 'health/service/last', 'catalog/services'];
    const indexes = (i: number) =>
      Promise.all(paths.map(async (path) => (await read(i, path)).headers['x-consul-index']));
    expect(await indexes(1)).toEqual(await indexes(0));
    await cluster.kill(1);
    await expect.poll(async () => (await read(0, 'status/leader')).body).toBe('');
    for (const { status } of await Promise.all(paths.map((path) => read(0, path)))) expect(status).toBe(500);
    await expect
      .poll(() => read(0, 'health/service/last?stale'))
      .toMatchObject({
        status: 200,
        headers: { 'x-consul-knownleader': 'false' },
        body: [{ Service: { ID: 'last' } }],
      });
  });
});
