/** These tests need only Helm. `process/kubernetes/pods` upgrades a real installation of the latest release. */

import { cpSync, readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { objectsIn } from '../../docs/chart-examples.ts';
import { chartDirectory, helm, helmPath } from '../../harness/helm.ts';
import { projectDirectory } from '../../harness/python.ts';
import { checkOut, latestRelease } from '../../harness/released-programs.ts';
import { temporaryDirectory } from '../programs/program.ts';

/** Returns the objects with what an upgrade must keep: immutable fields, ports, and the settings of the containers. */
function lastingPartsOf(chart: string, values: object | string): unknown[] {
  return objectsIn(helm(['template', 'manifest', chart], values)).flatMap(({ kind, metadata, roleRef, spec = {} }) => {
    const { selector, serviceName, podManagementPolicy, volumeClaimTemplates, clusterIP, ports, replicas } = spec;
    const { env = [], args = [], volumeMounts = [] } = spec.template?.spec.containers[0] ?? {};
    const fixed = { roleRef, selector, serviceName, podManagementPolicy, volumeClaimTemplates, clusterIP };
    const parts = [fixed, { ports, replicas }, ...env, ...args, ...volumeMounts];
    return parts.map((part) => [kind, metadata.namespace, metadata.name, part]);
  });
}

test.skipIf(!helmPath)('the chart takes the values of the latest release, and keeps their objects', async () => {
  const old = temporaryDirectory();
  const examples = 'test/docs/chart-examples.ts';
  await checkOut(latestRelease, old, ['deploy', 'docs', examples]);
  symlinkSync(join(projectDirectory, 'node_modules'), join(old, 'node_modules'));
  const oldChart = join(old, 'deploy/chora-manifest');
  const { valueSets } = await import(join(old, examples));
  const sets = { ...valueSets, 'a copy of values.yaml': readFileSync(join(oldChart, 'values.yaml'), 'utf8') };

  // With `helm upgrade --reuse-values`, the new templates get the defaults of the old chart.
  const reusing = temporaryDirectory();
  cpSync(chartDirectory, reusing, { recursive: true });
  cpSync(join(oldChart, 'values.yaml'), join(reusing, 'values.yaml'));

  for (const [title, values] of Object.entries<object | string>(sets)) {
    const before = lastingPartsOf(oldChart, values);
    expect(before).not.toEqual([]);
    for (const chart of [chartDirectory, reusing]) {
      const after = lastingPartsOf(chart, values);
      const lost = before.filter((part) => !after.some((each) => isDeepStrictEqual(each, part)));
      expect.soft(lost, title).toEqual([]);
    }
  }
});
