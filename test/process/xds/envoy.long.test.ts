/** Runs the real Envoy. `situations.long.test.ts` checks which instances it calls. */

import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { Cluster, type ClusterOptions, freePorts } from '../../harness/cluster.ts';
import { callAsAdmin } from '../../harness/released-level-9.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import type { Backend } from './backend.ts';
import {
  documentedBootstrap,
  edsCluster,
  lacksEnvoy,
  overAds,
  startEnvoy,
  startPlainEnvoy,
  startRestBackend,
} from './envoy.ts';
import { command, reaches, timeoutMs } from './setting.ts';

async function startMember(options: ClusterOptions = {}): Promise<Cluster> {
  const cluster = await Cluster.start({ nodes: 1, ...options });
  onTestFinished(() => cluster.stop());
  return cluster;
}

async function startInstance(id: string): Promise<Backend & { readonly record: object }> {
  const backend = await startRestBackend(id);
  onTestFinished(backend.kill);
  const record = { name: 'web', id, version: '1.0.0', interfaces: { REST: backend.address }, permanent: true };
  return { ...backend, record };
}

async function register(cluster: Cluster, id: string): Promise<void> {
  expect((await call(cluster.url(0), 'POST', '/v1/services', (await startInstance(id)).record)).status).toBe(201);
}

describe.skipIf(lacksEnvoy)('Envoy', () => {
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
    const bootstrap = documentedBootstrap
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
    const envoy = await startPlainEnvoy(cluster, clusters, {}, { token });
    onTestFinished(envoy.close);
    const noInstance = ['failed: 503: no healthy upstream'];
    await reaches(envoy, 'web', ['web-staging-qa']);
    await reaches(envoy, 'mail', ['mail-staging-qa']);
    for (const name of ['payroll', 'production.web']) expect(await envoy.call(name, 1)).toEqual(noInstance);

    await callAsAdmin(cluster.url(0), 'PATCH', 'tokens/edge', { read_services: ['web'] });
    await expect.poll(() => envoy.call('mail', 1)).toEqual(noInstance);
    await reaches(envoy, 'web', ['web-staging-qa']);
  });

  test('starts although it asks the member for all clusters and all listeners', async () => {
    const cluster = await startMember();
    await register(cluster, 'a');
    const wildcards = { cds_config: overAds, lds_config: overAds };
    const envoy = await startPlainEnvoy(cluster, [edsCluster('web', 'web#REST')], wildcards);
    onTestFinished(envoy.close);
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
    const envoy = await startPlainEnvoy(cluster, [], { cds_config: { path_config_source: { path } } });
    onTestFinished(envoy.close);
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
