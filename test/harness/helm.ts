/** This file runs Helm on the chart in `deploy/`, for the generator of docs/kubernetes.yaml and for the tests. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const inProject = (path: string): string => fileURLToPath(new URL(`../../${path}`, import.meta.url));

export const chartDirectory: string = inProject('deploy/chora-manifest');
export const plainManifestsFile: string = inProject('docs/kubernetes.yaml');

/** The path is undefined if Helm is neither in `TEST_TOOLS` nor on the `PATH`. */
export const helmPath: string | undefined = [process.env.TEST_TOOLS, ...(process.env.PATH ?? '').split(delimiter)]
  .flatMap((directory) => (directory ? join(directory, 'helm') : []))
  .find((path) => existsSync(path));

/**
 * Runs a command of Helm that takes values, and returns its output.
 * @param values the text of a values file, or its content
 * @throws Error with Helm's message if the command fails
 */
export function helm(args: readonly string[], values: object | string = {}): string {
  if (!helmPath) throw new Error('Helm is not installed. Put "helm" on the PATH, or name its directory in TEST_TOOLS.');
  const input = typeof values === 'string' ? values : JSON.stringify(values);
  const { status, stdout, stderr } = spawnSync(helmPath, [...args, '--values', '-'], { input, encoding: 'utf8' });
  if (status !== 0) throw new Error(`helm ${args[0]} failed:\n${stderr}${stdout}`);
  return stdout;
}

export function renderChart(values: object | string, release = 'manifest', namespace = 'default'): string {
  return helm(['template', release, chartDirectory, '--namespace', namespace], values);
}

/** Returns the text of docs/kubernetes.yaml. Its objects name no namespace, so `kubectl apply` can choose one. */
export function plainManifests(): string {
  const documents = renderChart(readFileSync(inProject('deploy/plain-values.yaml'), 'utf8'))
    .split(/^---$/m)
    .map((document) => document.replaceAll(/^(# Source: | {2}namespace: ).*\n/gm, '').trim())
    // Helm does not manage these objects, and the file names the version only in the tag of the image.
    .map((document) =>
      document.replaceAll(/^ +(helm\.sh\/chart|app\.kubernetes\.io\/(managed-by|version)): .*\n?/gm, '').trim(),
    )
    // Members on the network are secured by default. Unlike the variable, the default refuses the data of an open
    // installation, so applying this file again never locks out its clients.
    .map((document) => document.replace(/^ +#.*\n +- name: MANIFEST_SECURE\n.*\n/m, ''))
    .filter((document) => document !== '');
  return `# A cluster of three members. See docs/kubernetes.md.
# "npm run tool -- docs:kubernetes" generates this file from the Helm chart. To change it for your cluster, edit a copy.
---
${documents.join('\n---\n')}
`;
}
