import { buffer } from 'node:stream/consumers';
import { onTestFinished } from 'vitest';
import { MemoryFiles } from '../../../src/consensus/storage/memory-files.ts';
import { restoreInto } from '../../../src/member/backup/backup-files.ts';
import { hashOf, newToken } from '../../../src/server/api/access/secrets.ts';
import { parseTokenRequest } from '../../../src/shared/replicated/validation/token-request.ts';
import { startMember } from '../../server/api/dns/dns-member.ts';

type Running = Awaited<ReturnType<typeof startMember>>;

/** One real member in this process, which a test can stop, start on the same data, and restore from a backup. */
export class RestartingMember {
  running: Running | null = null;
  #files = new MemoryFiles();

  static async start(): Promise<RestartingMember> {
    const member = new RestartingMember();
    onTestFinished(() => member.stop());
    await member.start();
    return member;
  }

  get current(): Running {
    if (!this.running) throw new Error('The member is stopped.');
    return this.running;
  }

  async start(): Promise<void> {
    this.running = await startMember(undefined, this.#files);
  }

  async stop(): Promise<void> {
    const { running } = this;
    this.running = null;
    await running?.stop();
  }

  async restart(): Promise<void> {
    await this.stop();
    await this.start();
  }

  async backUp(): Promise<Buffer> {
    return buffer(await this.current.member.backUp());
  }

  /** Replaces the data of the stopped member. */
  async restore(backup: Buffer): Promise<void> {
    this.#files = new MemoryFiles();
    const file = { path: 'backup', read: async (at: number, size: number) => backup.subarray(at, at + size) };
    await restoreInto(this.#files, file, Date.now());
  }

  async createToken(rights: object): Promise<string> {
    const token = newToken();
    await this.current.member.registry.tokens.create(parseTokenRequest(rights), hashOf(token), 'test');
    return token;
  }
}
