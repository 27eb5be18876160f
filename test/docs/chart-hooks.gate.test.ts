/** These tests check the hooks as Helm renders them. `process/kubernetes/rollout` runs them against an API server. */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { chartDirectory, helmPath, renderChart } from '../harness/helm.ts';
import { objectsIn, valueSets } from './chart-examples.ts';

test('the scripts of the hooks pass the type check', () => {
  const compiler = join(chartDirectory, '../../node_modules/typescript/bin/tsc');
  const { status, stdout } = spawnSync(process.execPath, [compiler, '-p', join(chartDirectory, 'hooks')]);
  expect([status, String(stdout)]).toEqual([0, '']);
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
    expect(jobs.map(({ metadata }) => metadata.annotations['argocd.argoproj.io/hook'])).toEqual(['Sync', 'PreSync']);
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
