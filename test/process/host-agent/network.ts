/**
 * Hosts for tests. Each host has its own namespaces for the network, the host name and processes, and a cable to one
 * switch. The switch is in a namespace too, so the machine's own network never changes, and tests can use the same
 * addresses side by side.
 *
 * The first process of a host waits for the end of a pipe from the test. When that process exits, Linux ends all other
 * processes of the host and removes its namespaces. So nothing is left over, even if the test's process is killed.
 */

import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { onTestFailed, onTestFinished, type TestContext } from 'vitest';

const namespaces = ['--net', '--uts', '--pid', '--fork', '--kill-child', '--mount-proc'];
const PATH = '/usr/sbin:/usr/bin:/sbin:/bin';

/** Making namespaces needs Linux and root. */
export const canMakeHosts = spawnSync('unshare', [...namespaces, 'ip', 'link'], { env: { PATH } }).status === 0;

export interface StartOptions {
  readonly env?: Readonly<Record<string, string>>;
  readonly user?: { readonly uid: number; readonly gid: number };
}

/** A program that runs on a host until it is stopped, or until the test ends. */
export class Daemon {
  output = '';
  readonly command: string;
  readonly #nsenter: ChildProcess;
  readonly exited: Promise<unknown>;

  constructor(command: string, nsenter: ChildProcess) {
    this.command = command;
    this.#nsenter = nsenter;
    this.exited = once(nsenter, 'exit');
    for (const stream of [nsenter.stdout, nsenter.stderr]) {
      stream?.on('data', (text) => {
        this.output = (this.output + text).slice(-100_000);
      });
    }
  }

  get isRunning(): boolean {
    return this.#nsenter.exitCode === null && this.#nsenter.signalCode === null;
  }

  /** The program is the only child of `nsenter`, which passes no signals on. */
  signal(signal: NodeJS.Signals): void {
    const { pid } = this.#nsenter;
    const child = this.isRunning && Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10);
    if (child) process.kill(child, signal);
  }

  /** Ends a SIGSTOP. `nsenter` pauses together with its child, and wakes the child when it continues. */
  resume(): void {
    this.#nsenter.kill('SIGCONT');
  }

  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
    this.signal(signal);
    await this.exited;
  }
}

export class Host {
  readonly name: string;
  readonly address: string;
  readonly directory: string;
  readonly daemons: Daemon[] = [];
  readonly #holder: ChildProcess;
  readonly #exited: Promise<unknown>;
  readonly isUp: Promise<unknown>;

  constructor(name: string, address: string, directory: string) {
    this.name = name;
    this.address = address;
    this.directory = directory;
    mkdirSync(directory);
    // Bash collects the exit codes of orphans while it waits, as the first process must.
    const script = 'hostname "$0" && ip link set lo up && echo up && read';
    const holder = spawn('unshare', [...namespaces, 'bash', '--norc', '-c', script, name], {
      env: { PATH },
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.#holder = holder;
    this.#exited = once(holder, 'exit');
    this.isUp = once(holder.stdout, 'data');
  }

  /** `ip` accepts this process id as the name of the host's network namespace. */
  get pid(): string {
    return String(this.#holder.pid);
  }

  /** Writes a file below the host's directory, and returns its path. An object is written as JSON. */
  write(name: string, content: string | object): string {
    const path = join(this.directory, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content));
    return path;
  }

  start(command: readonly string[], options: StartOptions = {}): Daemon {
    const nsenter = spawn('nsenter', this.#entering(command, options), {
      env: this.#environment(options),
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const daemon = new Daemon(command.join(' '), nsenter);
    this.daemons.push(daemon);
    return daemon;
  }

  /** Returns the output of a command. @throws if its exit code is not 0 */
  async run(...command: readonly string[]): Promise<string> {
    return (await promisify(execFile)('nsenter', this.#entering(command), { env: this.#environment() })).stdout;
  }

  /** Sends one request from this host. The status is 0 if no response came. */
  async request(method: 'GET' | 'PUT', url: string, body?: object, seconds = 20) {
    const flags = ['-s', '-m', String(seconds), '-w', '%{http_code}', '-X', method];
    const data = body ? ['--data-binary', JSON.stringify(body)] : [];
    const output = await this.run('curl', ...flags, ...data, url).catch(() => '000');
    return { status: Number(output.slice(-3)), text: output.slice(0, -3) };
  }

  async close(): Promise<void> {
    for (const daemon of this.daemons) daemon.resume();
    this.#holder.stdin?.end();
    await this.#exited;
  }

  #environment({ env }: StartOptions = {}) {
    return { PATH, HOME: this.directory, CHECKPOINT_DISABLE: '1', ...env };
  }

  #entering(command: readonly string[], { user }: StartOptions = {}): string[] {
    const files = { net: 'net', uts: 'uts', mount: 'mnt', pid: 'pid_for_children' };
    return [
      ...Object.entries(files).map(([kind, file]) => `--${kind}=/proc/${this.pid}/ns/${file}`),
      ...(user ? [`--setuid=${user.uid}`, `--setgid=${user.gid}`] : []),
      ...['env', `--chdir=${this.directory}`, ...command],
    ];
  }
}

/** A concurrent test must use the hooks of its own context, because the global ones do not know which test calls them. */
export type TestHooks = Pick<TestContext, 'onTestFinished' | 'onTestFailed'>;

export class Network {
  readonly #directory = mkdtempSync(join(tmpdir(), 'manifest-hosts-'));
  readonly #switch = new Host('switch', '', join(this.#directory, 'switch'));
  readonly #hosts: Host[] = [];

  /** The network lasts until the test ends. If the test fails, the end of each program's output is printed. */
  static async open(hooks: TestHooks = { onTestFinished, onTestFailed }): Promise<Network> {
    const network = new Network();
    hooks.onTestFinished(() => network.#close());
    hooks.onTestFailed(() => network.#printOutputs());
    // PostgreSQL and PgBouncer run as another user.
    chmodSync(network.#directory, 0o755);
    await network.#switch.isUp;
    await network.#switch.run('ip', 'link', 'add', 'name', 'bridge0', 'up', 'type', 'bridge');
    return network;
  }

  /** The hosts get the addresses 10.0.0.1, 10.0.0.2 and so on, in the order of the calls. */
  async addHost(name: string): Promise<Host> {
    const host = new Host(name, `10.0.0.${this.#hosts.length + 1}`, join(this.#directory, name));
    this.#hosts.push(host);
    await host.isUp;
    // The switch sees none of the other processes, so `ip` enters only the switch's network namespace.
    const cable = ['name', name, 'master', 'bridge0', 'up', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', host.pid];
    await promisify(execFile)('nsenter', ['--net', '--target', this.#switch.pid, 'ip', 'link', 'add', ...cable], {
      env: { PATH },
    });
    await host.run('sh', '-c', `ip address add ${host.address}/24 dev eth0 && ip link set eth0 up`);
    return host;
  }

  /** The switch drops all packets of the host. The host's interface stays up, so its programs get no error. */
  async cut(host: Host): Promise<void> {
    await this.#switch.run('ip', 'link', 'set', 'dev', host.name, 'nomaster');
  }

  async reconnect(host: Host): Promise<void> {
    await this.#switch.run('ip', 'link', 'set', 'dev', host.name, 'master', 'bridge0');
  }

  /** Loses all packets between two groups without an error, as a firewall does. Each side gets wrong hardware addresses. */
  separate(some: readonly Host[], others: readonly Host[]): Promise<void> {
    return this.#forPairs(some, others, (to) => `ip neighbour replace ${to} lladdr 02:00:00:00:00:01 dev eth0`);
  }

  join(some: readonly Host[], others: readonly Host[]): Promise<void> {
    return this.#forPairs(some, others, (to) => `ip neighbour delete ${to} dev eth0`);
  }

  async #forPairs(some: readonly Host[], others: readonly Host[], commandOf: (to: string) => string): Promise<void> {
    const run = (hosts: readonly Host[], peers: readonly Host[]) =>
      hosts.map((host) => host.run('sh', '-c', peers.map(({ address }) => commandOf(address)).join(' && ')));
    await Promise.all([...run(some, others), ...run(others, some)]);
  }

  #printOutputs(): void {
    for (const { name, daemons } of this.#hosts) {
      for (const { command, output } of daemons) console.error(`${name}: ${command}\n${output.slice(-3_000)}`);
    }
  }

  async #close(): Promise<void> {
    await Promise.all([...this.#hosts, this.#switch].map((host) => host.close()));
    rmSync(this.#directory, { recursive: true, force: true, maxRetries: 5 });
  }
}
