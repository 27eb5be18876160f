import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import type { FoundMembers } from '../../client/calls/members.ts';
import { replaceFile } from '../../shared/base/runtime/replace-file.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { AgentLog } from '../agent-log.ts';

const content = z.object({
  urls: z.array(z.string()),
  found: z.object({ identity: z.string(), members: z.array(z.object({ address: z.url(), node: z.string() })) }),
});

export const foundMembersPath = (dataDirectory: string): string => join(dataDirectory, 'members.json');

/** Keeps the discovered members in a file, so that an agent can restart although the members of its URLs are gone. */
export class FoundMembersFile {
  readonly #path: string;
  readonly #urls: readonly string[];
  readonly #log: AgentLog;
  #text = '';
  /** Resolves when the latest save has ended. */
  saved: Promise<void> = Promise.resolve();

  constructor(path: string, urls: readonly string[], log: AgentLog) {
    this.#path = path;
    this.#urls = urls;
    this.#log = log;
  }

  /** Returns `null` if the file is missing or damaged, or if its members were found through other URLs. */
  async read(): Promise<FoundMembers | null> {
    try {
      this.#text = await readFile(this.#path, 'utf8');
      const { urls, found } = content.parse(JSON.parse(this.#text));
      return urls.join() === this.#urls.join() ? found : null;
    } catch {
      return null;
    }
  }

  save(found: FoundMembers): void {
    const text = JSON.stringify({ urls: this.#urls, found });
    if (text === this.#text || (this.#text === '' && found.members.length === 0)) return;
    this.#text = text;
    this.saved = this.saved
      .then(() => replaceFile(this.#path, text))
      .catch((error: unknown) => this.#log.warn({ cause: errorText(error) }, 'cannot save the list of members'));
  }
}
