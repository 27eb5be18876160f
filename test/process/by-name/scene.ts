import { type ChildProcessWithoutNullStreams as Child, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface, type Interface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { withHttpLibraries } from '../../harness/http-libraries.ts';
import { startPython } from '../../harness/python.ts';
import { waitFor } from '../../harness/wait-for.ts';

export const libraries: readonly string[] = ['fetch', 'httpx', 'requests', 'aiohttp'];

export interface Result {
  /** The library, the method and a number, joined by hyphens. */
  readonly id: string;
  readonly status: number | string;
  readonly beganMs: number;
  readonly endedMs: number;
}

const fileOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url));

/** The processes of the service `billing` and of its callers, with everything that they have reported. */
export class Scene {
  readonly client: ManifestClient;
  readonly results: Result[] = [];
  readonly #urls: string[];
  readonly #arrivals = new Map<string, string[]>();

  constructor(urls: string[]) {
    this.#urls = urls;
    this.client = new ManifestClient(urls);
    onTestFinished(() => this.client.close());
  }

  /** The lease outlasts the test, so the registry never tells the callers about a failure. */
  async startInstance(id: string): Promise<Child> {
    const child = spawn(process.execPath, [fileOf('instance.mjs')]);
    const lines = linesOf(child);
    const [port] = await once(lines, 'line');
    lines.on('line', (call) => this.#arrivals.set(call, [...this.instancesOf({ id: call }), id]));
    const ttl = { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 };
    await this.client.register({
      name: 'billing',
      id,
      version: '1.0.0',
      ttl,
      interfaces: { REST: `http://127.0.0.1:${port}` },
    });
    return child;
  }

  startCallers(): void {
    const env = { ...withHttpLibraries, MANIFEST_URL: this.#urls.join(',') };
    for (const library of libraries) {
      const child =
        library === 'fetch'
          ? spawn(process.execPath, [fileOf('caller.mjs')], { env })
          : startPython([fileOf('caller.py'), library], env);
      linesOf(child).on('line', (line) => this.results.push(JSON.parse(line)));
    }
  }

  /** Returns the instances that have received a call. */
  instancesOf({ id }: Pick<Result, 'id'>): readonly string[] {
    return this.#arrivals.get(id) ?? [];
  }

  /** Waits until each library has made this many further calls that meet the condition. Returns them for each library. */
  calls(count: number, counts: (result: Result) => boolean = () => true): Promise<Result[][]> {
    const sinceMs = Date.now();
    const look = (): Result[][] | undefined => {
      const made = this.results.filter((each) => each.beganMs > sinceMs && counts(each));
      const lists = libraries.map((library) => made.filter(({ id }) => id.startsWith(library)));
      return lists.every(({ length }) => length >= count) ? lists : undefined;
    };
    return waitFor(look, { what: `${count} calls of each library` });
  }

  async untilUsed(instance: string): Promise<void> {
    await this.calls(10, (each) => each.status === 200 && this.instancesOf(each).join() === instance);
  }
}

function linesOf(child: Child): Interface {
  onTestFinished(() => void child.kill('SIGKILL'));
  child.stderr.on('data', (text) => console.error(String(text)));
  return createInterface(child.stdout);
}
