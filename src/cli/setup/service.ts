import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  closeSync,
  constants,
  existsSync,
  fchownSync,
  fstatSync,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  statSync,
} from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorText } from '../../shared/base/text/error-text.ts';
import { shellWord } from '../../shared/base/text/shell-word.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';

const patienceMs = 120_000;
const lookEveryMs = 250;
const reportEveryMs = 10_000;

/** Starts this program, even if it is not in the `PATH`. */
export const thisProgram: readonly string[] = [process.execPath, process.argv[1] ?? ''];

export type Show = (line: string) => void;

interface Outcome {
  readonly ok: boolean;
  /** Standard output, followed by standard error. */
  readonly output: string;
}

/** Runs a program to its end. It runs in `/`, because a service's user may have no access to the working directory. */
export function run([program = '', ...args]: readonly string[], env = process.env, input = ''): Outcome {
  const { status, stdout, stderr, error } = spawnSync(program, args, { encoding: 'utf8', cwd: '/', env, input });
  return { ok: status === 0, output: error ? error.message : `${stdout}${stderr}`.trim() };
}

/** The member or the agent as this machine runs it: where its files are, who owns them, and how it starts. */
export class SystemService {
  readonly unit: string;
  /** Whether systemd runs on this machine and has the unit. */
  readonly isManaged: boolean;
  /** Users other than root get all files below `.manifest` in their working directory. */
  readonly isPersonal: boolean;
  readonly #root: string;
  /** `null` if the service runs as the user who runs `setup`. */
  readonly #owner: { readonly uid: number; readonly gid: number } | null;

  /** @throws CommandError if the user has forgotten `sudo`, so that no invitation is spent on the wrong installation */
  constructor(unit: string, usualUser: string) {
    const root = process.env.CHORA_MANIFEST_ROOT || '/';
    const hasSystemd = existsSync(join(root, 'run/systemd/system'));
    const settings = hasSystemd ? run(['systemctl', 'show', '--property=LoadState,User', unit]).output : '';
    this.unit = unit;
    this.isManaged = /^LoadState=(?!not-found)/m.test(settings);
    this.isPersonal = process.getuid?.() !== 0;
    if (this.isManaged && this.isPersonal) {
      throw new CommandError(`only root can set up ${unit}.service`, exitCodes.failure, 'repeat the command with sudo');
    }
    this.#root = resolve(this.isPersonal ? '.manifest' : root);
    const user = /^User=(.+)/m.exec(settings)?.[1] ?? usualUser;
    const [uid, gid] = this.isPersonal ? [] : [run(['id', '-u', user]), run(['id', '-g', user])];
    this.#owner = uid?.ok && gid?.ok ? { uid: Number(uid.output), gid: Number(gid.output) } : null;
    if (this.isManaged && !this.#owner) {
      const problem = `${unit}.service runs as the user ${user}, which does not exist`;
      throw new CommandError(problem, exitCodes.failure, 'create the user with: systemd-sysusers');
    }
  }

  path(installed: string): string {
    return join(this.#root, installed);
  }

  /** Gives a file to the service's user. It skips symbolic and hard links, because that user could have placed them. */
  own(path: string): void {
    const found = lstatSync(path, { throwIfNoEntry: false });
    if (!this.#owner || !found || found.uid === this.#owner.uid || !(found.isFile() || found.isDirectory())) return;
    const file = openSync(path, constants.O_NOFOLLOW | constants.O_NONBLOCK);
    try {
      const opened = fstatSync(file);
      if (opened.isDirectory() || opened.nlink === 1) fchownSync(file, this.#owner.uid, this.#owner.gid);
    } finally {
      closeSync(file);
    }
  }

  /** Lets the service read, but not change, a file in a directory of root. */
  letRead(path: string): void {
    if (!this.#owner || !lstatSync(path).isFile()) return;
    chownSync(path, 0, this.#owner.gid);
    chmodSync(path, 0o640);
  }

  /** Creates a directory that only the service can open. A directory that is in use keeps its owner and mode. */
  makePrivateDirectory(path: string): void {
    if (this.#controls(path)) {
      this.makeOwnDirectory(path, 'correct the links and owners in that path, and repeat this command');
      return;
    }
    makePublicDirectory(path);
    if (entriesOf(path).length > 0) return;
    chmodSync(path, 0o700);
    this.own(`${path}/.`);
  }

  /** Creates a directory with only the rights of the service. @throws CommandError unless the service can write there */
  makeOwnDirectory(path: string, hint: string): void {
    if (this.run(['mkdir', '-p', '-m', '700', '--', path]).ok && this.run(['test', '-w', path]).ok) return;
    throw new CommandError(`the user of ${this.unit}.service cannot write to ${path}`, exitCodes.failure, hint);
  }

  /** Whether the service's user can decide where a path leads, because it owns a link or a directory on the way. */
  #controls(path: string): boolean {
    const [uid, parent] = [this.#owner?.uid, dirname(path)];
    if (uid === undefined || parent === path) return false;
    const found = lstatSync(path, { throwIfNoEntry: false });
    if (found?.isSymbolicLink() && found.uid === uid) return true;
    return statSync(parent, { throwIfNoEntry: false })?.uid === uid || this.#controls(parent);
  }

  get #asOwner(): readonly string[] {
    const owner = this.#owner;
    return owner ? ['setpriv', `--reuid=${owner.uid}`, `--regid=${owner.gid}`, '--init-groups'] : [];
  }

  /** The command that runs this program as the service's user. The variables apply only after the change of user. */
  command(args: readonly string[], assignments: readonly string[] = []): readonly string[] {
    return [...this.#asOwner, ...(assignments.length > 0 ? ['env', ...assignments] : []), ...thisProgram, ...args];
  }

  /**
   * Runs a command as the service's user, without root's variables and terminal. That user may have chosen `variables`,
   * so a shell sets them after the change of user. It reads them from its input, because all users can see arguments.
   */
  run(command: readonly string[], variables: NodeJS.Dict<string> = {}): Outcome {
    if (!this.#owner) return run(command, { ...process.env, ...variables });
    const lines = Object.entries(variables)
      .filter(([name]) => /^[a-z_]\w*$/i.test(name))
      .map(([name, value]) => ['export', `${name}=${value}`]);
    const script = [...lines, ['exec', ...command]].map(commandLine).join('');
    return run(['setsid', '--wait', ...this.#asOwner, 'sh'], { PATH: process.env.PATH }, script);
  }

  /** @throws CommandError */
  systemctl(verb: string, unit = this.unit): void {
    const { ok, output } = run(['systemctl', verb, unit]);
    if (!ok) throw this.#failure(`"systemctl ${verb} ${unit}" has failed: ${output}`);
  }

  /**
   * Repeats `look` until it no longer throws, and shows its error from time to time.
   * @throws CommandError if that takes too long
   */
  async waitFor<T>(look: () => Promise<T>, show: Show): Promise<T> {
    const startMs = performance.now();
    for (let reports = 1; ; await delay(lookEveryMs)) {
      try {
        return await look();
      } catch (error) {
        const waitedMs = performance.now() - startMs;
        if (waitedMs > patienceMs) throw this.#failure(`not ready after ${patienceMs / 1_000} s: ${errorText(error)}`);
        if (waitedMs < reports * reportEveryMs) continue;
        reports++;
        show(`Waiting: ${errorText(error)}`);
      }
    }
  }

  #failure(problem: string): CommandError {
    const log = this.isManaged ? `"journalctl -u ${this.unit}"` : 'its log';
    return new CommandError(problem, exitCodes.failure, `look for the cause in ${log}, and then repeat this command`);
  }
}

export function commandLine(words: readonly string[]): string {
  return `${words.map(shellWord).join(' ')}\n`;
}

/** Lists a directory, which may be missing. A newly formatted disk counts as empty. */
export function entriesOf(directory: string): readonly string[] {
  return existsSync(directory) ? readdirSync(directory).filter((name) => name !== 'lost+found') : [];
}

/** Creates a directory and its missing parents so that every user can open them, whatever the umask is. */
export function makePublicDirectory(path: string): void {
  if (existsSync(path)) return;
  makePublicDirectory(dirname(path));
  mkdirSync(path);
  chmodSync(path, 0o755);
}
