import { execFileSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { parse, parseAllDocuments } from 'yaml';
import { hostNamesOf } from '../../src/server/config/addresses.ts';
import { readOptions } from '../../src/server/config/options.ts';

/** What can be checked without a Docker Engine. `process/packages/docker` runs the containers. */

const at = (path: string) => new URL(`../../${path}`, import.meta.url);
const read = (path: string) => readFileSync(at(path), 'utf8');

test('the Dockerfile copies files that exist, and the scripts that the build runs', () => {
  const copied = [...read('Dockerfile').matchAll(/^COPY (?!--from)(.+) \S+$/gm)].flatMap(([, paths = '']) =>
    paths.split(' '),
  );
  expect(copied.filter((path) => !existsSync(at(path)))).toEqual([]);
  const scripts: string[] = JSON.parse(read('package.json')).scripts.build.match(/scripts\/\S+|tsconfig\S+/g);
  expect(scripts.filter((script) => !copied.some((path) => `${script}/`.startsWith(`${path}/`)))).toEqual([]);
});

const secret = { MANIFEST_CLUSTER_SECRET: 'a-secret-of-a-cluster-that-only-tests-know' };

test.each(['node-1', 'node-2', 'node-3'])('%s accepts its variables in the Compose file', (id) => {
  const withDefaults = read('docker-compose.cluster.yml').replaceAll(/\$\{\w+:-(.*?)\}/g, (_, value) => value || '""');
  const { MANIFEST_CLUSTER_SECRET_FILE, ...variables } = parse(withDefaults, { merge: true }).services[id].environment;
  expect(MANIFEST_CLUSTER_SECRET_FILE).toBe(parse(withDefaults).services.secret.command.at(-1));
  const environment = { ...variables, ...secret, MANIFEST_SECURE: String(variables.MANIFEST_SECURE) };
  expect(readOptions({ flags: {}, environment })).toMatchObject({ nodeId: id, secure: false });
  const secured = readOptions({ flags: {}, environment: { ...environment, MANIFEST_SECURE: 'true' } });
  expect(secured.restAddress).toMatch(/^https:\/\/localhost:/);
  expect(hostNamesOf(secured)).toContain(id);
});

test.each([
  [{}, 8600],
  [{ MANIFEST_SECURE: 'true' }, null],
  [{ MANIFEST_SECURE: 'true', MANIFEST_DNS_ALLOW: '172.16.0.0/12' }, 8600],
])('with %j, the members of the Compose file start with the DNS port %s', (given: Record<string, string>, dnsPort) => {
  const bin = mkdtempSync(join(tmpdir(), 'manifest-compose-'));
  onTestFinished(() => rmSync(bin, { recursive: true }));
  writeFileSync(join(bin, 'chora-manifest'), '#!/bin/sh\necho "$* $MANIFEST_DNS_PORT"\n', { mode: 0o755 });
  const { services } = parse(read('docker-compose.cluster.yml'), { merge: true });
  const filled = (text: string) =>
    text.replaceAll(/\$\$|\$\{(\w+):-(.*?)\}/g, (_, name, fallback) => (name ? (given[name] ?? fallback) : '$'));
  for (const i of [0, 1, 2]) {
    const { entrypoint, command, environment, ports } = services[`node-${i + 1}`];
    const { MANIFEST_CLUSTER_SECRET_FILE: _file, ...variables } = JSON.parse(filled(JSON.stringify(environment)));
    const [program, ...args] = [...entrypoint, ...command].map(filled);
    const env = { ...variables, PATH: `${bin}:${process.env.PATH}` };
    const [started, MANIFEST_DNS_PORT] = execFileSync(program ?? '', args, { env, encoding: 'utf8' }).split(/\s/);
    expect(started).toBe('serve');
    expect(readOptions({ flags: {}, environment: { ...variables, ...secret, MANIFEST_DNS_PORT } }).dnsPort).toBe(
      dnsPort,
    );
    const published = ['udp', 'tcp'].map((protocol) => `127.0.0.1:${8600 + 10 * i}:8600/${protocol}`);
    expect(ports.map(filled)).toEqual(expect.arrayContaining(published));
  }
});

test('a pod of kubernetes.yaml is secured by default, and has its own name and those of the Service for its certificate', () => {
  const resources = parseAllDocuments(read('docs/kubernetes.yaml')).map((each) => each.toJS());
  const [{ env }] = resources.find(({ kind }) => kind === 'StatefulSet').spec.template.spec.containers;
  const environment: Record<string, string> = { POD: 'manifest-0', NAMESPACE: 'shop', ...secret };
  for (const { name, value } of env as { name: string; value?: string }[]) {
    if (!value || name.endsWith('_FILE')) continue;
    environment[name] = value.replaceAll(/\$\((\w+)\)/g, (_all, other) => `${environment[other]}`);
  }
  const secured = readOptions({ flags: {}, environment });
  expect(secured).toMatchObject({ secure: true, isAccessChosen: false });
  expect(secured.restAddress).toBe('https://manifest-0.manifest-members.shop.svc.cluster.local:8500');
  expect(hostNamesOf(secured)).toEqual(expect.arrayContaining(['manifest', 'manifest.shop.svc.cluster.local']));
});
