/** Runs the real Envoy. `situations.long.test.ts` checks which instances it calls. */

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import type { Finding } from '../../../src/shared/model/advice/findings.ts';
import { Cluster, type ClusterOptions, fastProgram, freePorts } from '../../harness/cluster.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { noInstallation } from '../no-installation.ts';
import type { Backend } from './backend.ts';
import { documented, edsCluster, lacksEnvoy, overAds, startEnvoy, startPlainEnvoy, startRestBackend } from './envoy.ts';
import { command, reaches, timeoutMs } from './setting.ts';

async function startMember(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await Cluster.start({ hasDefaultTimers: true, nodes: 1, ...options });
  onTestFinished(() => cluster.stop());
  return cluster;
}

async function startInstance(id: string): Promise<Backend & { readonly record: object }> {
  const backend = await startRestBackend(id);
  onTestFinished(backend.kill);
  const record = { name: 'web', id, version: '1.0.0', interfaces: { REST: backend.address }, permanent: true };
  return { ...backend, record };
}

async function register(cluster: Cluster, id: string, more: object = {}): Promise<Backend> {
  const instance = await startInstance(id);
  expect((await call(cluster.url(0), 'POST', '/v1/services', { ...instance.record, ...more })).status).toBe(201);
  return instance;
}

async function drain(cluster: Cluster, instance: string): Promise<void> {
  const { status } = await call(cluster.url(0), 'PATCH', `/v1/services/${instance}/maintenance`, { draining: true });
  expect(status).toBe(200);
}

async function startEnvoyWith(...parameters: Parameters<typeof startPlainEnvoy>) {
  const envoy = await startPlainEnvoy(...parameters);
  onTestFinished(envoy.close);
  return envoy;
}

/** Runs the command of `npm start` on other ports, and returns its directory. */
function startDevCluster(basePort: number): string {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-envoy-'));
  const options = { cwd: directory, env: noInstallation, stdio: 'ignore' } as const;
  const child = spawn(process.execPath, [fastProgram(), 'dev', '--base-port', String(basePort)], options);
  const exited = once(child, 'exit');
  onTestFinished(async () => {
    child.kill('SIGTERM');
    await exited;
    rmSync(directory, { recursive: true, force: true });
  });
  return directory;
}

describe.skipIf(lacksEnvoy)('Envoy', () => {
  test('reaches a REST service on the cluster of "npm start" with the bootstrap of the manual', async () => {
    const [basePort = 0] = await freePorts(30);
    const directory = startDevCluster(basePort);
    const url = `http://127.0.0.1:${basePort}`;
    await waitFor(async () => (await call(url, 'GET', '/readyz')).status === 200 || undefined, {
      timeoutMs,
      what: 'the cluster',
    });
    const { address } = await startInstance('a');
    const words = documented.registration.replaceAll('127.0.0.1:9000', new URL(address).host).split(' ');
    await command({ directory }, ...words, '--url', url);

    // Only the ports differ from the manual.
    const start = async (text: string) => {
      const [port = 0] = await freePorts(1);
      const moved = (given: string) => String(given === '10000' ? port : Number(given) - 8_500 + basePort);
      const envoy = await startEnvoy({ directory }, text.replace(/(?<=port_value: )\d+/g, moved), port);
      onTestFinished(envoy.close);
      return envoy;
    };
    await reaches(await start(documented.bootstrap), 'web', ['a'], true);

    // Two members have an Envoy with the same mistake, and doctor asks the third member first.
    const mistaken = documented.bootstrap.replace('web#REST', 'web');
    for (const given of ['8512', '8522']) await start(mistaken.replace(/85\d2/g, given));
    const membersWithWarning = async () => {
      const { xds_omissions = [] } = (await call(url, 'GET', '/v1/cluster')).body;
      return (xds_omissions as Finding[]).find(({ message }) => message === documented.warning)?.members;
    };
    await expect.poll(membersWithWarning, { timeout: timeoutMs }).toEqual(['node-2', 'node-3']);
    // A busy machine can cause other findings, and then doctor fails.
    const output = await command({ directory }, 'doctor', '--url', url).catch(({ stdout }) => stdout);
    expect(output.match(/.*xDS.*/g).map((row: string) => row.split(/ {2,}/))).toEqual([
      ['xds', 'warning', documented.warning],
    ]);
  });

  test('logs the advice to use ADS if a cluster has its own stream of endpoints', async () => {
    const api_config_source = { api_type: 'GRPC', grpc_services: [{ envoy_grpc: { cluster_name: 'manifest' } }] };
    const eds_config = { api_config_source, initial_fetch_timeout: '0.1s' };
    const own = { name: 'web', type: 'EDS', eds_cluster_config: { service_name: 'web#REST', eds_config } };
    const envoy = await startEnvoyWith(await startMember(), [own]);
    await expect.poll(envoy.readLog, { timeout: timeoutMs }).toContain('each cluster "eds_config: { ads: {} }"');
  });

  test('reaches a REST service on a secured cluster with the bootstrap of the manual', async () => {
    const cluster = await startMember({ manual: true, env: { MANIFEST_SECURE: 'true' } });
    const isReady = async () => (await cluster.get(0, '/readyz')).ok || undefined;
    cluster.startMember(0);
    await waitFor(isReady, { timeoutMs, what: 'the member' });
    const run = (...words: string[]) => command(cluster, ...words, '--url', cluster.url(0).replace('http:', 'https:'));
    const save = (file: string, text: string) => writeFileSync(join(cluster.directory, file), text);
    const apply = ({ record }: { record: object }) => {
      save('instance.json', JSON.stringify(record));
      return run('apply', 'instance.json');
    };
    save('ca.pem', await command(cluster, 'ca'));
    const token = await waitFor(() => run('token', 'create', 'xds', '--read'), { timeoutMs, what: 'a token' });
    const [a, b] = [await startInstance('a'), await startInstance('b')];
    await apply(a);

    // Only the token and the addresses differ from the manual.
    const [port = 0] = await freePorts(1);
    const secured = parse(documented.bootstrap);
    Object.assign(secured.node, parse(documented.token));
    secured.static_resources.clusters.splice(-1, 1, ...parse(documented.securedMembers));
    const bootstrap = stringify(secured)
      .replace('TOKEN', token.trim())
      .replaceAll('manifest.internal', 'localhost')
      .replace('port_value: 8502', `port_value: ${cluster.members[0]?.grpc}`)
      .replace('port_value: 10000', `port_value: ${port}`);
    const envoy = await startEnvoy(cluster, bootstrap, port);
    onTestFinished(envoy.close);
    await reaches(envoy, 'web', ['a']);

    await cluster.kill(0);
    await reaches(envoy, 'web', ['a']);
    cluster.startMember(0);
    await waitFor(isReady, { timeoutMs, what: 'the member' });
    await apply(b);
    await reaches(envoy, 'web', ['a', 'b']);
    await run('drain', 'web', 'b');
    await reaches(envoy, 'web', ['a']);
    a.kill();
    await reaches(envoy, 'web', ['b'], true);
  });

  test('reaches only the instances that its limited token may read, even after the token is narrowed', async () => {
    const cluster = await startMember();
    const add = async (name: string, environment: string) => {
      const { record } = await startInstance(`${name}-${environment}`);
      await callAsAdmin(cluster.url(0), 'POST', 'services', { ...record, name, metadata: { environment } });
    };
    for (const name of ['web', 'mail', 'payroll'])
      for (const each of ['production', 'staging-qa']) await add(name, each);
    const rights = { name: 'edge', read_services: ['web', 'mail'], environments: ['staging-qa'] };
    const { token } = await waitFor(() => callAsAdmin(cluster.url(0), 'POST', 'tokens', rights), {
      timeoutMs,
      what: 'a token',
    });
    const clusters = ['web', 'mail', 'payroll', 'production.web'].map((name) => edsCluster(name, `${name}#REST`));
    const envoy = await startEnvoyWith(cluster, clusters, { metadata: { token } });
    const noInstance = ['failed: 503: no healthy upstream'];
    await reaches(envoy, 'web', ['web-staging-qa']);
    await reaches(envoy, 'mail', ['mail-staging-qa']);
    for (const name of ['payroll', 'production.web']) expect(await envoy.call(name, 1)).toEqual(noInstance);

    await callAsAdmin(cluster.url(0), 'PATCH', 'tokens/edge', { read_services: ['web'] });
    await expect.poll(() => envoy.call('mail', 1)).toEqual(noInstance);
    await reaches(envoy, 'web', ['web-staging-qa']);
  });

  test('stops calling a deregistered instance that passes its own health checks', async () => {
    const cluster = await startMember();
    for (const id of ['a', 'b']) await register(cluster, id);
    const thresholds = { unhealthy_threshold: 2, healthy_threshold: 1 };
    const health_checks = [{ timeout: '30s', interval: '1s', ...thresholds, http_health_check: { path: '/' } }];
    const envoy = await startEnvoyWith(cluster, [{ ...edsCluster('web', 'web#REST'), health_checks }]);
    await reaches(envoy, 'web', ['a', 'b'], true);
    await call(cluster.url(0), 'DELETE', '/v1/services/web/b');
    await reaches(envoy, 'web', ['a']);
  });

  test('fails no call of a burst while one of two instances is dead', async () => {
    const cluster = await startMember();
    await register(cluster, 'a');
    (await register(cluster, 'dead')).kill();
    // Each cluster has its own memory of failures, so each cluster is a new trial.
    const trials = ['first', 'second', 'third'];
    const envoy = await startEnvoyWith(
      cluster,
      trials.map((name) => edsCluster(name, 'web#REST')),
    );
    for (const name of trials) expect(new Set(await envoy.call(name, 40))).toEqual(new Set(['a']));
  });

  test('leaves a draining instance soon after the serving instance has restarted', async () => {
    const cluster = await startMember();
    const serving = await register(cluster, 'serving');
    await register(cluster, 'draining');
    await drain(cluster, 'web/draining');
    const envoy = await startEnvoyWith(cluster, [edsCluster('web', 'web#REST')]);
    await reaches(envoy, 'web', ['serving']);
    serving.kill();
    await reaches(envoy, 'web', ['draining'], true);
    onTestFinished((await startRestBackend('serving', Number(new URL(serving.address).port))).kill);
    // By default, an ejection lasts at least 30 s.
    await expect.poll(() => envoy.call('web', 1), { timeout: 25_000 }).toEqual(['serving']);
  });

  test('reaches all other services although it rejects one assignment, also after changes and a reconnect', async () => {
    const cluster = await startMember();
    for (const id of ['a', 'b']) await register(cluster, id, { name: 'edge' });
    // Envoy rejects a second priority for its local cluster.
    await drain(cluster, 'edge/b');
    const names = Array.from({ length: 20 }, (_, at) => `service-${at}`);
    const moveAllTo = async (server: string) => {
      const { record } = await startInstance(server);
      for (const name of names) await call(cluster.url(0), 'POST', '/v1/services', { ...record, name, id: 'only' });
    };
    await moveAllTo('first');
    const clusters = ['edge', ...names].map((name) => edsCluster(name, `${name}#REST`));
    const envoy = await startEnvoyWith(cluster, clusters, { cluster_manager: { local_cluster_name: 'edge' } });
    const allReach = async (server: string) => {
      for (const name of names) await reaches(envoy, name, [server], true);
    };
    await allReach('first');
    await register(cluster, 'c', { name: 'edge' });
    await moveAllTo('second');
    await allReach('second');

    // Envoy misses these changes, because the member has another gRPC port meanwhile.
    const isReady = async () => (await cluster.get(0, '/readyz')).ok || undefined;
    const restart = async (env: Record<string, string>) => {
      await cluster.kill(0);
      cluster.startMember(0, env);
      await waitFor(isReady, { timeoutMs, what: 'the member' });
    };
    await restart({ MANIFEST_GRPC_PORT: String((await freePorts(1))[0]) });
    await moveAllTo('third');
    await allReach('second');
    await restart({});
    await allReach('third');
  });

  test('starts although it asks the member for all clusters and all listeners', async () => {
    const cluster = await startMember();
    await register(cluster, 'a');
    const wildcards = { cds_config: overAds, lds_config: overAds };
    const envoy = await startEnvoyWith(cluster, [edsCluster('web', 'web#REST')], { dynamic_resources: wildcards });
    await reaches(envoy, 'web', ['a']);
  });

  test('uses clusters that are added or changed in a file, even for a service that it already follows', async () => {
    const cluster = await startMember();
    await register(cluster, 'a');
    const path = join(cluster.directory, 'clusters.json');
    const save = (...clusters: object[]) => {
      const resources = clusters.map((each) => ({
        '@type': 'type.googleapis.com/envoy.config.cluster.v3.Cluster',
        ...each,
      }));
      writeFileSync(`${path}.new`, JSON.stringify({ resources }));
      renameSync(`${path}.new`, path);
    };
    const [first, second] = [edsCluster('first', 'web#REST'), edsCluster('second', 'web#REST')];
    save(first);
    const envoy = await startEnvoyWith(cluster, [], {
      dynamic_resources: { cds_config: { path_config_source: { path } } },
    });
    await reaches(envoy, 'first', ['a']);

    save(first, second);
    await reaches(envoy, 'second', ['a'], true);
    // The changed cluster allows no request, which shows that it has replaced the old one.
    const third = edsCluster('third', 'v1.web#REST');
    save({ ...first, circuit_breakers: { thresholds: [{ max_pending_requests: 0, max_requests: 0 }] } }, second, third);
    await reaches(envoy, 'third', ['a'], true);
    await expect.poll(() => envoy.call('first', 1)).toEqual([expect.stringContaining('overflow')]);
    await reaches(envoy, 'second', ['a']);

    // An exchange of responses and acknowledgements without end would have sent hundreds by now.
    const metrics = await (await cluster.get(0, '/v1/metrics')).text();
    expect(Number(/xds_responses_total\{type="assignment"\} (\d+)/.exec(metrics)?.[1])).toBeLessThan(10);
  });
});
