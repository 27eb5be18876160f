import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fastProgram } from '../../harness/cluster.ts';
import { outputOf, startPython } from '../../harness/python.ts';

/** A program of `clients/python/live_tests`. It prints `started`, and at the end of its input a report as JSON. */
export class PythonObserver<Report> {
  readonly #child: ReturnType<typeof startPython>;
  readonly #output: Promise<string>;

  private constructor(file: string, urls: readonly string[]) {
    this.#child = startPython([`clients/python/live_tests/${file}`], { MANIFEST_TEST_URLS: urls.join(',') });
    this.#output = outputOf(this.#child, file);
    // Whoever calls `report` gets the error.
    this.#output.catch(() => {});
  }

  /** Resolves when the program has started. */
  static async start<Report>(file: string, urls: readonly string[]): Promise<PythonObserver<Report>> {
    const observer = new PythonObserver<Report>(file, urls);
    await Promise.race([once(createInterface(observer.#child.stdout), 'line'), observer.#output]);
    return observer;
  }

  /** Ends the program's input. */
  async report(lastLine = ''): Promise<Report> {
    this.#child.stdin.end(lastLine);
    const lines = (await this.#output).trimEnd().split('\n');
    return JSON.parse(lines.at(-1) ?? '');
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }
}

/** Ends by itself when its parent has died, so that a failed test leaves no process behind. */
const service = `
  setInterval(() => process.ppid === 1 && process.exit(), 100);
  process.on('SIGTERM', () => process.exit(7));
`;

/** Runs a service under `chora-manifest register --keep-alive`. The service exits with code 7 on SIGTERM. */
export function keepWithCommand(urls: readonly string[], name: string, id: string, ttl: Record<string, number>) {
  const lease = Object.entries(ttl).flatMap(([option, seconds]) => [`--${option.replace('_', '-')}`, String(seconds)]);
  const child: ChildProcess = spawn(
    process.execPath,
    [
      ...[fastProgram(), 'register', name, '--id', id, '--version', '1.0.0', '--interface', 'CLI=kept', ...lease],
      ...['--keep-alive', '--', process.execPath, '-e', service],
    ],
    { stdio: 'ignore', env: { PATH: process.env.PATH ?? '', MANIFEST_URL: urls.join(',') } },
  );
  return child;
}
