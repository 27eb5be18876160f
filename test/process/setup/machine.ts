import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fastProgram, memberFlags } from '../../harness/cluster.ts';
import { projectDirectory } from '../../harness/python.ts';
import type { Host } from '../host-agent/network.ts';

/** Both services run as `nobody`, because the tests must not create users. */
export const nobody = 65_534;
export const asNobody = `setpriv --reuid=${nobody} --regid=${nobody} --clear-groups`;
export const canRunAsNobody =
  spawnSync('sh', ['-c', `${asNobody} '${process.execPath}' --check '${fastProgram()}'`]).status === 0;

/** Keeps the state of each unit in files below `run`. The file `fail-VERB-UNIT` makes that call fail once. */
const systemctl = `cd "$CHORA_MANIFEST_ROOT/run"
case "$1 $2" in *start\\ chora-manifest-agent) rm -f consul.active;; esac
if rm "fail-$1-$2" 2>/dev/null; then echo "Job for $2 failed."; exit 1; fi
case $1 in stop|restart)
  if [ -s "$2.active" ]; then kill -9 "$(cat "$2.active")"; flock "$2.lock" true; fi
  rm -f "$2.active";;
esac
case $1 in
  show) printf 'LoadState=loaded\\nUser=nobody\\n';;
  is-*) [ -e "$2.\${1#is-}" ];;
  enable) touch "$2.enabled";;
  disable) rm "$2.enabled";;
  reload) kill -HUP "$(cat "$2.active")";;
  *start)
    if [ "$2" = consul ]; then touch consul.active; fi
    if [ ! -e "$2.active" ]; then (flock 9; exec sh "$2.sh") 9>"$2.lock" >>journal 2>&1 </dev/null & echo $! >"$2.active"; fi;;
esac`;

const units = ['manifest', 'chora-manifest-agent'];

export interface Result {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

/** A directory that stands for the root of a machine. Its `systemctl` runs the command lines of the real units. */
export class Machine {
  readonly root = mkdtempSync(join(tmpdir(), 'manifest-setup-'));
  readonly #options = {
    cwd: this.root,
    env: { PATH: `${this.root}/bin:${process.env.PATH}`, CHORA_MANIFEST_ROOT: this.root },
  };
  readonly #children: ChildProcess[] = [];
  readonly #host: Host | undefined;

  /** @param host gives the machine its own network and processes */
  constructor({ hasSystemd = true, host }: { hasSystemd?: boolean; host?: Host } = {}) {
    this.#host = host;
    chmodSync(this.root, 0o777);
    const programs = {
      'chora-manifest': `exec '${process.execPath}' ${memberFlags.join(' ')} '${fastProgram()}' "$@"`,
      id: `echo ${nobody}`,
      systemctl,
    };
    for (const [name, script] of Object.entries(programs)) this.write(`bin/${name}`, `#!/bin/sh\n${script}\n`, 0o755);
    if (hasSystemd) mkdirSync(join(this.root, 'run/systemd/system'), { recursive: true });
    for (const unit of units) {
      const text = readFileSync(join(projectDirectory, `deploy/linux/${unit}.service`), 'utf8');
      const files = text.match(/(?<=^EnvironmentFile=-).*/gm) ?? [];
      const directory = /^ConfigurationDirectory=(consul.*)/m.exec(text)?.[1];
      const script = `${directory ? `install -d /etc/${directory}` : ''}
        set -a; for file in ${files.join(' ')}; do [ ! -e $file ] || . $file; done
        exec ${asNobody} ${/^ExecStart=(.*)/m.exec(text)?.[1]}`;
      this.write(`run/${unit}.sh`, script.replaceAll(/ \/(?=etc|var)/g, ` ${this.root}/`));
    }
  }

  write(path: string, text: string | Buffer = '', mode = 0o644): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text, { mode });
  }

  read(path: string): string {
    return readFileSync(join(this.root, path), 'utf8');
  }

  has(path: string): boolean {
    return existsSync(join(this.root, path));
  }

  remove(path: string): void {
    rmSync(join(this.root, path), { recursive: true });
  }

  access(path: string): string {
    const { uid, mode } = statSync(join(this.root, path));
    return `${uid === nobody ? 'service' : 'root'} ${(mode & 0o777).toString(8)}`;
  }

  /** The strict umask shows whether a command sets each mode itself. */
  run(script: string): Promise<Result> {
    if (this.#host) {
      const variables = Object.entries(this.#options.env).map(([name, value]) => `${name}=${value}`);
      return this.#host.run('env', `--chdir=${this.root}`, ...variables, 'sh', '-ec', `umask 077; ${script}`).then(
        (out) => ({ code: 0, out, err: '' }),
        ({ code, stdout, stderr }) => ({ code: Number(code ?? -1), out: stdout, err: stderr }),
      );
    }
    return new Promise((resolve) => {
      execFile('sh', ['-ec', `umask 077; ${script}`], this.#options, (error, out, err) =>
        resolve({ code: error ? Number(error.code ?? -1) : 0, out, err }),
      );
    });
  }

  start(command: string): void {
    this.#children.push(spawn('sh', ['-c', `exec ${command}`], { ...this.#options, stdio: 'ignore' }));
  }

  async close(): Promise<void> {
    for (const unit of units) await this.run(`systemctl stop ${unit}`);
    await Promise.all(this.#children.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
    rmSync(this.root, { recursive: true });
  }
}
