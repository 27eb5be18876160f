import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import http, { type RequestListener } from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import type { Facilities } from '../../../src/client/calls/facilities.ts';
import {
  clientAuthorities,
  issueClientPortCertificate,
} from '../../../src/consensus/transport/tls/client-certificates.ts';
import { findCluster } from '../../../src/sync/kubernetes/cluster-access.ts';
import { KubernetesApi } from '../../../src/sync/kubernetes/kubernetes-api.ts';
import { withHint } from '../../../src/sync/origin-error.ts';

const apiVersion = 'client.authentication.k8s.io/v1';
const secret = 'a'.repeat(64);
const ca = clientAuthorities([secret]);
const emptyList = JSON.stringify({ kind: 'ServiceList', metadata: { resourceVersion: '1' } });
const selection = { resource: 'services', namespace: null, labelSelector: '' } as const;

/** The plugin notes its input, one line for each run, and prints the file `output`. */
const script = `#!/bin/sh
cd "$(dirname "$0")"
printf '["%s", "%s", %s]\\n' "$1" "$PROFILE" "$KUBERNETES_EXEC_INFO" >> runs
. ./behaviour
cat output
`;

/** Starts a server that accepts every request unless its token is in `rejected`, and connects through a kubeconfig. */
async function connect(user: object | null, cluster: object = {}) {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-plugin-'));
  const save = (name: string, content: string) => writeFileSync(join(directory, name), content, { mode: 0o700 });
  const state = { seen: [] as unknown[], rejected: new Set<string>(), retryAfter: '', nowMs: 0, timeOut: () => {} };
  const respond: RequestListener = ({ headers, socket }, response) => {
    const token = headers.authorization?.slice('Bearer '.length);
    state.seen.push(token ?? (socket as TLSSocket).getPeerCertificate?.().subjectaltname);
    if (state.retryAfter) response.writeHead(429, { 'retry-after': state.retryAfter }).end();
    else response.writeHead(state.rejected.has(token ?? '') ? 401 : 200).end(emptyList);
  };
  const tls = { ...issueClientPortCertificate(secret, ['127.0.0.1']), requestCert: true, rejectUnauthorized: false };
  const listener = (user ? https.createServer(tls, respond) : http.createServer(respond)).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  const server = `${user ? 'https' : 'http'}://127.0.0.1:${(listener.address() as AddressInfo).port}`;
  const config = {
    'current-context': 'a',
    clusters: [{ name: 'a', cluster: { server, 'certificate-authority-data': btoa(ca), ...cluster } }],
    users: user && [{ name: 'a', user }],
    contexts: [{ name: 'a', context: { cluster: 'a', user: user && 'a' } }],
  };
  save('config', JSON.stringify(config));
  save('plugin', script);
  save('behaviour', '');
  const facilities: Facilities = {
    monotonicMs: () => state.nowMs,
    random: Math.random,
    after(_delayMs, callback) {
      state.timeOut = callback;
      return () => {};
    },
  };
  const api = new KubernetesApi(findCluster({ kubeconfig: join(directory, 'config') }), facilities);
  onTestFinished(() => {
    api[Symbol.dispose]();
    listener.close();
    rmSync(directory, { recursive: true });
  });
  const list = (signal = new AbortController().signal) => api.list(selection, signal);
  const linesOf = (file: string) => (existsSync(file) ? readFileSync(file, 'utf8').split('\n').slice(0, -1) : []);
  return {
    state,
    server,
    save,
    list,
    outcome: () => list().then(() => 'accepted', withHint),
    runs: () => linesOf(join(directory, 'runs')).map((line) => JSON.parse(line)),
    print: (status: object, version = apiVersion) =>
      save('output', JSON.stringify({ kind: 'ExecCredential', apiVersion: version, status })),
  };
}

test('uses a server on loopback without TLS and without a user, as kubectl proxy offers it', async () => {
  const { outcome, state } = await connect(null);
  expect([await outcome(), state.seen]).toEqual(['accepted', [undefined]]);
});

test.each([
  ['10', 10_000],
  ['86400', 300_000],
  ['soon', 0],
])('reports the header Retry-After: %s', async (header, retryAfterMs) => {
  const { list, state } = await connect({ token: 'a' });
  state.retryAfter = header;
  await expect(list()).rejects.toMatchObject({ status: 429, retryAfterMs });
});

describe.skipIf(process.platform === 'win32')('a credential plugin', () => {
  const withPlugin = (more: object = {}, cluster: object = {}) =>
    connect({ exec: { command: './plugin', apiVersion, ...more } }, cluster);

  test.each([apiVersion, `${apiVersion}beta1`])(
    'runs once for all requests, without a shell, with %s',
    async (version) => {
      const settings = { apiVersion: version, args: ['$HOME; a b'], env: [{ name: 'PROFILE', value: 'prod' }] };
      const { print, list, runs, state } = await withPlugin(settings);
      print({ token: 'first' }, version);
      await Promise.all([list(), list()]);
      await list();
      expect(state.seen).toEqual(['first', 'first', 'first']);
      const request = { kind: 'ExecCredential', apiVersion: version, spec: { interactive: false } };
      expect(runs()).toEqual([['$HOME; a b', 'prod', request]]);
    },
  );

  test('gets the cluster with provideClusterInfo', async () => {
    const extensions = [{ name: 'client.authentication.k8s.io/exec', extension: { audience: 'a' } }];
    const { print, list, runs, server } = await withPlugin({ provideClusterInfo: true }, { extensions });
    print({ token: 'first' });
    await list();
    const cluster = { server, 'certificate-authority-data': btoa(ca), config: { audience: 'a' } };
    expect(runs()[0][2].spec.cluster).toEqual(cluster);
  });

  test('runs again when its client certificate has expired', async () => {
    const { print, list, runs, state } = await withPlugin();
    for (const [name, year] of [
      ['old', 2001],
      ['new', 2999],
      ['unused', 2999],
    ] as const) {
      const { cert, key } = issueClientPortCertificate(secret, [name]);
      print({ clientCertificateData: cert, clientKeyData: key, expirationTimestamp: `${year}-01-01T00:00:00Z` });
      await list();
    }
    expect([state.seen, runs().length]).toEqual([['DNS:old', 'DNS:new', 'DNS:new'], 2]);
  });

  test('runs again after status 401, but not for each rejected request', async () => {
    const { print, list, outcome, runs, state } = await withPlugin();
    print({ token: 'first' });
    await list();
    state.rejected.add('first');
    print({ token: 'second' });
    await Promise.all([list(), list()]);
    state.rejected.add('second');
    print({ token: 'third' });
    expect(await outcome()).toMatch(/does not accept the credentials.*signs in as a user/);
    expect(runs()).toHaveLength(2);
    state.nowMs += 5_000;
    expect([await outcome(), state.seen.at(-1)]).toEqual(['accepted', 'third']);
  });

  test('reports its own message when it fails, and runs again after a pause', async () => {
    const { print, save, outcome, runs, state } = await withPlugin();
    save('behaviour', 'echo "The session has expired" >&2; exit 3');
    expect(await outcome()).toMatch(/failed with exit code 3: The session has expired.*sign in/);
    save('behaviour', '');
    print({ token: 'first' });
    expect([await outcome(), runs().length]).toEqual([expect.stringContaining('exit code 3'), 1]);
    state.nowMs += 5_000;
    expect(await outcome()).toBe('accepted');
  });

  test('is ended after its time limit, and does not delay the end of the sync', async () => {
    const { save, list, outcome, state } = await withPlugin();
    save('behaviour', 'exec sleep 20');
    const waiting = outcome();
    await expect(list(AbortSignal.abort())).rejects.toThrow('aborted');
    state.timeOut();
    expect(await waiting).toContain('did not finish within 60 s');
  });

  test.each([
    [
      { command: './missing', installHint: 'Run\n  gcloud components install' },
      /not found.*Run gcloud components install/,
    ],
    [{ command: './runs-not' }, /not found.*full path into the kubeconfig\.$/],
    [{ command: './' }, /cannot be started \(EACCES\)/],
  ])('explains the command of %j', async (settings, message) => {
    expect(await (await withPlugin(settings)).outcome()).toMatch(message);
  });

  test.each<[string, object | string, string?]>([
    ['it is not JSON', 'echo hidden; exit'],
    ['it is empty', 'exit'],
    ['more than 1048576 bytes', 'exec yes hidden'],
    ['its apiVersion is', { token: 'hidden' }, `${apiVersion}beta1`],
    ['neither a token nor', { clientKeyData: 'hidden' }],
    ['spaces or special characters', { token: 'hidden\nline' }],
    ['certificate or key is invalid', { clientCertificateData: 'hidden', clientKeyData: 'hidden' }],
    ['status.expirationTimestamp is missing or invalid', { token: 'hidden', expirationTimestamp: 'tomorrow' }],
  ])('refuses output with the words %j, and does not quote it', async (words, output, version) => {
    const { print, save, outcome } = await withPlugin();
    if (typeof output === 'string') save('behaviour', output);
    else print(output, version);
    const message = await outcome();
    expect(message).toContain(words);
    expect(message).not.toContain('hidden');
  });
});
