import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { parse, stringify } from 'yaml';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import type { SourceRecord } from '../../../src/shared/replicated/sources/sources.ts';
import { Cluster } from '../../harness/cluster.ts';
import { ApiServer, isKubernetesMissing, startTimeoutMs } from '../../harness/kubernetes-api-server.ts';
import { call } from '../../harness/rest.ts';
import { Namespace, startSync } from './syncs.ts';

describe.skipIf(isKubernetesMissing())('sync kubernetes with a real API server', () => {
  let kubernetes: ApiServer;
  let registry: Cluster;
  beforeAll(async () => {
    kubernetes = await ApiServer.start();
    registry = await Cluster.start({ hasDefaultTimers: true });
  }, startTimeoutMs);
  afterAll(() => Promise.all([kubernetes?.stop(), registry?.stop()]));

  const url = () => registry.url(registry.members.findIndex(({ child }) => child));
  const recordsOf = async (name: string): Promise<InstanceRecord[]> =>
    (await call(url(), 'GET', `/v1/services?service=${name}`)).body;
  const sourceOf = async (name: string): Promise<SourceRecord | undefined> =>
    (await call(url(), 'GET', '/v1/sources')).body.sources.find((source: SourceRecord) => source.name === name);
  const expectInstances = (name: string, ...lines: readonly string[]) => {
    const lineOf = ({ interfaces, status, draining }: InstanceRecord) =>
      `${interfaces.REST?.slice('http://'.length)} ${status}${draining ? ' draining' : ''}`;
    return expect.poll(async () => (await recordsOf(name)).map(lineOf).sort()).toEqual(lines);
  };
  const register = async (name: string, id: string, address: string) => {
    const body = { name, id, version: '1.0.0', permanent: true, interfaces: { REST: `http://${address}` } };
    await expect.poll(async () => (await call(url(), 'POST', '/v1/services', body)).status).toBeLessThan(300);
  };
  const sync = (source: string, kubeconfig: string, ...more: readonly string[]) =>
    startSync([
      '--source',
      source,
      '--url',
      registry.urls.join(),
      '--kubeconfig',
      kubeconfig,
      '--takeover-after=3s',
      ...more,
    ]);

  /** Counts the requests with which anybody has applied an EndpointSlice since the API server started. */
  async function appliedSlices(): Promise<number> {
    const metrics = await kubernetes.call<string>('GET', '/metrics');
    const lines = metrics.matchAll(/^apiserver_request_total\{.*resource="endpointslices".*verb="APPLY".*\} (\d+)$/gm);
    return [...lines].reduce((sum, [, count]) => sum + Number(count), 0);
  }

  test('exports pods and load balancers from the given namespaces, with only Roles', async () => {
    const [shop, other] = [await Namespace.create(kubernetes, 'shop'), await Namespace.create(kubernetes, 'other')];
    sync('roles', await shop.grantByChart({ namespaces: ['shop'] }), '--namespace=shop');
    await other.export('web');
    await other.addPod('web-9', '192.0.2.9');
    await shop.export('web');
    await shop.export('front', { type: 'LoadBalancer' });
    await shop.addPod('web.1', '192.0.2.1');
    await expectInstances('web', '192.0.2.1:8080 up');
    const status = { loadBalancer: { ingress: [{ ip: '203.0.113.1' }] } };
    await kubernetes.call('PATCH', `${shop.path}/services/front/status`, { status });
    await expectInstances('front', '203.0.113.1:80 up');

    await shop.setReady('web.1', '192.0.2.1', false);
    await expectInstances('web', '192.0.2.1:8080 unhealthy');
    await expectInstances('front', '203.0.113.1:80 unhealthy');
    await shop.setReady('web.1', '192.0.2.1', true);
    await shop.deletePod('web.1', 600);
    await expectInstances('web', '192.0.2.1:8080 up draining');
    await shop.deletePod('web.1');
    await expectInstances('web');
    await kubernetes.call('PATCH', `${shop.path}/services/front`, {
      metadata: { labels: { 'chora-manifest/export': null } },
    });
    await expectInstances('front');
  });

  test('imports the addresses that Kubernetes accepts, explains the others once, and forms no loop', async () => {
    const apps = await Namespace.create(kubernetes, 'apps');
    const kubeconfig = await apps.grantByChart({ namespaces: ['apps'], importNamespaces: ['apps'] });
    const { output } = sync('imports', kubeconfig, '--namespace=apps', '--import-namespace=apps');
    const addresses = { a: '198.51.100.1:5432', b: '[2001:db8::1]:5433', c: '127.0.0.1:5432', d: 'db.invalid:5432' };
    for (const [id, address] of Object.entries(addresses)) await register('db', id, address);
    await apps.export('db');
    await apps.addPod('db-1', '192.0.2.1');
    await apps.addService('all', { 'chora-manifest/import': 'db', 'chora-manifest/export': 'db' });
    await expect.poll(() => recordsOf('db')).toHaveLength(5);
    await expect.poll(() => apps.readyEndpoints('all')).toEqual(['198.51.100.1:5432', '2001:db8::1:5433']);
    await call(url(), 'PATCH', '/v1/services/db/a/maintenance', { draining: true });
    await expect.poll(() => apps.readyEndpoints('all')).toEqual(['2001:db8::1:5433']);
    expect(await recordsOf('db')).toHaveLength(5);
    expect(output().match(/db\/c: Kubernetes refuses 127.0.0.1.*Register an address/g)).toHaveLength(1);
    expect(output().match(/db\/d: .*ExternalName/g)).toHaveLength(1);

    kubernetes.kubectl(['delete', 'endpointslices', '--namespace=apps', '--selector=kubernetes.io/service-name=all']);
    await expect.poll(() => apps.slicesOf('all')).toHaveLength(2);
    await kubernetes.call('PATCH', `${apps.path}/services/all`, {
      metadata: { labels: { 'chora-manifest/import': null } },
    });
    await expect.poll(() => apps.slicesOf('all')).toEqual([]);
  });

  test("changes nothing on either side when the sync, the API server or the registry's leader is killed", async () => {
    const steady = await Namespace.create(kubernetes, 'steady');
    const kubeconfig = await steady.grantByChart({ importNamespaces: ['steady'] });
    const start = () => sync('steady', kubeconfig, '--import-namespace=steady');
    const first = start();
    await steady.export('steady');
    await steady.addPod('stays', '192.0.2.1');
    await steady.addService('vm', { 'chora-manifest/import': 'vm' });
    await register('vm', 'a', '198.51.100.1:80');
    await expectInstances('steady', '192.0.2.1:8080 up');
    await expect.poll(() => steady.readyEndpoints('vm')).toEqual(['198.51.100.1:80']);
    const stateNow = async () => ({
      records: (await recordsOf('steady')).map(({ id, revision, lease_id }) => ({ id, revision, lease_id })),
      slices: await steady.slicesOf('vm'),
    });
    const before = await stateNow();
    /** A pod that comes and goes proves that the sync has compared everything again. */
    const expectNoChange = async () => {
      await steady.addPod('passes', '192.0.2.2');
      await expectInstances('steady', '192.0.2.1:8080 up', '192.0.2.2:8080 up');
      await steady.deletePod('passes');
      await expectInstances('steady', '192.0.2.1:8080 up');
      expect(await stateNow()).toEqual(before);
    };

    const applied = await appliedSlices();
    expect(applied).toBeGreaterThan(0);
    await first.stop('SIGKILL');
    const second = start();
    await expectNoChange();
    expect(await appliedSlices()).toBe(applied);

    await kubernetes.killApiServer();
    await expect.poll(async () => (await sourceOf('steady'))?.state).toBe('behind');
    expect(second.output()).toMatch(/cannot be reached.*check that the API server runs/);
    await kubernetes.startApiServer();
    await expectNoChange();

    const leader = await registry.leader();
    await registry.kill(leader);
    await registry.leader();
    await expectNoChange();
    registry.startMember(leader);
    await registry.ready();
    expect(await appliedSlices()).toBe(0);
  });

  test('keeps exporting after a namespace is deleted with its Role, even after a restart with a credential plugin', async () => {
    const [main, preview] = [await Namespace.create(kubernetes, 'main'), await Namespace.create(kubernetes, 'preview')];
    const kubeconfig = await main.grantByChart({ namespaces: ['main', 'preview'] });
    const start = () => sync('deleted', kubeconfig, '--namespace=main', '--namespace=preview');
    const first = start();
    for (const namespace of [main, preview]) {
      await namespace.export(namespace.name);
      await namespace.addPod('one', '192.0.2.1');
      await expectInstances(namespace.name, '192.0.2.1:8080 up');
    }
    await first.stop('SIGTERM');
    // Kubernetes deletes the Role only after the pods, and no kubelet ends them here.
    await preview.deletePod('one');
    kubernetes.kubectl(['delete', 'namespace', 'preview', '--wait=false']);
    await expect.poll(() => kubernetes.kubectl(['get', 'roles', '--namespace=preview', '--output=name'])).toBe('');

    const config = parse(readFileSync(kubeconfig, 'utf8'));
    const apiVersion = 'client.authentication.k8s.io/v1';
    const credential = JSON.stringify({ kind: 'ExecCredential', apiVersion, status: config.users[0].user });
    config.users[0].user = { exec: { apiVersion, command: '/bin/echo', args: [credential] } };
    writeFileSync(kubeconfig, stringify(config));
    start();
    await main.setReady('one', '192.0.2.1', false);
    await expectInstances('main', '192.0.2.1:8080 unhealthy');
    await expectInstances('preview', '192.0.2.1:8080 unknown');
    await expect
      .poll(async () => (await sourceOf('deleted'))?.omitted?.example)
      .toMatch(/preview cannot be read.*forbidden/);
  });

  test('a standby writes no slices until the holder stops', async () => {
    const pair = await Namespace.create(kubernetes, 'pair');
    const kubeconfig = await pair.grantByChart({ namespaces: ['pair'], importNamespaces: ['pair'] });
    const holder = sync('pair', kubeconfig, '--namespace=pair');
    await expect.poll(holder.output).toContain('the source is in sync');
    await register('cache', 'a', '198.51.100.1:80');
    await pair.addService('cache', { 'chora-manifest/import': 'cache' });
    const standby = sync('pair', kubeconfig, '--namespace=pair', '--import-namespace=pair');
    await expect.poll(standby.output).toContain('waiting as a standby');
    await pair.export('pair');
    await pair.addPod('one', '192.0.2.1');
    await expectInstances('pair', '192.0.2.1:8080 up');
    expect(await pair.slicesOf('cache')).toEqual([]);
    expect(await holder.stop('SIGTERM')).toBe(0);
    await expect.poll(() => pair.readyEndpoints('cache')).toEqual(['198.51.100.1:80']);
  });

  test('two clusters export the same service, and neither can take the source of the other', async () => {
    const second = await ApiServer.start();
    onTestFinished(() => second.stop());
    const [east, west] = [await Namespace.create(kubernetes, 'both'), await Namespace.create(second, 'both')];
    const kubeconfigs = { east: await east.grantByChart({ namespaces: ['both'] }), west: await west.grantByChart() };
    const eastern = sync('east', kubeconfigs.east, '--namespace=both');
    await east.export('both');
    await east.addPod('web-1', '192.0.2.1');
    await expectInstances('both', '192.0.2.1:8080 up');
    const [{ id, revision } = { id: '', revision: 0 }] = await recordsOf('both');
    sync('west', kubeconfigs.west);
    await west.export('both');
    await west.addPod('web-1', '192.0.2.2');
    await expectInstances('both', '192.0.2.1:8080 up', '192.0.2.2:8080 up');
    await west.deletePod('web-1');
    await expectInstances('both', '192.0.2.1:8080 up');

    await eastern.stop('SIGTERM');
    const mistaken = sync('east', kubeconfigs.west);
    expect(await mistaken.exitCode).toBeGreaterThan(0);
    expect(mistaken.output()).toMatch(/another system \(kubernetes, sha256:.*its own source name/);
    expect(await recordsOf('both')).toMatchObject([{ id, revision }]);
  });

  test('a wrong kubeconfig or a missing permission names the cause and the fix, and removes nothing', async () => {
    const kept = await Namespace.create(kubernetes, 'kept');
    const kubeconfig = await kept.grantByChart({ namespaces: ['kept'] });
    const changed = (name: string, cluster: object, user?: object) => {
      const config = parse(readFileSync(kubeconfig, 'utf8'));
      Object.assign(config.clusters[0].cluster, cluster);
      if (user) config.users[0].user = user;
      writeFileSync(join(kubernetes.directory, name), stringify(config));
      return join(kubernetes.directory, name);
    };
    const newCertificate = (name: string, more: string) => {
      const words = `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout ${name}.key -out ${name}.crt ${more}`;
      execFileSync('openssl', words.split(' '), { cwd: kubernetes.directory, stdio: 'pipe' });
    };
    newCertificate('stranger', '-subj /CN=stranger');
    newCertificate('client', '-subj /CN=system:serviceaccount:default:kept-sync -CA tls.crt -CAkey tls.key');
    const withCertificate = changed(
      'certificate',
      {},
      { 'client-certificate': 'client.crt', 'client-key': 'client.key' },
    );
    await kept.export('kept');
    await kept.addPod('one', '192.0.2.1');
    await kept.addService('queue', { 'chora-manifest/import': 'queue' });
    await register('queue', 'a', '198.51.100.1:80');
    const reader = sync('kept', withCertificate, '--namespace=kept', '--import-namespace=kept');
    await expectInstances('kept', '192.0.2.1:8080 up');
    await expect.poll(reader.output).toMatch(/Service kept\/queue: .*forbidden.*grant .*create.* a Role in/);
    await reader.stop('SIGTERM');
    const [{ id, revision } = { id: '', revision: 0 }] = await recordsOf('kept');

    for (const [file, exitCode, message] of [
      [kubeconfig, 5, /cannot list resource .*\nhint: grant "list" and "watch" .* or limit the sync with --namespace/],
      [changed('token', {}, { token: 'wrong' }), 5, /does not accept the credentials .*\nhint: .*replace it/],
      [
        changed('ca', { 'certificate-authority': 'stranger.crt' }),
        2,
        /is not trusted.*\nhint: .* the CA of this cluster/,
      ],
      [changed('name', { 'tls-server-name': 'other.invalid' }), 2, /is not trusted.*\nhint: set tls-server-name/],
    ] as const) {
      const failing = sync('kept', file);
      expect(await failing.exitCode).toBe(exitCode);
      expect(failing.output()).toMatch(message);
    }
    expect(await recordsOf('kept')).toMatchObject([{ id, revision }]);
  });
});
