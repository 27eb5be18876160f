import { createHash, randomUUID } from 'node:crypto';
import { mkdir, readFile, rename, stat, utimes } from 'node:fs/promises';
import { uptime } from 'node:os';
import { join, resolve } from 'node:path';
import { replaceFile } from '../../shared/base/runtime/replace-file.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { NodeClaim } from '../../shared/replicated/nodes/hosted-checks.ts';
import type { SavedResult } from './check-runner.ts';
import { hasLock, lockDirectory } from './directory-lock.ts';
import type { InventoryRecord } from './inventory.ts';
import type { FormerInstance } from './node/former-node.ts';
import type { HostLog } from './problems.ts';
import type { SavedInstance } from './slot.ts';

/** What an agent keeps through a restart. */
export interface Saved {
  readonly node: { readonly name: string; readonly address: string };
  readonly claim?: NodeClaim | undefined;
  readonly former?: readonly FormerInstance[] | undefined;
  /** The cluster's datacenter, as a member last reported it. */
  readonly datacenter: string | null;
  readonly inventory: InventoryRecord;
  readonly results: readonly SavedResult[];
  readonly instances: readonly SavedInstance[];
}

export interface Opened {
  readonly saved: Saved;
  /** Whether the machine has not been rebooted since the state was saved. */
  readonly isSameBoot: boolean;
  /** Whether the state was saved in another directory. Release 0.3 did not record its directory. */
  readonly isCopy?: boolean | undefined;
  /** The time since the last `save`, within one boot. */
  readonly ageMs?: number;
  /** The time since the last `save` or `confirm`. A stop of unknown length counts as short. */
  readonly stoppedMs?: number;
}

export interface Store {
  /** Once the store is open, this text differs for each machine, each boot and each data directory. */
  origin(): string;
  /** Returns `null` if nothing is saved. */
  open(): Promise<Opened | null>;
  /** The caller starts a save only after the previous save has ended. */
  save(saved: Saved): Promise<void>;
  /** Notes that the saved state is still current, so that even a killed agent learns how long it was stopped. */
  confirm(): void;
  close(): Promise<void>;
}

interface Boot {
  /** Only Linux has a boot id. On other systems it is empty, and a lower uptime shows a reboot. */
  readonly id: string;
  readonly uptimeSeconds: number;
  /** The device and the inode of the data directory. */
  readonly directory?: string;
}

const format = 1;

/** Keeps the state in one file, which only the agent's user can read because it has tokens. */
export class DiskStore implements Store {
  readonly #directory: string;
  readonly #path: string;
  readonly #log: HostLog;
  readonly #bootIdPath: string;
  #bootId = '';
  #directoryId = '';
  /** It is false until the latest save has succeeded. */
  #canConfirm = false;
  #isConfirming = false;
  #unlock: (() => Promise<void>) | undefined;

  constructor(directory: string, log: HostLog, bootIdPath = '/proc/sys/kernel/random/boot_id') {
    this.#directory = directory;
    this.#path = join(directory, 'services.json');
    this.#log = log;
    this.#bootIdPath = bootIdPath;
  }

  origin(): string {
    return `${this.#bootId || randomUUID()} ${resolve(this.#directory)}`;
  }

  async open(): Promise<Opened | null> {
    try {
      await mkdir(this.#directory, { recursive: true, mode: 0o700 });
      const wasKilled = await hasLock(this.#directory);
      this.#unlock = await lockDirectory(this.#directory);
      await this.#identify();
      return await this.#read(wasKilled);
    } catch (error) {
      await this.close();
      const advice = 'Choose another directory with --data-dir.';
      const cause = errorText(error).replace(/\.$/, '');
      throw new Error(`The agent cannot use the data directory ${this.#directory}: ${cause}. ${advice}`);
    }
  }

  /** Reads the state without the lock, and changes nothing. It returns `null` if the state cannot be read. */
  async peek(): Promise<Opened | null> {
    try {
      await this.#identify();
      const content = parseContent(await readFile(this.#path, 'utf8'));
      return content?.format === format ? { saved: content.saved, ...this.#compare(content.boot) } : null;
    } catch {
      return null;
    }
  }

  async #identify(): Promise<void> {
    this.#bootId = (await readFile(this.#bootIdPath, 'utf8').catch(() => '')).trim();
    const { dev, ino } = await stat(this.#directory, { bigint: true });
    this.#directoryId = `${dev} ${ino}`;
  }

  async #read(wasKilled: boolean): Promise<Opened | null> {
    const text = await readFile(this.#path, 'utf8').catch((error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT') return null;
      throw error;
    });
    if (text === null) return null;
    const content = parseContent(text);
    if (!content) {
      const aside = `${this.#path}.damaged`;
      await rename(this.#path, aside);
      this.#log.warn(
        { file: aside },
        'the file of services is damaged and was set aside: programs that registered over HTTP must register again, and any maintenance has ended',
      );
      return null;
    }
    if (content.format !== format) throw new Error('a newer release of the agent has written it');
    const { boot, saved } = content;
    // Release 0.3 did not confirm its state, so the time of its file does not show when it was killed.
    if (wasKilled && boot.directory === undefined) return { saved, ...this.#compare(boot) };
    // If the clock was set back, the stop counts as long.
    const stoppedMs = Math.abs(Date.now() - (await stat(this.#path)).mtimeMs);
    return {
      saved,
      ...this.#compare(boot),
      ageMs: Math.max(stoppedMs, (uptime() - boot.uptimeSeconds) * 1_000),
      stoppedMs,
    };
  }

  #compare(boot: Boot): Pick<Opened, 'isSameBoot' | 'isCopy'> {
    return {
      isSameBoot: boot.id === this.#bootId && (boot.id !== '' || boot.uptimeSeconds <= uptime()),
      isCopy: boot.directory === undefined ? undefined : boot.directory !== this.#directoryId,
    };
  }

  confirm(): void {
    if (!this.#canConfirm || this.#isConfirming) return;
    this.#isConfirming = true;
    const done = () => {
      this.#isConfirming = false;
    };
    // A failure only makes the next start wait for new results.
    utimes(this.#path, new Date(), new Date()).then(done, done);
  }

  async save(saved: Saved): Promise<void> {
    this.#canConfirm = false;
    const boot: Boot = { id: this.#bootId, uptimeSeconds: uptime(), directory: this.#directoryId };
    const content = JSON.stringify({ format, boot, saved });
    await replaceFile(this.#path, `{"sha256":"${checksumOf(content)}","content":${content}}\n`);
    this.#canConfirm = true;
  }

  async close(): Promise<void> {
    await this.#unlock?.();
    this.#unlock = undefined;
  }
}

function checksumOf(text: string): string {
  return createHash('sha256').update(text).digest('hex');
}

/** Returns `null` if the text is not what `save` has written. */
function parseContent(text: string): { readonly format: number; readonly boot: Boot; readonly saved: Saved } | null {
  try {
    const { sha256, content } = JSON.parse(text);
    return sha256 === checksumOf(JSON.stringify(content)) ? content : null;
  } catch {
    return null;
  }
}
