import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { readOptions } from '../../src/config/options.ts';

/** What can be checked without a Docker Engine. `process/docker` runs the containers. */

const at = (path: string) => new URL(`../../${path}`, import.meta.url);
const read = (path: string) => readFileSync(at(path), 'utf8');

test('the Dockerfile copies files that exist, and the scripts that the build runs', () => {
  const copied = [...read('Dockerfile').matchAll(/^COPY (?!--from)(.+) \S+$/gm)].flatMap(([, paths = '']) =>
    paths.split(' '),
  );
  expect(copied.filter((path) => !existsSync(at(path)))).toEqual([]);
  const scripts: string[] = JSON.parse(read('package.json')).scripts.build.match(/scripts\/\S+|tsconfig\S+/g);
  expect(copied).toEqual(expect.arrayContaining(scripts));
});

test.each(['node-1', 'node-2', 'node-3'])('%s accepts its variables in the Compose file', (id) => {
  const withDefaults = read('docker-compose.cluster.yml').replaceAll(/\$\{\w+:-(.*?)\}/g, (_, value) => value || '""');
  const { MANIFEST_CLUSTER_SECRET_FILE, ...variables } = parse(withDefaults, { merge: true }).services[id].environment;
  expect(MANIFEST_CLUSTER_SECRET_FILE).toBe(parse(withDefaults).services.secret.command.at(-1));
  const environment = { ...variables, MANIFEST_CLUSTER_SECRET: 'a-secret-of-a-cluster-that-only-tests-know' };
  expect(readOptions({ flags: {}, environment }).nodeId).toBe(id);
});
