import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { AssertionFailure, type Cluster, clusterSecret, fastProgram, freePorts } from './cluster.ts';
import { waitFor } from './wait-for.ts';

const withinMs = 180_000;

/** Runs `chora-manifest member …`, and repeats it like an operator while the cluster cannot carry it out. */
export function memberCommand(cluster: Cluster, ...words: readonly string[]) {
  const env = { MANIFEST_URL: cluster.urls.join(), MANIFEST_CLUSTER_SECRET: clusterSecret };
  const run = () =>
    promisify(execFile)(process.execPath, [fastProgram(), 'member', ...words], { env }).catch((error) => {
      // An earlier attempt can have succeeded without a confirmation.
      if (words[0] === 'remove' && error.stderr?.includes('There is no member')) return { stdout: '', stderr: '' };
      throw error;
    });
  return waitFor(run, {
    timeoutMs: withinMs,
    everyMs: 500,
    what: `"member ${words.join(' ')}" to succeed`,
  });
}

/** A process of `chora-manifest join`. It ends with its cluster at the latest. */
export class InvitedMember {
  readonly id: string;
  readonly #child: ChildProcess;
  readonly #dataDirectory: string;

  private constructor(id: string, child: ChildProcess, dataDirectory: string) {
    this.id = id;
    this.#child = child;
    this.#dataDirectory = dataDirectory;
  }

  /** Runs the command that `member …` prints, such as `member replace node-2`. */
  static async start(cluster: Cluster, ...words: readonly string[]): Promise<InvitedMember> {
    const { stdout, stderr } = await memberCommand(cluster, ...words);
    const id = /node-\d+/.exec(stderr)?.[0] ?? '';
    const dataDirectory = join(cluster.directory, id);
    const [rest, grpc, peer] = await freePorts(3);
    const ports = `--rest-port ${rest} --grpc-port ${grpc} --peer-port ${peer}`.split(' ');
    const command = [...stdout.trim().split(' ').slice(1, 4), '--data-dir', dataDirectory, ...ports];
    const log = openSync(`${dataDirectory}.log`, 'a');
    const child = spawn(process.execPath, [fastProgram(), ...command], { env: {}, stdio: ['ignore', log, log] });
    closeSync(log);
    cluster.invited.push(child);
    return new InvitedMember(id, child, dataDirectory);
  }

  joined(): Promise<void> {
    return this.#prints(`${this.id} has joined the cluster`);
  }

  replaced(old: string): Promise<void> {
    return this.#prints(`${old} has left the cluster`);
  }

  /** Ends the process, and deletes its data. */
  async destroy(): Promise<void> {
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
    rmSync(this.#dataDirectory, { recursive: true, force: true });
  }

  async #prints(text: string): Promise<void> {
    const look = () => {
      const log = readFileSync(`${this.#dataDirectory}.log`, 'utf8');
      if (this.#child.exitCode !== null) throw new AssertionFailure(`${this.id} ended:\n${log.slice(-1_000)}`);
      return log.includes(text) || undefined;
    };
    await waitFor(look, { timeoutMs: withinMs, everyMs: 100, what: `${this.id} to print "${text}"` });
  }
}
