import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { AssertionFailure, type Cluster, fastProgram } from './cluster.ts';
import { Link, type LinkCondition } from './link.ts';

export interface FollowingOptions {
  readonly flags?: readonly string[];
  /** These variables tell the process how to reach its local registry. The default names all its members. */
  readonly env?: Readonly<Record<string, string>>;
  readonly scheme?: 'http' | 'https';
}

/** A process of `sync manifest` that reaches each member of its peer region through a link of its own. */
export class Following {
  readonly #links: readonly Link[];
  readonly #parameters: readonly string[];
  readonly #env: Readonly<Record<string, string>>;
  #child: ChildProcess | null = null;
  #closed: Promise<unknown> = Promise.resolve();
  #output = '';

  private constructor(local: Cluster, links: readonly Link[], options: FollowingOptions) {
    const { flags = [], env = { MANIFEST_URL: local.urls.join() }, scheme = 'http' } = options;
    this.#links = links;
    this.#parameters = [links.map(({ port }) => `${scheme}://127.0.0.1:${port}`).join(), ...flags];
    this.#env = env;
  }

  /**
   * Opens the links. The process runs only after `start`.
   * @param ports the REST ports of the peer region
   */
  static async prepare(local: Cluster, ports: readonly number[], options: FollowingOptions = {}): Promise<Following> {
    return new Following(local, await Promise.all(ports.map((port) => Link.open(port, Math.random))), options);
  }

  get pid(): number {
    return this.#child?.pid ?? Number.NaN;
  }

  /** The text that all processes of this following have written. */
  get output(): string {
    return this.#output;
  }

  /** The bytes that have crossed the links in both directions. */
  get bytes(): number {
    return this.#links.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  start(...moreFlags: readonly string[]): void {
    const parameters = [fastProgram(), 'sync', 'manifest', ...this.#parameters, ...moreFlags];
    const child = spawn(process.execPath, parameters, { env: this.#env, stdio: ['ignore', 'pipe', 'pipe'] });
    for (const stream of [child.stdout, child.stderr]) {
      stream.setEncoding('utf8').on('data', (text: string) => {
        this.#output += text;
      });
    }
    this.#child = child;
    this.#closed = once(child, 'close');
  }

  /** @throws AssertionFailure if the process has ended */
  expectRunning(): void {
    if (this.#child?.exitCode === null && this.#child.signalCode === null) return;
    throw new AssertionFailure(`sync manifest ${this.#parameters.join(' ')} has ended:\n${this.#output}`);
  }

  setLinks(condition: LinkCondition): void {
    for (const link of this.#links) link.set(condition);
  }

  async kill(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#child?.kill(signal);
    await this.#closed;
  }

  async close(): Promise<void> {
    await this.kill('SIGKILL');
    await Promise.all(this.#links.map((link) => link.close()));
  }
}

export function linkWithRoundTrip(roundTripMs: number, jitterMs = 0): LinkCondition {
  return { kind: 'slow', delayMs: roundTripMs / 2, jitterMs, bytesPerSecond: null };
}

export const restPortsOf = ({ members }: Cluster): number[] => members.map(({ rest }) => rest);
