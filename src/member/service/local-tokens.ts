import type { TokenChangeRecord, TokenRecord, TokenService } from '../../shared/model/access/token-service.ts';
import {
  rightsOf,
  type StoredToken,
  type TokenRequest,
  type TokenUpdate,
} from '../../shared/replicated/access/tokens.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { TokenCommand } from '../../shared/replicated/machine.ts';
import { findIneffective, rightsAfter } from '../../shared/replicated/validation/token-request.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { maxHashesPerCommand } from '../../state/registry/token-codecs.ts';
import { maxTokens } from '../../state/registry/token-table.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { ResultOf, Writes } from './writes/writes.ts';

/** The stored time of a token's last use is updated only when it is at least this old. */
const useEveryMs = 60_000;

/** Uses of tokens are collected for this long, and then written in one log entry. */
const gatherUsesMs = 1_000;

/** An update that loses the race against another update is computed again, at most this often. */
const updateAttempts = 10;

/** Creates, updates, deletes and looks up the cluster's access tokens at this member. */
export class LocalTokens implements TokenService {
  readonly #context: MemberContext;
  readonly #writes: Writes;
  /** Hashes of the tokens whose use is not in the log yet. */
  readonly #used = new Set<string>();
  #isNoting = false;

  constructor(context: MemberContext, writes: Writes) {
    this.#context = context;
    this.#writes = writes;
  }

  find(hash: string): StoredToken | undefined {
    return this.#context.state.tokens.find(hash);
  }

  get isUpToDate(): boolean {
    return this.#writes.readiness.isUpToDate;
  }

  catchUp(): Promise<void> {
    return this.#writes.readiness.catchUp({});
  }

  noteUse({ hash, usedAtMs }: StoredToken): void {
    // The difference can be negative, because the two times may come from the clocks of different leaders.
    if (usedAtMs !== null && Math.abs(this.#context.state.position.wallMs - usedAtMs) < useEveryMs) return;
    if (this.#used.size < maxHashesPerCommand) this.#used.add(hash);
    if (this.#isNoting) return;
    this.#isNoting = true;
    this.#context.facilities.clock.after(gatherUsesMs, async () => {
      // A failure is ignored, because the next use of the token is noted again.
      await this.#writes.send({ type: 'note-token-use', hashes: [...this.#used] }, ['done'], {}).catch(() => {});
      this.#used.clear();
      this.#isNoting = false;
    });
  }

  async create(request: TokenRequest, hash: string, actor: string): Promise<TokenRecord> {
    const { name, valid_seconds } = request;
    const rights = rightsOf(request);
    const refusal = findIneffective(rights, rights);
    if (refusal) throw refusal;
    const validMs = valid_seconds === undefined ? null : valid_seconds * 1_000;
    const token = requireToken(
      await this.#submit({ type: 'create-token', name, hash, ...rights, validMs, actor }),
      name,
    );
    this.#context.facilities.logger.info({ name, ...rights, actor }, 'created a token');
    return toTokenRecord(token);
  }

  async update(name: string, update: TokenUpdate, actor: string): Promise<TokenRecord> {
    await this.catchUp();
    for (let attempt = 1; ; attempt++) {
      const listed = this.#context.state.tokens.named(name);
      if (!listed) throw missingToken(name);
      const { hash, updates = 0 } = listed;
      const rights = rightsAfter(listed, update);
      // An update ends the token's streams, which a tool that repeats its settings must not cause.
      if (JSON.stringify(rights) === JSON.stringify(rightsOf(listed))) return toTokenRecord(listed);
      const result = await this.#submit({ type: 'update-token', name, hash, updates, ...rights, actor });
      if (result.outcome === 'changed' && attempt < updateAttempts) continue;
      const token = requireToken(result, name);
      this.#context.facilities.logger.info({ name, ...rights, actor }, 'updated a token');
      return toTokenRecord(token);
    }
  }

  async delete(name: string, actor: string): Promise<void> {
    requireToken(await this.#submit({ type: 'delete-token', name, actor }), name);
    this.#context.facilities.logger.info({ name, actor }, 'deleted a token');
  }

  async list(): Promise<readonly TokenRecord[]> {
    await this.catchUp();
    const records = this.#context.state.tokens.all().map(toTokenRecord);
    return records.sort((one, other) => (one.name < other.name ? -1 : 1));
  }

  async changes(): Promise<readonly TokenChangeRecord[]> {
    await this.catchUp();
    const { changes } = this.#context.state.tokens;
    return changes.map(({ atMs, ...change }) => ({ ...change, at: formatTimestamp(atMs) })).reverse();
  }

  async #submit(command: TokenCommand): Promise<ResultOf<'token'>> {
    // A member that is cut off fails here with a certain error. After a write, the outcome would be unknown.
    await this.catchUp();
    return this.#writes.send(command, ['token'], {});
  }
}

function missingToken(name: string): RegistryError {
  return new RegistryError('not_found', `There is no token "${name}".`, { field: 'name' });
}

/** @throws RegistryError that explains why the command was not carried out */
export function requireToken(result: ResultOf<'token'>, name: string): StoredToken {
  switch (result.outcome) {
    case 'done':
      return result.token;
    case 'missing':
      throw missingToken(name);
    case 'exists':
      throw new RegistryError(
        'validation_error',
        `A token "${name}" exists. To replace it, create one with another name, give that to the clients, and then delete the old one.`,
        { field: 'name' },
      );
    case 'changed':
      throw new RegistryError('service_unavailable', `Others are changing the token "${name}" too. Try again.`);
    case 'full':
      throw new RegistryError('validation_error', `The cluster has ${maxTokens} tokens. Delete some of them first.`);
  }
}

export function toTokenRecord(token: StoredToken): TokenRecord {
  const { name, createdAtMs, createdBy, expiresAtMs, usedAtMs } = token;
  return {
    name,
    ...rightsOf(token),
    created_at: formatTimestamp(createdAtMs),
    created_by: createdBy,
    expires_at: expiresAtMs === null ? null : formatTimestamp(expiresAtMs),
    last_used_at: usedAtMs === null ? null : formatTimestamp(usedAtMs),
  };
}
