/** The benchmark uses this file too, so it must not import Vitest. */

import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { stringify } from 'yaml';
import { AssertionFailure, freePorts } from './cluster.ts';
import { toolPath } from './tools.ts';
import { waitFor } from './wait-for.ts';

/** The API server starts in 15 s on an idle machine, and needs minutes on an overloaded one. */
export const startTimeoutMs = 300_000;

/** Whether a test must be skipped because a program is missing. With `TEST_TOOLS_REQUIRED`, it fails instead. */
export function isKubernetesMissing(): boolean {
  const programs = ['etcd', 'openssl', 'kube-apiserver', 'kube-controller-manager', 'kubectl', 'helm'];
  const missing = programs.filter((name) => toolPath(name) === '');
  if (missing.length === 0 || !process.env.TEST_TOOLS_REQUIRED) return missing.length > 0;
  throw new Error(
    `These programs are missing: ${missing.join(', ')}. ` +
      'Install etcd-server from Debian, and kubernetes-server, kubernetes-client and kubernetes-helm from conda-forge. ' +
      'Set TEST_TOOLS to the directory of the latter (test/README.md).',
  );
}

/**
 * A real Kubernetes control plane on loopback: etcd, kube-apiserver with RBAC, and the controller manager. It has no
 * kubelet and no scheduler, so tests write the status of pods themselves. Start it in `beforeAll`, with `startTimeoutMs`.
 */
export class ApiServer {
  readonly directory = mkdtempSync(join(tmpdir(), 'manifest-kubernetes-'));
  readonly caFile = join(this.directory, 'tls.crt');
  /** The path of the administrator's kubeconfig. */
  readonly kubeconfig = join(this.directory, 'admin.kubeconfig');
  /** This address is also the issuer of service account tokens. */
  readonly url: string;
  readonly #adminToken = randomBytes(16).toString('hex');
  readonly #etcdUrl: string;
  readonly #running = new Map<string, ChildProcess>();

  private constructor(url: string, etcdUrl: string) {
    this.url = url;
    this.#etcdUrl = etcdUrl;
  }

  /** @param hasControllers if false, nothing creates EndpointSlices or default accounts, and `createNamespace` fails */
  static async start({ hasControllers = true } = {}): Promise<ApiServer> {
    const [port, etcdPort, peerPort] = await freePorts(3);
    const server = new ApiServer(`https://127.0.0.1:${port}`, `http://127.0.0.1:${etcdPort}`);
    try {
      server.#writeCredentials();
      server.#startEtcd(`http://127.0.0.1:${peerPort}`);
      await server.startApiServer();
      if (!hasControllers) return server;
      server.#run('kube-controller-manager', {
        kubeconfig: server.kubeconfig,
        'secure-port': '0',
        'leader-elect': 'false',
        controllers: 'endpointslice,serviceaccount,garbagecollector,namespace,statefulset,disruption',
      });
      await server.#responds('/api/v1/namespaces/default/serviceaccounts/default');
      return server;
    } catch (error) {
      await server.stop();
      throw error;
    }
  }

  /**
   * Sends a request as the administrator, and returns the parsed response. A PATCH is a merge patch.
   * @throws if the status is not 2xx
   */
  call<Result = unknown>(method: string, path: string, body?: object): Promise<Result> {
    const headers = {
      authorization: `Bearer ${this.#adminToken}`,
      'content-type': method === 'PATCH' ? 'application/merge-patch+json' : 'application/json',
    };
    const options = { method, headers, ca: readFileSync(this.caFile), signal: AbortSignal.timeout(30_000) };
    return new Promise((resolve, reject) => {
      const sent = request(this.url + path, options, (response) => {
        const parse = (content: string) => {
          if ((response.statusCode ?? 0) >= 300) throw new Error(`${method} ${path}: ${content}`);
          return response.headers['content-type']?.includes('json') ? JSON.parse(content) : content;
        };
        text(response).then(parse).then(resolve, reject);
      });
      sent.on('error', reject).end(body && JSON.stringify(body));
    });
  }

  /**
   * Runs kubectl as the administrator, and returns its standard output.
   * @throws with kubectl's message, if it fails
   */
  kubectl(args: readonly string[], input = ''): string {
    const options = {
      input,
      encoding: 'utf8',
      stdio: 'pipe',
      env: { HOME: this.directory },
      timeout: 120_000,
    } as const;
    return execFileSync(toolPath('kubectl'), ['--kubeconfig', this.kubeconfig, ...args], options);
  }

  /** Creates a namespace, and waits for its default account, without which pods are refused. */
  async createNamespace(name: string, labels: Readonly<Record<string, string>> = {}): Promise<void> {
    await this.call('POST', '/api/v1/namespaces', { metadata: { name, labels } });
    await this.#responds(`/api/v1/namespaces/${name}/serviceaccounts/default`);
  }

  /** Requests a real token of a service account. Without `audiences`, the token is for the API server. */
  async tokenOf(namespace: string, account: string, audiences?: readonly string[]): Promise<string> {
    const path = `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`;
    return (await this.call<{ status: { token: string } }>('POST', path, { spec: { audiences } })).status.token;
  }

  /** Writes a kubeconfig with this token, and returns its path. */
  kubeconfigWith(token: string, path = join(this.directory, `${randomBytes(4).toString('hex')}.kubeconfig`)): string {
    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      'current-context': 'test',
      clusters: [{ name: 'test', cluster: { server: this.url, 'certificate-authority': this.caFile } }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
    };
    writeFileSync(path, stringify(config));
    return path;
  }

  /** Kills kube-apiserver. etcd and the controller manager keep running. */
  killApiServer(): Promise<void> {
    return this.#kill('kube-apiserver');
  }

  async startApiServer(): Promise<void> {
    this.#run('kube-apiserver', {
      'etcd-servers': this.#etcdUrl,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'secure-port': new URL(this.url).port,
      // The reconciler of the Service "kubernetes" would refuse the loopback address.
      'endpoint-reconciler-type': 'none',
      'tls-cert-file': 'tls.crt',
      'tls-private-key-file': 'tls.key',
      'client-ca-file': 'tls.crt',
      'token-auth-file': 'tokens.csv',
      'authorization-mode': 'RBAC',
      'service-cluster-ip-range': '10.96.0.0/16',
      'service-account-issuer': this.url,
      'service-account-jwks-uri': `${this.url}/openid/v1/jwks`,
      'service-account-key-file': 'accounts.key',
      'service-account-signing-key-file': 'accounts.key',
    });
    await this.#responds('/readyz');
  }

  /** Ends all processes and removes their data. */
  async stop(): Promise<void> {
    for (const name of [...this.#running.keys()]) await this.#kill(name);
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }

  #writeCredentials(): void {
    const openssl = (words: string) =>
      execFileSync(toolPath('openssl'), words.split(' '), { cwd: this.directory, stdio: 'pipe' });
    openssl(
      'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=kubernetes ' +
        '-addext subjectAltName=IP:127.0.0.1 -keyout tls.key -out tls.crt',
    );
    openssl('ecparam -name prime256v1 -genkey -noout -out accounts.key');
    writeFileSync(join(this.directory, 'tokens.csv'), `${this.#adminToken},admin,admin,system:masters\n`);
    this.kubeconfigWith(this.#adminToken, this.kubeconfig);
  }

  #startEtcd(peerUrl: string): void {
    this.#run('etcd', {
      'data-dir': 'etcd',
      'listen-client-urls': this.#etcdUrl,
      'advertise-client-urls': this.#etcdUrl,
      'listen-peer-urls': peerUrl,
      'initial-advertise-peer-urls': peerUrl,
      'initial-cluster': `default=${peerUrl}`,
    });
  }

  #run(name: string, flags: Readonly<Record<string, string>>): void {
    const log = openSync(join(this.directory, `${name}.log`), 'a');
    const args = Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
    this.#running.set(name, spawn(toolPath(name), args, { cwd: this.directory, env: {}, stdio: ['ignore', log, log] }));
    closeSync(log);
  }

  async #kill(name: string): Promise<void> {
    const child = this.#running.get(name);
    this.#running.delete(name);
    if (child?.kill('SIGKILL')) await once(child, 'exit');
  }

  async #responds(path: string): Promise<void> {
    const look = async (): Promise<true> => {
      for (const [name, { exitCode }] of this.#running) {
        if (exitCode === null) continue;
        const log = readFileSync(join(this.directory, `${name}.log`), 'utf8');
        throw new AssertionFailure(`${name} ended by itself:\n${log.slice(-2_000)}`);
      }
      await this.call('GET', path);
      return true;
    };
    await waitFor(look, { timeoutMs: startTimeoutMs, everyMs: 200, what: `the API server to serve ${path}` });
  }
}
