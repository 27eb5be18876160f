import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { onTestFailed, onTestFinished } from 'vitest';
import type { EndpointSlice } from '../../../src/sync/kubernetes/objects.ts';
import { fastProgram } from '../../harness/cluster.ts';
import { chartDirectory, helm } from '../../harness/helm.ts';
import type { ApiServer } from '../../harness/kubernetes-api-server.ts';

/** Starts `sync kubernetes`, which is killed when the test ends. */
export function startSync(args: readonly string[]) {
  const child = spawn(process.execPath, [fastProgram(), 'sync', 'kubernetes', ...args], { env: {} });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (text) => {
      output += text;
    });
  }
  const exitCode = once(child, 'close').then(([code]) => code as number | null);
  const stop = (signal: NodeJS.Signals) => {
    child.kill(signal);
    return exitCode;
  };
  onTestFailed(() => console.error(`sync ${args.join(' ')}:\n${output}`));
  onTestFinished(async () => void (await stop('SIGKILL')));
  return { output: () => output, exitCode, stop };
}

/** A namespace in which a test creates Services and pods. The test plays the kubelet, and nothing connects to the pods. */
export class Namespace {
  readonly name: string;
  readonly path: string;
  readonly #server: ApiServer;

  private constructor(server: ApiServer, name: string) {
    this.#server = server;
    this.name = name;
    this.path = `/api/v1/namespaces/${name}`;
  }

  static async create(server: ApiServer, name: string): Promise<Namespace> {
    await server.createNamespace(name);
    await server.call('POST', '/api/v1/nodes', { metadata: { name } });
    return new Namespace(server, name);
  }

  /**
   * Applies the RBAC objects of the Helm chart, and returns a kubeconfig of the chart's service account.
   */
  async grantByChart(scope: { namespaces?: string[]; importNamespaces?: string[] } = {}): Promise<string> {
    const sync = { enabled: true, source: 'any', url: 'http://manifest:8500', ...scope };
    const args = ['template', this.name, chartDirectory, '--namespace=default', '--show-only=templates/sync/rbac.yaml'];
    this.#server.kubectl(['apply', '-f', '-'], helm(args, { members: { enabled: false }, sync }));
    return this.#server.kubeconfigWith(await this.#server.tokenOf('default', `${this.name}-sync`));
  }

  async addService(name: string, labels: Readonly<Record<string, string>>, spec: object = {}): Promise<void> {
    const ports = [{ name: 'http', port: 80, targetPort: 8080 }];
    await this.#server.call('POST', `${this.path}/services`, { metadata: { name, labels }, spec: { ports, ...spec } });
  }

  /** Creates a Service that selects all pods of this namespace, and exports it under this name. */
  export(name: string, spec: object = {}): Promise<void> {
    return this.addService(name, { 'chora-manifest/export': name }, { selector: { app: 'web' }, ...spec });
  }

  async addPod(name: string, ip: string): Promise<void> {
    // Without a node, a deleted pod would vanish at once, and would never be terminating.
    const spec = {
      nodeName: this.name,
      terminationGracePeriodSeconds: 600,
      containers: [{ name: 'app', image: 'none' }],
    };
    await this.#server.call('POST', `${this.path}/pods`, { metadata: { name, labels: { app: 'web' } }, spec });
    await this.setReady(name, ip, true);
  }

  async setReady(name: string, ip: string, isReady: boolean): Promise<void> {
    const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False' }];
    const status = { phase: 'Running', podIP: ip, podIPs: [{ ip }], conditions };
    await this.#server.call('PATCH', `${this.path}/pods/${name}/status`, { status });
  }

  async deletePod(name: string, graceSeconds = 0): Promise<void> {
    await this.#server.call('DELETE', `${this.path}/pods/${name}?gracePeriodSeconds=${graceSeconds}`);
  }

  async slicesOf(service: string): Promise<EndpointSlice[]> {
    const path = `/apis/discovery.k8s.io/v1/namespaces/${this.name}/endpointslices`;
    const query = `labelSelector=kubernetes.io/service-name%3D${service}`;
    return (await this.#server.call<{ items: EndpointSlice[] }>('GET', `${path}?${query}`)).items;
  }

  /** Returns the ready endpoints of a Service as `address:port`. */
  async readyEndpoints(service: string): Promise<string[]> {
    const ready = ({ endpoints, ports }: EndpointSlice) =>
      (endpoints ?? []).flatMap(({ addresses, conditions }) =>
        conditions?.ready ? `${addresses}:${ports?.[0]?.port}` : [],
      );
    return (await this.slicesOf(service)).flatMap(ready).sort();
  }
}
