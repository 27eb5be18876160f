import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { toolPath } from './tools.ts';

const run = promisify(execFile);
const tools = ['debootstrap', 'lintian', 'ip', 'unshare', 'nsenter'];
export const env = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  DEBIAN_FRONTEND: 'noninteractive',
};

/** Says why this machine cannot test the Linux packages, or returns `null` if it can. */
export function whyNoDebianRoot(): string | null {
  const missing = [...(process.getuid?.() === 0 ? [] : ['root']), ...tools.filter((name) => !toolPath(name))];
  return missing.length === 0
    ? null
    : `The .tar.gz and the .deb were not tested. Their test needs: ${missing.join(', ')}.`;
}

/** A root has no network, so it needs the libraries of Node.js in advance. */
const usualPackages = ['systemd', 'libatomic1'];

/** Installs the smallest system of this machine's release from its own mirror, plus `packages`. */
export async function bootstrap(path: string, packages: readonly string[] = usualPackages): Promise<void> {
  const suite = /^VERSION_CODENAME=(.+)/m.exec(readFileSync('/etc/os-release', 'utf8'))?.[1] ?? 'stable';
  const sources = execFileSync('apt-get', ['indextargets', '--format', '$(ORIGIN) $(REPO_URI)', `Release: ${suite}`]);
  // Vendors use the same release names, but have no base system. Without a mirror, debootstrap uses its default.
  const mirror = /(?<=^(?:Debian|Ubuntu) )https?:\S+/m.exec(`${sources}`) ?? [];
  await run(toolPath('debootstrap'), ['--variant=minbase', `--include=${packages}`, suite, path, ...mirror]);
}

/**
 * A minimal Debian system with its own mounts and its own network, in which the machine has the address 10.0.0.1.
 * It does not boot, so `startUnit` does what systemd would do with a unit.
 */
export class DebianRoot {
  readonly path: string;
  /** This process keeps the namespaces alive. */
  readonly #holder: ChildProcess;
  readonly #children: ChildProcess[] = [];

  private constructor(path: string, holder: ChildProcess) {
    this.path = path;
    this.#holder = holder;
  }

  /** `TEST_DEBIAN_ROOT` can name a root from `debootstrap`, which is then copied instead of downloading a new one. */
  static async create(path: string): Promise<DebianRoot> {
    const { TEST_DEBIAN_ROOT } = process.env;
    await (TEST_DEBIAN_ROOT ? run('cp', ['-a', TEST_DEBIAN_ROOT, path]) : bootstrap(path));
    // Otherwise dpkg waits for the disk after each of the package's thousands of files.
    writeFileSync(join(path, 'etc/dpkg/dpkg.cfg.d/unsafe-io'), 'force-unsafe-io\n');
    const setUp = 'mount -t proc proc "$0/proc"; ip link set lo up; ip address add 10.0.0.1/32 dev lo; echo; exec cat';
    const holder = spawn('unshare', ['--mount', '--net', 'sh', '-ec', setUp, path], {
      env,
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
    if (holder.exitCode !== null) throw new Error('This machine does not allow new namespaces.');
    return new DebianRoot(path, holder);
  }

  #inside(script: string): string[] {
    return [`--target=${this.#holder.pid}`, '--mount', '--net', 'chroot', this.path, 'bash', '-ec', script];
  }

  /** Runs a script as root, and returns both of its outputs. */
  async run(script = ''): Promise<string> {
    const result = run('nsenter', this.#inside(`exec 2>&1 </dev/null\n${script}`), { env });
    const { stdout } = await result.catch((error) => Promise.reject(new Error(`${script}\n${error.stdout}`)));
    return stdout;
  }

  /** Starts a script in the background. If the script ends with `exec`, the returned process is that program. */
  start(script: string): ChildProcess {
    const child = spawn('nsenter', this.#inside(script), { env, stdio: ['ignore', 'ignore', 'inherit'] });
    this.#children.push(child);
    return child;
  }

  #settings(unit: string, key: string): string[] {
    const text = readFileSync(join(this.path, `usr/lib/systemd/system/${unit}.service`), 'utf8');
    return text.match(new RegExp(`(?<=^${key}=).*`, 'gm')) ?? [];
  }

  #asUserOf(unit: string): string {
    const files = this.#settings(unit, 'EnvironmentFile').map((file) => file.replace(/^-/, ''));
    const [user] = this.#settings(unit, 'User');
    return `set -a
      for file in ${files.join(' ')}; do [ ! -e $file ] || . $file; done
      exec setpriv --reuid=${user} --regid=${user} --init-groups`;
  }

  /** Starts the command line of an installed unit, with the unit's user, state directory and environment files. */
  startUnit(unit: string): ChildProcess {
    const one = (key: string) => this.#settings(unit, key)[0];
    return this.start(`
      install -d -o ${one('User')} -m ${one('StateDirectoryMode')} /var/lib/${one('StateDirectory')}
      ${this.#asUserOf(unit)} ${one('ExecStart')}`);
  }

  async reloadUnit(unit: string, main: ChildProcess): Promise<void> {
    for (const line of this.#settings(unit, 'ExecReload')) {
      await this.run(`export MAINPID=${main.pid}; ${this.#asUserOf(unit)} ${line}`);
    }
  }

  async close(): Promise<void> {
    const stop = async (child: ChildProcess) => child.kill('SIGKILL') && once(child, 'exit');
    await Promise.all([...this.#children, this.#holder].map(stop));
  }
}
