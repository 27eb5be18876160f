import { createHash } from 'node:crypto';
import type { InstanceCopy } from '../../../shared/consul/import-requests.ts';
import { importRecordPrefix } from '../../../shared/model/keys/import-records.ts';
import type { KeyService } from '../../../shared/model/keys/key-service.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { KeyOperation } from '../../../shared/replicated/keys/keys.ts';

/**
 * Remembers which instances of Consul an import has copied, with one key for each. A copy never expires, so a remembered
 * instance that is not listed was deregistered in Manifest. The member writes these keys, so the caller needs no right on them.
 */
export class ImportedInstances {
  readonly #keys: KeyService;
  readonly #options: ServedOptions;
  readonly #unsaved: KeyOperation[] = [];

  constructor(keys: KeyService, options: ServedOptions) {
    this.#keys = keys;
    this.#options = options;
  }

  /** Returns whether this registration of Consul was copied before. Call it after a read that has caught up. */
  async has(copy: InstanceCopy, id: string): Promise<boolean> {
    const query = { key: keyOf(copy, id), isPrefix: false };
    const { entries } = await this.#keys.read(query, { ...this.#options, consistency: 'stale', reserve: undefined });
    return entries.some(({ value }) => Buffer.from(value).toString() === String(copy.create_index));
  }

  /** The record takes effect with `save`. */
  add(copy: InstanceCopy, id: string): void {
    this.#unsaved.push({ verb: 'set', key: keyOf(copy, id), value: Buffer.from(`${copy.create_index}`), flags: '0' });
  }

  async delete(copy: InstanceCopy, id: string): Promise<void> {
    await this.#keys.transact([{ verb: 'delete', key: keyOf(copy, id) }], this.#options);
  }

  /** A full key store must not fail the import of services. The next import adds the missing records. */
  async save(): Promise<void> {
    if (this.#unsaved.length === 0) return;
    await this.#keys.transact(this.#unsaved.splice(0), this.#options).catch((error: unknown) => {
      if (!(error instanceof RegistryError) || error.code !== 'rate_limit_exceeded') throw error;
    });
  }
}

/** The hash limits the length, and shows no names to the readers of keys. */
function keyOf({ node }: InstanceCopy, id: string): string {
  return `${importRecordPrefix}.instances/${createHash('sha256').update(`${node.address} ${id}`).digest('base64url')}`;
}
