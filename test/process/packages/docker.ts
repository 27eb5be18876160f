import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../../harness/cluster.ts';
import { run, succeeds } from '../../harness/docker-commands.ts';
import { type DockerHost, packageSources, proxyVariables } from '../../harness/docker-host.ts';

type Docker = Extract<DockerHost, { kind: 'docker' }>;

/** The compose file's cluster, under names and ports of its own. */
export class ComposeCluster {
  /** REST addresses of node-1, node-2 and node-3. */
  readonly urls: readonly string[];
  readonly token = randomBytes(8).toString('hex');
  readonly #project = `manifest-test-${randomBytes(4).toString('hex')}`;
  readonly #directory = mkdtempSync(join(tmpdir(), 'manifest-compose-'));
  readonly #compose: Docker['compose'];
  readonly #env: NodeJS.ProcessEnv;

  private constructor(docker: Docker, ports: readonly number[], npmrc: string, isSecure: boolean) {
    const [rest, grpc, dns] = [ports.slice(0, 3), ports.slice(3, 6), ports.slice(6)];
    this.urls = rest.map((port) => (isSecure ? `https://localhost:${port}` : `http://127.0.0.1:${port}`));
    this.#compose = docker.compose;
    this.#env = {
      ...process.env,
      MANIFEST_NODE_IMAGE: docker.baseImage,
      MANIFEST_NPMRC: npmrc,
      MANIFEST_SECURE: String(isSecure),
      MANIFEST_AUTH_TOKEN: isSecure ? '' : this.token,
      ...Object.fromEntries(rest.map((port, i) => [`MANIFEST_REST_PORT_${i + 1}`, String(port)])),
      ...Object.fromEntries(grpc.map((port, i) => [`MANIFEST_GRPC_PORT_${i + 1}`, String(port)])),
      ...Object.fromEntries(dns.map((port, i) => [`MANIFEST_DNS_PORT_${i + 1}`, String(port)])),
    };
    // Builds reach packages as this machine does: over its network, through its proxy.
    const build = { network: 'host', args: Object.fromEntries(proxyVariables().map((name) => [name, null])) };
    const services = Object.fromEntries(['secret', 'node-1', 'node-2', 'node-3'].map((name) => [name, { build }]));
    writeFileSync(join(this.#directory, 'override.json'), JSON.stringify({ services }));
  }

  /** @param isSecure if true, the members use TLS and their own tokens instead of `token` */
  static async create(docker: Docker, isSecure = false): Promise<ComposeCluster> {
    return new ComposeCluster(docker, await freePorts(9), await packageSources(), isSecure);
  }

  /** Runs a subcommand of compose on this cluster. @returns what it printed */
  compose(...args: readonly string[]): Promise<string> {
    const [command, ...first] = this.#compose;
    const files = ['-f', 'docker-compose.cluster.yml', '-f', join(this.#directory, 'override.json')];
    return run(command, [...first, '-p', this.#project, ...files, ...args], this.#env);
  }

  /** The id of a member's container, running or not. */
  async containerOf(service: string): Promise<string> {
    // Asked of the engine: the versions of compose differ in whether they list what is stopped.
    const labels = [`project=${this.#project}`, `service=${service}`].flatMap((label) => [
      '--filter',
      `label=com.docker.compose.${label}`,
    ]);
    return (await run('docker', ['ps', '--all', '--quiet', ...labels])).trim();
  }

  /** One fact about a member's container, by a Go template, such as `{{.State.ExitCode}}`. */
  async inspect(service: string, template: string): Promise<string> {
    return (await run('docker', ['inspect', '--format', template, await this.containerOf(service)])).trim();
  }

  async down(): Promise<void> {
    await this.compose('down', '--volumes', '--timeout', '10');
    // Compose would remove the images at the same time, which can fail because they share their parents.
    const images = await run('docker', ['images', '--format', '{{.Repository}}', `${this.#project}*`]);
    for (const image of images.split('\n').filter(Boolean)) await run('docker', ['rmi', image]);
    // Docker without BuildKit keeps an image of each build. The installed packages stay cached for the next run.
    const ofBuilds = 'label=org.opencontainers.image.title=chora-manifest build';
    await succeeds('docker', 'image', 'prune', '--force', '--filter', ofBuilds);
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
