/** Binds the token from `setup` to one machine, so that a copy of the disk cannot take the node of the original. */

import { createHmac } from 'node:crypto';
import { existsSync, readFileSync, statfsSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { errorText } from '../shared/base/text/error-text.ts';
import { shellWord } from '../shared/base/text/shell-word.ts';
import type { AgentLog } from './agent-log.ts';
import { StartError } from './start-error.ts';

/** This first line of `agent.env` is written before anything else, and marks the directory as that of `setup`. */
export const setupHeading =
  '# Written by "chora-manifest setup". Put your own settings into /etc/default/chora-manifest-agent.';

export const machineFileIn = (directory: string): string => join(directory, 'machine');

const tmpfsType = 0x01021994;

interface Machine {
  /** A hash of the machine id, which systemd asks programs not to store. */
  readonly fingerprint: string;
  /** If systemd cannot write `/etc`, it mounts an id that can change at each boot. Such an id must not be recorded. */
  readonly isLasting: boolean;
}

/** Returns `null` if the machine has no id. @param directory the directory of `setup`, which is in `/etc` */
export function machineOf(directory: string): Machine | null {
  const beside = join(directory, '../machine-id');
  const file = existsSync(beside) ? beside : '/etc/machine-id';
  const id = textOf(file);
  if (!/^[0-9a-f]{32}$/.test(id)) return null;
  return {
    fingerprint: createHmac('sha256', id).update('chora-manifest agent').digest('hex'),
    isLasting: statfsSync(file).type !== tmpfsType || statSync(file).dev === statSync(dirname(file)).dev,
  };
}

export class EnrolledMachine {
  readonly #directory: string;
  readonly #dataDirectory: string;

  private constructor(directory: string, dataDirectory: string) {
    this.#directory = directory;
    this.#dataDirectory = dataDirectory;
  }

  /** Returns `null` unless `setup` has written the token. Other tokens may be meant for many machines. */
  static of(tokenFile: string | undefined, dataDirectory: string): EnrolledMachine | null {
    if (!tokenFile) return null;
    const directory = dirname(resolve(tokenFile));
    const isEnrolled = textOf(join(directory, 'agent.env')).startsWith(setupHeading);
    return isEnrolled ? new EnrolledMachine(directory, resolve(dataDirectory)) : null;
  }

  /** The record of `setup` comes first. The agent may write only to its data directory. */
  get #files(): readonly string[] {
    return [this.#directory, this.#dataDirectory].map(machineFileIn);
  }

  get #recorded(): string | undefined {
    return this.#files.map(textOf).find(Boolean);
  }

  /** Returns an error if the token belongs to another machine. */
  refusal(): StartError | null {
    const [recorded, machine] = [this.#recorded, machineOf(this.#directory)];
    if (!recorded || !machine || recorded === machine.fingerprint) return null;
    const words = (paths: readonly string[]) => paths.map((path) => shellWord(path)).join(' ');
    return new StartError(
      `the token in ${this.#directory} was enrolled on a machine with another /etc/machine-id, so the agent does not use it`,
      [
        'if this machine is a clone, give it a host name or node_name of its own, and delete the copied identity:',
        `  systemctl stop chora-manifest-agent; rm -rf ${words([this.#directory, this.#dataDirectory])}`,
        'Then run "chora-manifest setup" with an invitation from "chora-manifest nodes invite".',
        'If this machine replaces the original, which will never run again, keep the identity:',
        `  rm -f ${words(this.#files)}; systemctl restart chora-manifest-agent`,
      ].join('\n  '),
    );
  }

  /** Records this machine if none is recorded, as after the `setup` of release 0.4.0. */
  learn(write: (file: string, lines: readonly string[]) => void, log: Pick<AgentLog, 'warn'>): void {
    const machine = machineOf(this.#directory);
    if (this.#recorded || !machine?.isLasting) return;
    try {
      write(machineFileIn(this.#dataDirectory), [machine.fingerprint]);
    } catch (error) {
      log.warn({ reason: errorText(error) }, 'cannot record this machine, so a copy of its disk could use its token');
    }
  }

  /** Says why `ownName`, which is `node_name` or the host name, has no effect. */
  explainName(
    { nodeName, ownName }: { readonly nodeName: string; readonly ownName: string },
    log: Pick<AgentLog, 'warn'>,
  ): void {
    if (ownName === nodeName) return;
    log.warn(
      {},
      `This host is named ${ownName}, but its node keeps the name ${nodeName}, for which it was enrolled. To change that, repeat "chora-manifest setup", which prints the steps.`,
    );
  }
}

function textOf(file: string): string {
  try {
    return readFileSync(file, 'utf8').trim();
  } catch {
    return '';
  }
}
