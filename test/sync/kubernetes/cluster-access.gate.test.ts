import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { type AccessFlags, findCluster, originOf } from '../../../src/sync/kubernetes/cluster-access.ts';
import { withHint } from '../../../src/sync/origin-error.ts';
import { run } from '../../cli/command-line.ts';

const [ca = '', otherCa = ''] = rootCertificates;
const server = 'https://127.0.0.1:6443';
const apiVersion = 'client.authentication.k8s.io/v1';

let home: string;
beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'manifest-kubeconfig-'));
});
afterEach(() => rmSync(home, { recursive: true }));

function save(name: string, content: string | Buffer): string {
  mkdirSync(dirname(join(home, name)), { recursive: true });
  writeFileSync(join(home, name), content);
  return join(home, name);
}

const config = (cluster: object = {}, user: object = { token: 'secret' }, name = 'prod') => ({
  'current-context': name,
  clusters: [{ name, cluster: { server, 'certificate-authority-data': btoa(ca), ...cluster } }],
  users: [{ name, user }],
  contexts: [{ name, context: { cluster: name, user: name } }],
});

const find = (flags: AccessFlags, env = {}) =>
  findCluster(flags, { env, home, accountDirectory: join(home, 'account') });

function refusalOf(flags: AccessFlags, env = {}): string {
  try {
    find(flags, env);
    return 'accepted';
  } catch (error) {
    expect(error).toMatchObject({ failure: 'misconfigured', hint: expect.any(String) });
    return withHint(error);
  }
}

test.each([
  ['YAML', stringify(config())],
  ['JSON with tabs', JSON.stringify(config(), null, '\t')],
  ['YAML with a byte order mark and CRLF', Buffer.from(`\uFEFF${stringify(config()).replaceAll('\n', '\r\n')}`)],
  ['YAML that ends with a document marker', `---\n${stringify(config())}---\n`],
])('reads ~/.kube/config as %s', (_, content) => {
  save('.kube/config', content);
  expect(find({})).toMatchObject({ server, ca });
  expect(find({}).credentials().token).toBe('secret');
});

test('resolves paths relative to the kubeconfig, and reads a rotated token', () => {
  const cluster = { server: `${server}/k8s/c-1/`, 'certificate-authority-data': '', 'certificate-authority': 'ca.crt' };
  save('kube/ca.crt', ca);
  save('kube/token', 'first\n');
  const access = find({ kubeconfig: save('kube/config', stringify(config(cluster, { tokenFile: 'token' }))) });
  expect(access).toMatchObject({ server: `${server}/k8s/c-1`, ca });
  save('kube/token', 'second\n');
  expect(access.credentials().token).toBe('second');
});

test('merges the files of KUBECONFIG, and ignores what other contexts use', () => {
  const files = [
    join(home, 'missing'),
    save('empty', stringify({ 'current-context': null, clusters: null, users: null, contexts: null })),
    save('a', stringify(config({}, { token: 'a' }, 'a'))),
    save('b', stringify(config({}, { token: 'b' }, 'b'))),
    save('c', stringify(config({}, { exec: { command: 'aws' } }, 'c'))),
  ];
  const env = { KUBECONFIG: files.join(delimiter) };
  expect(find({}, env).credentials().token).toBe('a');
  expect(find({ context: 'b' }, env).credentials().token).toBe('b');
  expect(refusalOf({ context: 'd' }, env)).toMatch(/no context "d".*--context: a, b, c/);
});

test('prefers a token to a credential plugin, and looks for a plain command in PATH', () => {
  const exec = { command: 'aws', apiVersion };
  const pluginOf = (user: object) => find({ kubeconfig: save('config', stringify(config({}, user))) }).plugin;
  expect([pluginOf({ exec })?.command, pluginOf({ exec, token: 'secret' })]).toEqual(['aws', undefined]);
});

test("uses the pod's account, with the same origin as a kubeconfig of that cluster", () => {
  const env = { KUBERNETES_SERVICE_HOST: '::1', KUBERNETES_SERVICE_PORT: '6443' };
  expect(refusalOf({})).toContain('found no kubeconfig');
  expect(refusalOf({}, env)).toContain('automountServiceAccountToken');
  save('account/token', 'of-pod');
  save('account/ca.crt', `${ca}\n`);
  const access = find({}, env);
  expect([access.server, access.credentials().token]).toEqual(['https://[::1]:6443', 'of-pod']);
  expect(originOf(access)).toMatch(/^sha256:[\da-f]{64}$/);
  expect(originOf(access)).toBe(originOf(find({ kubeconfig: save('config', stringify(config())) })));
  expect(originOf(access)).not.toBe(originOf({ ...access, ca: otherCa }));
});

test.each<[string, object | string]>([
  ['has no apiVersion', config({}, { exec: { command: 'aws' } })],
  ['unsupported apiVersion', config({}, { exec: { command: 'aws', apiVersion: `${apiVersion}alpha1` } })],
  ['has no command', config({}, { exec: { apiVersion } })],
  ['needs a terminal', config({}, { exec: { command: 'aws', apiVersion, interactiveMode: 'Always' } })],
  ['exec.args has the wrong type', config({}, { exec: { command: 'aws', apiVersion, args: 'secret' } })],
  ['(auth-provider)', config({}, { 'auth-provider': { name: 'oidc' } })],
  ['impersonation', config({}, { token: 'secret', as: 'other' })],
  ['(proxy-url)', config({ 'proxy-url': 'http://127.0.0.1:3128' })],
  ['(insecure-skip-tls-verify)', config({ 'insecure-skip-tls-verify': true })],
  ['no https URL', config({ server: 'http://192.0.2.1:8001' })],
  ['--flatten', config({ 'certificate-authority-data': 'DATA+OMITTED' })],
  ['cannot be used', config({ 'certificate-authority-data': btoa(ca.slice(0, 200)) })],
  ['neither a token nor', config({}, {})],
  ['spaces or special characters', config({}, { token: 'Bearer secret' })],
  ['cannot read the tokenFile', config({}, { tokenFile: 'missing' })],
  ['the user "prod", which is not defined', { ...config(), users: [] }],
  ['no current-context', { ...config(), 'current-context': '' }],
  ['not valid YAML at line', 'users: [{token: secret\n'],
  ['is not a kubeconfig', 'secret'],
])('refuses a kubeconfig with the words %j, and does not quote its token', (words, content) => {
  const refusal = refusalOf({ kubeconfig: save('config', typeof content === 'string' ? content : stringify(content)) });
  expect(refusal).toContain(words);
  expect(refusal).not.toContain('secret');
});

test.each([
  ['--namespace', 'Shop', 'must be the name of a namespace'],
  ['--import-namespace', 'a,b', 'repeat it'],
  ['--context', 'prod', 'cannot read the kubeconfig'],
])('the command refuses %s %s without a kubeconfig', async (flag, value, words) => {
  const outcome = await run(['sync', 'kubernetes', '--source', 'k1', '--kubeconfig', join(home, 'none'), flag, value]);
  expect(outcome).toMatchObject({ code: 2, err: expect.stringContaining(words) });
});
