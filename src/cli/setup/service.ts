import { spawnSync } from 'node:child_process';
import { chmodSync, existsSync, lchownSync, mkdirSync, readdirSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorText } from '../../base/text/error-text.ts';
import { shellWord } from '../../base/text/shell-word.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';

const patienceMs = 120_000;
const lookEveryMs = 250;
const reportEveryMs = 10_000;

export type Show = (line: string) => void;

interface Outcome {
  readonly ok: boolean;
  /** Standard output, followed by standard error. */
  readonly output: string;
}

/** Runs a program to its end. It runs in `/`, because a service's user may have no access to the working directory. */
export function run([program = '', ...args]: readonly string[], env = process.env): Outcome {
  const { status, stdout, stderr, error } = spawnSync(program, args, { encoding: 'utf8', cwd: '/', env });
  return { ok: status === 0, output: error ? error.message : `${stdout}${stderr}`.trim() };
}

/** The member or the agent as this machine runs it: where its files are, who owns them, and how it starts. */
export class Service {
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

  /** Gives a file to the service's user. It follows no link, because that user could have placed the link. */
  own(path: string): void {
    if (this.#owner) lchownSync(path, this.#owner.uid, this.#owner.gid);
  }

  /** Creates a directory that only the service can open. A directory that is in use keeps its owner and mode. */
  makePrivateDirectory(path: string): void {
    makePublicDirectory(path);
    if (entriesOf(path).length > 0) return;
    chmodSync(path, 0o700);
    this.own(path);
  }

  /** The command that runs this program as the service's user. It does not depend on the program being in the `PATH`. */
  command(args: readonly string[]): readonly string[] {
    const owner = this.#owner;
    const asOwner = owner ? ['setpriv', `--reuid=${owner.uid}`, `--regid=${owner.gid}`, '--init-groups'] : [];
    return [...asOwner, process.execPath, process.argv[1] ?? '', ...args];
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
