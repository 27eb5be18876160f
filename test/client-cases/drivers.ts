import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { waitFor } from '../harness/wait-for.ts';

/**
 * What a client is asked to do. Each program under `drivers/` understands these and prints one JSON value per line:
 *
 * - `list`: the ids of all instances
 * - `closed`: the error of a call after the client was closed
 * - `register`: the id, or the error
 * - `keep`: keeps web/web-1 registered with a heartbeat every 0.1 s, and keeps trying; prints "registered" and later "superseded"
 * - `update`: the same, and updates its version once
 * - `several`: keeps web/web-1 to web/web-3 registered and stops them one after another; prints "registered"
 * - `follow`: the ids of the service `web` in a cache, after each change
 * - `many`: 30 clients that each send one request
 * - `burst`: the errors of 30 lists that one client asks for at once
 * - `choose`: the ids of 200 instances of the service `web`, asked for one after another
 */
export type Task =
  'list' | 'closed' | 'register' | 'keep' | 'update' | 'several' | 'follow' | 'many' | 'burst' | 'choose';

export const clientNames = ['TypeScript', 'Python'] as const;
export type ClientName = (typeof clientNames)[number];

const folder = (path: string) => fileURLToPath(new URL(path, import.meta.url));

export const typeScriptDriver = folder('drivers/client.ts');

/** The same program in one file, which starts faster (`global-setup.ts`). */
const bundledDriver = process.env.TEST_BUNDLED_DRIVER;

/** Without this flag, V8 optimizes the HTTP parser of `fetch` after the first response, which doubles the CPU time of a short run. */
const lateWasmOptimization = '--wasm-tiering-budget=1000000000';

const commands: Readonly<Record<ClientName, readonly string[]>> = {
  TypeScript: bundledDriver
    ? [process.execPath, lateWasmOptimization, bundledDriver]
    : [process.execPath, typeScriptDriver],
  Python: [process.env.PYTHON ?? 'python3', folder('drivers/client.py')],
};

/** A client in a process of its own. */
export class Driver {
  readonly lines: unknown[] = [];
  readonly errors: string[] = [];
  readonly #child: ChildProcess;
  #hasEnded = false;

  constructor(name: ClientName, task: Task, urls: readonly string[], timeoutSeconds: number) {
    const [program = '', ...parameters] = commands[name];
    this.#child = spawn(program, [...parameters, task, urls.join(','), String(timeoutSeconds)], {
      env: {
        ...process.env,
        PYTHONPATH: folder('../../clients/python/src'),
        PYTHONUNBUFFERED: '1',
        // Nobody is there: a client that used it could reach no member.
        http_proxy: 'http://127.0.0.1:9',
        HTTP_PROXY: 'http://127.0.0.1:9',
      },
    });
    const { stdout, stderr } = this.#child;
    if (stdout) createInterface(stdout).on('line', (line) => this.lines.push(JSON.parse(line)));
    if (stderr) createInterface(stderr).on('line', (line) => this.errors.push(line));
    this.#child.on('close', () => {
      this.#hasEnded = true;
    });
  }

  /** Waits for a line that meets the condition. */
  async prints(what: string, isIt: (line: unknown) => boolean = () => true): Promise<unknown> {
    return waitFor(() => this.lines.find(isIt) as object | undefined, {
      what: `${what}; it printed ${JSON.stringify(this.lines)} ${this.errors.join('\n')}`,
    });
  }

  /** Asks it to stop as a service manager does, and waits. */
  async stop(): Promise<void> {
    if (!this.#hasEnded) this.#child.kill('SIGTERM');
    await waitFor(() => this.#hasEnded || undefined, { what: 'the client to end' });
  }
}
