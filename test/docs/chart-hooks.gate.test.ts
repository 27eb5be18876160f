/** These tests check the hooks as Helm renders them. `process/kubernetes/rollout` runs them against an API server. */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { dirname, join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { issue } from '../agent/issued-certificates.ts';
import { freePorts } from '../harness/cluster.ts';
import { chartDirectory, helmPath, renderChart } from '../harness/helm.ts';
import { objectsIn, valueSets } from './chart-examples.ts';

test('the scripts of the hooks pass the type check', () => {
  const compiler = join(chartDirectory, '../../node_modules/typescript/bin/tsc');
  const { status, stdout } = spawnSync(process.execPath, [compiler, '-p', join(chartDirectory, 'hooks')]);
  expect([status, String(stdout)]).toEqual([0, '']);
});

test('the rollout trusts an API server whose CA is an intermediate', async () => {
  const ca = issue('cluster-ca', issue('root-ca'));
  const account = dirname(ca.file);
  copyFileSync(ca.file, join(account, 'ca.crt'));
  writeFileSync(join(account, 'token'), 'a');
  const { cert, key } = issue('api', ca);
  // This StatefulSet needs no pods, so the rollout ends after its first requests.
  const set = { metadata: { generation: 0 }, spec: { replicas: 0 }, status: {}, items: [] };
  const server = createServer({ cert, key }, (_, response) => response.end(JSON.stringify(set)));
  const [port] = await freePorts(1);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const script = readFileSync(join(chartDirectory, 'hooks/rollout.mjs'), 'utf8');
  const rollout = spawn(
    process.execPath,
    ['--input-type=module', '--eval', script.replace('/var/run/secrets/kubernetes.io/serviceaccount', account)],
    {
      env: {
        STATEFUL_SET: 'a',
        NAMESPACE: 'a',
        KUBERNETES_SERVICE_HOST: '127.0.0.1',
        KUBERNETES_SERVICE_PORT: `${port}`,
      },
    },
  );
  onTestFinished(() => void rollout.kill());
  expect(String(await once(rollout.stdout, 'data'))).toContain('All members are ready');
});

describe.skipIf(!helmPath)('the hooks of the chart (needs helm)', () => {
  const name = 'n'.repeat(52);
  const unusual = valueSets['unusual values'];
  const jwtIssuers = [{ issuer: 'https://a.example', claims: { sub: '$(POD)' } }];
  function render(members: object) {
    const values = { ...unusual, fullnameOverride: name, members: { ...unusual.members, jwtIssuers, ...members } };
    return objectsIn(renderChart(values));
  }
  const jobsIn = (objects: ReturnType<typeof render>) => objects.filter(({ kind }) => kind === 'Job');
  const phasesOf = (jobs: ReturnType<typeof render>) =>
    jobs.map(({ metadata }) => metadata.annotations['argocd.argoproj.io/hook']);

  test('are on by default, and off on request, without members, and during a restore or recovery', () => {
    expect(jobsIn(objectsIn(renderChart({})))).toHaveLength(2);
    expect(jobsIn(render({ managedRollout: false }))).toEqual([]);
    const withoutMembers = {
      ...valueSets['the sync without members'],
      members: { enabled: false, managedRollout: true },
    };
    expect(renderChart(withoutMembers)).not.toContain('rollout');
    for (const each of ['a restore', 'a recovery'] as const) expect(valueSets[each].members.managedRollout).toBe(false);
  });

  test('change no other object, and run where the members run without counting as members', () => {
    const objects = render({ managedRollout: true });
    expect(objects.filter(({ metadata }) => !/-(check|rollout)$/.test(metadata.name))).toEqual(
      render({ managedRollout: false }),
    );
    const member = objects.find(({ kind }) => kind === 'StatefulSet').spec.template.spec;
    const { securityContext, imagePullSecrets, nodeSelector, tolerations } = member;
    expect(jobsIn(objects).map(({ metadata }) => metadata.annotations['helm.sh/hook'])).toEqual([
      'post-install,post-upgrade,post-rollback',
      'pre-upgrade',
    ]);
    for (const { metadata, spec } of jobsIn(objects)) {
      expect(metadata.name.length).toBeLessThanOrEqual(63);
      expect(spec.template.metadata.labels['app.kubernetes.io/name']).toBe(metadata.name);
      expect(spec.template.spec).toMatchObject({ securityContext, imagePullSecrets, nodeSelector, tolerations });
      const [{ image, args, resources }] = spec.template.spec.containers;
      expect([image, resources.limits]).toEqual([member.containers[0].image, { memory: '256Mi' }]);
      // Kubernetes would replace these characters in the script.
      expect(args[0]).not.toMatch(/\$[$(]/);
    }
  });

  test('get no sidecar of a mesh, and let Argo CD repair a release that is not healthy', () => {
    const jobs = jobsIn(render({ managedRollout: true, podLabels: { 'sidecar.istio.io/inject': 'true' } }));
    for (const { spec } of jobs) {
      expect(spec.template.metadata.labels['sidecar.istio.io/inject']).toBe('false');
      expect(spec.template.metadata.annotations['linkerd.io/inject']).toBe('disabled');
    }
    expect(phasesOf(jobsIn(objectsIn(renderChart({}))))).toEqual(['Sync', 'PreSync']);
  });

  test.each([
    ['a pull secret', { image: { pullSecrets: ['private'] } }],
    ['a priority class', { members: { priorityClassName: 'high' } }],
    [
      'a configuration file',
      {
        members: {
          env: { MANIFEST_CONFIG: '/etc/manifest/options.json' },
          extraVolumes: [{ name: 'options', configMap: { name: 'options' } }],
          extraVolumeMounts: [{ name: 'options', mountPath: '/etc/manifest' }],
        },
      },
    ],
  ])('let Argo CD apply %s before the check, which still runs before the first eviction', (_what, values) => {
    const jobs = jobsIn(objectsIn(renderChart(values)));
    expect(phasesOf(jobs)).toEqual(['Sync', 'Skip']);
    const [rollout, check] = jobs.map(({ spec }) => spec.template.spec);
    expect([rollout.initContainers, rollout.volumes]).toEqual([check.containers, check.volumes]);
  });

  test('differ after a change of the options, so that "kubectl apply" cannot take a finished rollout for the new one', () => {
    const rolloutWith = (MANIFEST_LOG_LEVEL: string) =>
      jobsIn(objectsIn(renderChart({ members: { env: { MANIFEST_LOG_LEVEL } } })))[0].spec.template;
    expect(rolloutWith('warn')).not.toEqual(rolloutWith('info'));
    expect(rolloutWith('warn')).toEqual(rolloutWith('warn'));
  });

  test('give the check the variables of a member, with the new rules and with peers that do not exist', () => {
    const objects = render({ managedRollout: true });
    const [ofMember, ofCheck] = [name, `${name}-check`].map((wanted) => {
      const { spec } = objects.find(({ metadata, spec }) => metadata.name === wanted && spec?.template);
      return Object.fromEntries(
        spec.template.spec.containers[0].env.map((each: { name: string }) => [each.name, each]),
      );
    });
    expect(ofCheck).toEqual({
      ...ofMember,
      POD: { name: 'POD', value: `${name}-0` },
      DOMAIN: { name: 'DOMAIN', value: 'invalid' },
      MANIFEST_JWT_ISSUERS: { name: 'MANIFEST_JWT_ISSUERS', value: expect.stringContaining('"sub":"$$(POD)"') },
    });
  });
});
