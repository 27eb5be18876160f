/** This file boots fresh Debian systems with systemd-nspawn, on a network that reaches nothing else. */

import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, copyFileSync, existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { bootstrap, env } from '../../harness/debian-root.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';

const run = promisify(execFile);
const tools = ['systemd-nspawn', 'debootstrap', 'ip', 'unshare', 'nsenter', 'setpriv', 'pgrep'];

/** The first run downloads this image. Systems never change it, because each writes to its own overlay. */
const image = process.env.TEST_SYSTEM_IMAGE ?? '/var/cache/manifest-test/system';

/** Says why this machine cannot boot systems, or returns `null` if it can. */
export function whyNoSystems(): string | null {
  const missing = [...(process.getuid?.() === 0 ? [] : ['root']), ...tools.filter((name) => !toolPath(name))];
  return missing.length === 0 ? null : `Booting systems needs: ${missing.join(', ')}.`;
}

async function prepareImage(): Promise<void> {
  if (existsSync(image)) return;
  mkdirSync(dirname(image), { recursive: true });
  const partial = `${image}.${process.pid}`;
  await bootstrap(partial, ['systemd', 'systemd-sysv', 'dbus', 'curl', 'libatomic1']);
  renameSync(partial, image);
}

/** Returns the control groups of this process in the hierarchies with which systemd tracks its units. */
function ownControlGroups(): string[] {
  const own = readFileSync('/proc/self/cgroup', 'utf8');
  const [unified, named] = [/^0::(.*)/m.exec(own)?.[1], /:name=systemd:(.*)/.exec(own)?.[1]];
  const paths = existsSync('/sys/fs/cgroup/cgroup.procs') ? [`${unified}`] : [`unified${unified}`, `systemd${named}`];
  return paths.map((path) => join('/sys/fs/cgroup', path)).filter((path) => existsSync(path));
}

export interface Outcome {
  readonly code: number;
  /** Standard output and standard error, in their order. */
  readonly output: string;
}

/** One system. Its disk and its address outlast a reboot. */
export class System {
  readonly name: string;
  address: string;
  readonly #directory: string;
  /** The arguments with which nsenter reaches the mounts and the bridge of all systems. */
  readonly #outside: readonly string[];
  /** Two systems in one control group would take each other's processes for their own. */
  readonly #groups: readonly string[];
  #container: ChildProcess | null = null;
  #ended: Promise<unknown> = Promise.resolve();
  #initPid = 0;

  constructor(name: string, address: string, directory: string, holder: ChildProcess) {
    this.name = name;
    this.address = address;
    this.#directory = directory;
    this.#outside = [`--target=${holder.pid}`, '--mount', '--net'];
    this.#groups = ownControlGroups().map((group) => join(group, `${basename(directory)}-${name}`));
  }

  /** Creates the disk, and connects the system to the bridge. @param original a system that is off, whose disk is copied */
  async create(original?: System): Promise<void> {
    const script = `mkdir "$1/$0"; cd "$1/$0"; umask 022; mkdir upper work root
      ${original ? `cp -a ../${original.name}/upper/. upper` : ''}
      mount -t overlay overlay -o "lowerdir=$2,upperdir=upper,workdir=work" root
      echo $0 > root/etc/hostname; echo "127.0.0.1 localhost" > root/etc/hosts; : > root/etc/resolv.conf
      tr -d - < /proc/sys/kernel/random/uuid > root/etc/machine-id
      echo force-unsafe-io > root/etc/dpkg/dpkg.cfg.d/unsafe-io
      ln -sf /dev/null root/etc/systemd/system/timers.target
      ip netns add $0; ip link add name $0 type veth peer name eth0 netns $0; ip link set dev $0 master switch up
      ip -n $0 address add ${this.address}/24 dev eth0; ip -n $0 link set eth0 up; ip -n $0 link set lo up`;
    await run('nsenter', [...this.#outside, 'sh', '-ec', script, this.name, this.#directory, image], { env });
  }

  /** Gives a system that is off another address in the same network. */
  async moveTo(address: string): Promise<void> {
    const script = `ip -n $0 address del ${this.address}/24 dev eth0; ip -n $0 address add ${address}/24 dev eth0`;
    await run('nsenter', [...this.#outside, 'sh', '-ec', script, this.name], { env });
    this.address = address;
  }

  /** Resolves when systemd has started all enabled units, or has given up on them. */
  async boot(): Promise<void> {
    const script = `cd "$1"; shift
      for group; do mkdir -p "$group"; echo $$ > "$group/cgroup.procs"; done
      exec setpriv --pdeathsig TERM systemd-nspawn --quiet --boot --register=no --keep-unit --console=passive \\
        --link-journal=no --resolv-conf=off --machine=$0 --directory=$0/root --bind-ro="$PWD/shared:/mnt" \\
        --network-namespace-path=/run/netns/$0`;
    const args = [...this.#outside, 'sh', '-ec', script, this.name, this.#directory, ...this.#groups];
    const container = spawn('nsenter', args, {
      env: { ...env, SYSTEMD_LOG_LEVEL: 'warning' },
      stdio: ['ignore', 'ignore', 'inherit'],
    });
    this.#container = container;
    this.#ended = once(container, 'exit');
    const hasBootedOrEnded = async () => {
      if (container.exitCode !== null) return true;
      this.#initPid = Number((await run('pgrep', ['--parent', `${container.pid}`, '--exact', 'systemd'])).stdout);
      return /^(running|degraded)$/m.test((await this.attempt('systemctl is-system-running')).output) || undefined;
    };
    await waitFor(hasBootedOrEnded, { timeoutMs: 120_000, everyMs: 500, what: `the boot of ${this.name}` });
    if (container.exitCode !== null) throw new Error(`systemd-nspawn could not boot ${this.name}. See its output.`);
  }

  /** Runs a bash script as root. */
  attempt(script: string): Promise<Outcome> {
    const args = [`--target=${this.#initPid}`, '--all', 'bash', '-ec', `exec 2>&1 </dev/null; cd\n${script}`];
    return run('nsenter', args, { env: { ...env, HOME: '/root' } }).then(
      ({ stdout }) => ({ code: 0, output: stdout }),
      ({ code, stdout, stderr }) => ({ code, output: `${stdout}${stderr}` }),
    );
  }

  /** Runs a bash script as root, and returns its output. @throws Error with the journal's end if the script fails */
  async run(script: string): Promise<string> {
    const { code, output } = await this.attempt(script);
    if (code === 0) return output;
    const journal = await this.attempt('journalctl --lines 15 | cut -c -400');
    throw new Error(`${this.name}: ${script}\nexit code ${code}\n${output}\n${journal.output}`);
  }

  /** Shuts the system down in an orderly way. */
  async powerOff(): Promise<void> {
    this.#container?.kill('SIGTERM');
    await this.#ended;
    for (const group of this.#groups) if (existsSync(group)) await run('find', [group, '-type', 'd', '-delete']);
  }
}

/** A network of systems, which get the addresses 10.0.0.1, 10.0.0.2 and so on. */
export class Systems {
  readonly #all: System[] = [];
  readonly #directory = mkdtempSync(join(tmpdir(), 'manifest-systems-'));
  /** This process keeps the namespaces alive, so that no mount and no interface appears on the machine itself. */
  readonly #holder: ChildProcess;

  private constructor(holder: ChildProcess) {
    this.#holder = holder;
    mkdirSync(join(this.#directory, 'shared'));
  }

  static async create(): Promise<Systems> {
    await prepareImage();
    const setUp = 'mount -t tmpfs tmpfs /run; ip link add switch type bridge; ip link set switch up; echo; exec cat';
    const holder = spawn('unshare', ['--mount', '--net', 'sh', '-ec', setUp], {
      env,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
    if (holder.exitCode !== null) throw new Error('This machine does not allow new namespaces, or has no bridges.');
    return new Systems(holder);
  }

  /** Boots a fresh system, or a clone of `original`. @param name its host name, of at most 15 characters */
  async add(name: string, original?: System): Promise<System> {
    const system = new System(name, `10.0.0.${this.#all.length + 1}`, this.#directory, this.#holder);
    this.#all.push(system);
    await system.create(original);
    await system.boot();
    return system;
  }

  /** Lets all systems read a file of this machine. @returns its path in the systems */
  share(file: string): string {
    const copy = join(this.#directory, 'shared', basename(file));
    copyFileSync(file, copy);
    chmodSync(copy, 0o644);
    return `/mnt/${basename(file)}`;
  }

  async close(): Promise<void> {
    await Promise.all(this.#all.map((system) => system.powerOff()));
    if (this.#holder.kill()) await once(this.#holder, 'exit');
    rmSync(this.#directory, { recursive: true, force: true });
  }
}
