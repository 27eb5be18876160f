/**
 * The API server admits the chart's objects with strict validation, and its pods under the level `restricted`. Members
 * and the sync run as processes, with the arguments, variables and files of these pods, and with real service account
 * tokens. No kubelet and no kube-proxy take part, so the tests write the status of pods themselves.
 */

import { execFileSync } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { objectsIn, valueSets, yamlUnder } from '../../docs/chart-examples.ts';
import { chartDirectory, helm, plainManifestsFile, renderChart } from '../../harness/helm.ts';
import { ApiServer, isKubernetesMissing, startTimeoutMs } from '../../harness/kubernetes-api-server.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { LocalPod, type Pod } from './local-pod.ts';

const restricted = {
  'pod-security.kubernetes.io/enforce': 'restricted',
  'pod-security.kubernetes.io/warn': 'restricted',
};
const eventually = <T extends object | string>(what: string, look: () => Promise<T | undefined>) =>
  waitFor(look, { timeoutMs: 90_000, everyMs: 500, what });

// Only Linux has more than one loopback address by default.
describe.skipIf(isKubernetesMissing() || process.platform !== 'linux')('the chart with a real API server', () => {
  let kubernetes: ApiServer;
  beforeAll(async () => {
    kubernetes = await ApiServer.start();
    for (const name of ['shop', 'prod', '123', 'no']) await kubernetes.createNamespace(name);
  }, startTimeoutMs);
  afterAll(() => kubernetes?.stop());

  const kubectl = (namespace: string, words: string, input?: string) =>
    kubernetes.kubectl(['--namespace', namespace, ...words.split(' ')], input);
  const strictly = '--validate=strict --warnings-as-errors --filename -';
  const install = (namespace: string, values: object) => {
    const cluster = ['--namespace', namespace, '--kubeconfig', kubernetes.kubeconfig];
    // No kubelet runs the Jobs of the hooks here.
    return helm(['upgrade', '--install', 'manifest', chartDirectory, '--no-hooks', ...cluster], values);
  };
  const memberPod = (namespace: string, i: number) =>
    eventually('a pod of the StatefulSet', () =>
      kubernetes.call<Pod>('GET', `/api/v1/namespaces/${namespace}/pods/manifest-${i}`),
    );

  /** Returns the pod as the API server admits it, with the volume of its service account. */
  function admitted(namespace: string, template: { metadata?: object; spec: object }): Pod {
    const pod = { apiVersion: 'v1', kind: 'Pod', ...template, metadata: { ...template.metadata, name: 'trial' } };
    return JSON.parse(kubectl(namespace, `create --dry-run=server --output json ${strictly}`, JSON.stringify(pod)));
  }

  test.each(Object.entries(valueSets))('is admitted under the level restricted with %s', async (name, values) => {
    const namespace = `with-${name.replaceAll(' ', '-')}`;
    await kubernetes.createNamespace(namespace, restricted);
    const text = renderChart(values, 'manifest', namespace);
    kubernetes.kubectl(['apply', ...strictly.split(' ')], text);
    for (const { kind, spec } of objectsIn(text)) {
      if (kind === 'StatefulSet') await memberPod(namespace, spec.replicas - 1);
      if (kind === 'Deployment' || kind === 'Job') admitted(namespace, spec.template);
    }
  });

  test('kubernetes.yaml upgrades a released installation under the level restricted, which refuses other pods', async () => {
    await kubernetes.createNamespace('plain', restricted);
    const released = execFileSync('git', ['show', '1be5c196:docs/kubernetes.yaml'], { encoding: 'utf8' });
    kubectl('plain', `apply ${strictly}`, released);
    kubectl('plain', `apply ${strictly}`, readFileSync(plainManifestsFile, 'utf8'));
    await memberPod('plain', 2);
    const ordinary = { spec: { containers: [{ name: 'web', image: 'web' }] } };
    expect(() => admitted('plain', ordinary)).toThrow('violates PodSecurity');
  });

  /** Returns an example of the manual, with the issuer and the address of this API server. */
  function localValues(yaml: string, namespace: string) {
    const { issuer } = JSON.parse(kubectl(namespace, 'get --raw /.well-known/openid-configuration'));
    return parse(
      yaml
        .replace('https://kubernetes.default.svc.cluster.local', issuer)
        .replace('https://kubernetes.default.svc', kubernetes.url)
        .replace(':default:', `:${namespace}:`),
    );
  }

  /** Installs the chart as the manual does, and runs the pods of its members. */
  async function startMembers(namespace: string, values: object, count: number) {
    await kubernetes.createNamespace(namespace, restricted);
    kubectl(
      namespace,
      `create secret generic manifest --from-literal=cluster-secret=${randomBytes(32).toString('hex')}`,
    );
    install(namespace, values);
    const network = `127.${randomInt(1, 255)}.${randomInt(255)}`;
    const numbers = [...Array(count).keys()];
    const domain = `${namespace}.svc.cluster.local`;
    const hosts = numbers.map((i) => [`manifest-${i}.manifest-members.${domain}`, `${network}.${i + 1}`]);
    const hostsFile = join(kubernetes.directory, `${namespace}.hosts`);
    writeFileSync(hostsFile, JSON.stringify(Object.fromEntries([...hosts, [`manifest.${domain}`, `${network}.1`]])));

    const prepare = async (pod: Pod, host = 100) => {
      const local = await LocalPod.prepare(kubernetes, pod, `${network}.${host}`, hostsFile);
      onTestFinished(async () => void (await local.stop('SIGKILL')));
      return local;
    };
    const first = await prepare(await memberPod(namespace, 0), 1);
    first.start();
    const others = await Promise.all(numbers.slice(1).map(async (i) => prepare(await memberPod(namespace, i), i + 1)));
    for (const pod of others) pod.start();
    const complete = () =>
      eventually('the members', async () =>
        (await first.exec(['status'])).match(`^${count} of ${count} members?, leader`)?.at(0),
      );
    await complete();
    const caFile = join(kubernetes.directory, `${namespace}.pem`);
    writeFileSync(caFile, await first.exec(['ca']));
    return { first, others, complete, prepare, caFile, url: `https://manifest.${domain}:8500` };
  }

  test('the init containers of the manual restore a backup, and recover from one volume', async () => {
    const { first, others, complete } = await startMembers('restore', {}, 3);
    const pods = [first, ...others];
    const data = (pod: LocalPod) => join(pod.root, 'var/lib/manifest/data');
    const register = (name: string) =>
      first.exec(['register', name, '--version', '1.0.0', '--interface', 'REST=http://10.0.0.1', '--permanent']);
    const names = () => first.exec(['list', 'saved', 'lost', 'newer', '-o', 'name']);
    const restartWith = async (values: object, lost: readonly LocalPod[]) => {
      await Promise.all(pods.map((pod) => pod.stop('SIGTERM')));
      for (const pod of lost) rmSync(data(pod), { recursive: true });
      install('restore', values);
      const { spec } = JSON.parse(kubectl('restore', 'get statefulset manifest --output json'));
      await Promise.all(pods.map((pod) => pod.initialize(spec.template)));
      for (const pod of pods) pod.start();
      await complete();
    };

    await register('saved');
    // The backup comes from another member than the member that restores it.
    const [, second = first] = pods;
    await second.exec(['snapshot', 'save', 'saved.snapshot']);
    renameSync(join(second.root, 'saved.snapshot'), join(first.root, 'tmp/backup.snapshot'));
    await register('lost');
    await restartWith(valueSets['a restore'], pods);
    expect(await names()).toMatch(/^saved\S*\n$/);

    await register('newer');
    await restartWith(valueSets['a recovery'], others);
    expect(await names()).toMatch(/^newer\S*\nsaved\S*\n$/);
    expect(await first.exec(['snapshot', 'inspect', 'var/lib/manifest/old'])).toContain('manifest-0');
  }, 600_000);

  test('pods that are not ready can be evicted although the budget is not met', async () => {
    await kubernetes.createNamespace('unready', restricted);
    install('unready', {});
    for (const i of [2, 1, 0]) {
      await memberPod('unready', i);
      // Kubernetes ignores the budget for pods that do not run yet.
      const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'False' }] };
      kubectl('unready', `patch pod manifest-${i} --subresource=status --patch ${JSON.stringify({ status })}`);
      const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: `manifest-${i}` } };
      const path = `/api/v1/namespaces/unready/pods/manifest-${i}/eviction`;
      expect(kubernetes.kubectl(['create', '--raw', path, '-f', '-'], JSON.stringify(eviction))).toContain('Success');
    }
  });

  test('the token of a service account registers its own service and no other', async () => {
    const { first, prepare, caFile, url } = await startMembers(
      'identity',
      localValues(JSON.stringify(valueSets['workload identity']), 'identity'),
      3,
    );
    const podIn = (namespace: string) => {
      kubectl(namespace, 'create serviceaccount billing');
      return prepare(admitted(namespace, parse(yamlUnder('Kubernetes', 'workloads.md', 1))));
    };
    const register = (pod: LocalPod, name: string, more = {}) =>
      pod.exec(['register', name, '--version', '1.0.0', '--interface', 'REST=http://10.0.0.1'], {
        MANIFEST_URL: url,
        MANIFEST_CA_FILE: caFile,
        ...more,
      });
    const billing = await podIn('prod');
    await eventually('the keys of the issuer', () => register(billing, 'billing'));
    await expect(register(billing, 'web')).rejects.toThrow('change this service');
    await expect(register(billing, 'billing-reports')).rejects.toThrow('change this service');
    await expect(register(await podIn('shop'), 'billing')).rejects.toThrow('match no rule');
    const ofApiServer = { MANIFEST_AUTH_TOKEN_FILE: 'var/run/secrets/kubernetes.io/serviceaccount/token' };
    await expect(register(billing, 'billing', ofApiServer)).rejects.toThrow('is not the one in jwt-issuers');
    await expect(register(billing, 'billing', { MANIFEST_AUTH_TOKEN_FILE: '' })).rejects.toThrow(/token/);
    expect(await first.exec(['list', 'billing', 'billing-reports', 'web', '-o', 'name'])).toMatch(/^billing\S*\n$/);
  });

  test.each([
    ['The sync', 'stored'],
    ['The sync with workload identity', 'account'],
  ])('the pod of "%s" exports a Service to a secured cluster, and stops cleanly', async (heading, namespace) => {
    const { members, sync } = localValues(yamlUnder(heading), namespace);
    const values = { members: { ...members, replicas: 1 } };
    const { first, prepare, caFile } = await startMembers(namespace, values, 1);
    const token = await first.exec(['token', 'create', 'sync-prod-a', '--source', 'prod-a', '--write', '*']);
    const stored = sync.tokenSecret ? ` --from-literal=token=${token.trim()}` : '';
    kubectl(namespace, `create secret generic manifest-sync --from-file=ca.pem=${caFile}${stored}`);
    install(namespace, { ...values, sync });

    const name = `web-${namespace}`;
    const labels = { 'chora-manifest/export': name };
    await kubernetes.call('POST', '/api/v1/namespaces/shop/services', {
      metadata: { name, labels },
      spec: { ports: [{ name: 'http', port: 80 }] },
    });
    await kubernetes.call('POST', '/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices', {
      metadata: { name, labels: { ...labels, 'kubernetes.io/service-name': name } },
      addressType: 'IPv4',
      ports: [{ name: 'http', port: 8080 }],
      endpoints: [{ addresses: ['10.1.0.7'], conditions: { ready: true, serving: true } }],
    });
    const { spec } = JSON.parse(kubectl(namespace, 'get deployment manifest-sync --output json'));
    const pod = await prepare(admitted(namespace, spec.template));
    pod.start();
    await eventually('the exported endpoint', async () => {
      const listed = await first.exec(['list', name]);
      if (!listed.includes('10.1.0.7:8080')) throw new Error(`The sync has printed:\n${pod.log}`);
      return listed;
    });
    expect(await pod.stop('SIGTERM')).toBe(0);
  });
});
