/** This file does a kubelet's work for one container: it prepares the volumes and variables, and starts the program. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { promisify } from 'node:util';
import { belowRoot } from '../../docs/chart-examples.ts';
import { fastProgram } from '../../harness/cluster.ts';
import type { ApiServer } from '../../harness/kubernetes-api-server.ts';

interface Variable {
  readonly name: string;
  readonly value?: string;
  readonly valueFrom?: { fieldRef?: { fieldPath: string }; configMapKeyRef?: { name: string; key: string } };
}

interface VolumeSource {
  readonly secret?: { name?: string; secretName?: string; items?: { key: string; path: string }[] };
  readonly serviceAccountToken?: { audience?: string; path: string };
  readonly configMap?: { name: string };
}

/** These are the fields of a pod that the tests read, after the API server has admitted the pod. */
export interface Pod {
  readonly metadata: { name: string; namespace: string };
  readonly spec: {
    serviceAccountName: string;
    initContainers?: { command: [string, string]; args: [string] }[];
    containers: [{ args?: string[]; env: Variable[]; volumeMounts: { name: string; mountPath: string }[] }];
    volumes: (VolumeSource & { name: string; projected?: { sources: VolumeSource[] } })[];
  };
}

export class LocalPod {
  /** This has what the container has printed so far. */
  log = '';
  /** This directory stands for the root directory of the container. */
  readonly root: string;
  readonly #kubernetes: ApiServer;
  readonly #pod: Pod;
  readonly #env: Record<string, string> = {};
  #process: ChildProcess | undefined;

  private constructor(kubernetes: ApiServer, pod: Pod) {
    this.#kubernetes = kubernetes;
    this.#pod = pod;
    this.root = mkdtempSync(join(kubernetes.directory, 'pod-'));
  }

  /**
   * @param address the loopback address on which the pod listens
   * @param hostsFile the file for `pod-dns.cjs`
   */
  static async prepare(kubernetes: ApiServer, pod: Pod, address: string, hostsFile: string): Promise<LocalPod> {
    const local = new LocalPod(kubernetes, pod);
    await local.#mountVolumes();
    const { hostname, port } = new URL(kubernetes.url);
    const env: Record<string, string> = Object.assign(local.#env, {
      KUBERNETES_SERVICE_HOST: hostname,
      KUBERNETES_SERVICE_PORT: port,
      // The Dockerfile sets this variable for every command.
      MANIFEST_DATA_DIR: join(local.root, 'var/lib/manifest'),
      TEST_HOSTS: hostsFile,
      TEST_POD_ROOT: local.root,
    });
    for (const variable of pod.spec.containers[0].env) {
      const value = await local.#valueOf(variable);
      local.#env[variable.name] = value.replace(/^\/(?=var|run)/, `${local.root}/`);
    }
    // Local pods share one network, so they cannot listen on all addresses.
    env.MANIFEST_HOST = address;
    env.TMPDIR = join(local.root, 'tmp');
    const preloads = ['../packages/pod-dns.cjs', 'pod-namespaces.cjs'].map((name) => join(import.meta.dirname, name));
    env.NODE_OPTIONS = `${env.NODE_OPTIONS ?? ''} ${preloads.map((path) => `--require ${JSON.stringify(path)}`).join(' ')}`;
    return local;
  }

  /** Runs the scripts of init containers, which have only the variables of the image. @throws if a script fails */
  async initialize({ spec }: Pod): Promise<void> {
    const program = `#!/bin/sh\nexec "${process.execPath}" "${fastProgram()}" "$@"`;
    writeFileSync(join(this.root, 'chora-manifest'), program, { mode: 0o755 });
    const { MANIFEST_DATA_DIR, TMPDIR } = this.#env;
    const image = { MANIFEST_HOST: '0.0.0.0', MANIFEST_DATA_DIR, PATH: `${this.root}:${process.env.PATH}` };
    const env = { ...image, TMPDIR, HOSTNAME: this.#pod.metadata.name };
    for (const { command, args } of spec.initContainers ?? []) {
      await promisify(execFile)(command[0], [command[1], belowRoot(args[0], this.root)], { cwd: this.root, env });
    }
  }

  start(): void {
    this.#process = this.#spawn(this.#pod.spec.containers[0].args ?? ['serve']);
    for (const stream of [this.#process.stdout, this.#process.stderr]) {
      stream?.on('data', (chunk) => {
        this.log += chunk;
      });
    }
  }

  /** Runs `chora-manifest` as `kubectl exec` would, and returns its output. @throws with its message, if it fails */
  async exec(args: readonly string[], more: Readonly<Record<string, string>> = {}): Promise<string> {
    const child = this.#spawn(args, more);
    const [output, errors, [code]] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'exit')]);
    if (code !== 0) throw new Error(`${errors}${output}${this.log.slice(-2_000)}`);
    return output;
  }

  /** Returns the exit code, or null if the container was not running or died of the signal. */
  async stop(signal: NodeJS.Signals): Promise<number | null> {
    return this.#process?.kill(signal) ? (await once(this.#process, 'exit'))[0] : null;
  }

  #spawn(args: readonly string[], more = {}) {
    return spawn(process.execPath, [fastProgram(), ...args], { cwd: this.root, env: { ...this.#env, ...more } });
  }

  async #dataOf(resource: 'secrets' | 'configmaps', name?: string): Promise<Record<string, string>> {
    const path = `/api/v1/namespaces/${this.#pod.metadata.namespace}/${resource}/${name}`;
    return (await this.#kubernetes.call<{ data: Record<string, string> }>('GET', path)).data;
  }

  async #valueOf({ value = '', valueFrom: { fieldRef, configMapKeyRef } = {} }: Variable): Promise<string> {
    if (fieldRef) return this.#pod.metadata[fieldRef.fieldPath === 'metadata.name' ? 'name' : 'namespace'];
    if (configMapKeyRef) return (await this.#dataOf('configmaps', configMapKeyRef.name))[configMapKeyRef.key] ?? '';
    return value.replaceAll(/\$\((\w+)\)/g, (all, other) => this.#env[other] ?? all);
  }

  async #mountVolumes(): Promise<void> {
    const { containers, volumes } = this.#pod.spec;
    for (const { name, mountPath } of containers[0].volumeMounts) {
      const directory = join(this.root, mountPath);
      mkdirSync(directory, { recursive: true });
      const sources = volumes.filter((each) => each.name === name).flatMap((each) => each.projected?.sources ?? [each]);
      for (const source of sources) {
        for (const [path, content] of await this.#filesOf(source)) {
          writeFileSync(join(directory, path), content, { mode: 0o440 });
        }
      }
    }
  }

  async #filesOf({ secret, serviceAccountToken, configMap }: VolumeSource): Promise<[string, string | Buffer][]> {
    if (secret) {
      const data = await this.#dataOf('secrets', secret.name ?? secret.secretName);
      const items = secret.items ?? Object.keys(data).map((key) => ({ key, path: key }));
      return items.map(({ key, path }) => [path, Buffer.from(data[key] ?? '', 'base64')]);
    }
    if (serviceAccountToken) {
      const { audience, path } = serviceAccountToken;
      const { metadata, spec } = this.#pod;
      const audiences = audience ? [audience] : undefined;
      return [[path, await this.#kubernetes.tokenOf(metadata.namespace, spec.serviceAccountName, audiences)]];
    }
    // The controller that publishes this ConfigMap does not run in the tests.
    return configMap?.name === 'kube-root-ca.crt' ? [['ca.crt', readFileSync(this.#kubernetes.caFile)]] : [];
  }
}
