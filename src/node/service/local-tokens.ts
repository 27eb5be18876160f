import { RegistryError } from '../../model/errors.ts';
import type { CommandResult, TokenCommand } from '../../model/machine.ts';
import {
  rightsOf,
  type StoredToken,
  type TokenChangeRecord,
  type TokenRecord,
  type TokenRequest,
  type TokenService,
} from '../../model/tokens.ts';
import { formatTimestamp } from '../../registry/catalog/views.ts';
import { maxHashesPerCommand } from '../../registry/commands.ts';
import { maxTokens } from '../../registry/token-table.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { ReplicatedLog } from '../log/replicated-log.ts';
import type { LevelKeeper } from '../membership/level-keeper.ts';
import type { Readiness } from './readiness.ts';

/** The stored time of a token's last use is updated only when it is at least this old. */
const useEveryMs = 60_000;

/** Uses of tokens are collected for this long, and then written in one log entry. */
const gatherUsesMs = 1_000;

/** Creates, deletes and looks up the cluster's access tokens at this member. */
export class LocalTokens implements TokenService {
  readonly #context: MemberContext;
  readonly #readiness: Readiness;
  readonly #log: ReplicatedLog;
  readonly #levels: Pick<LevelKeeper, 'check'>;
  /** Hashes of the tokens whose use is not in the log yet. */
  readonly #used = new Set<string>();
  #isNoting = false;

  constructor(context: MemberContext, readiness: Readiness, log: ReplicatedLog, levels: Pick<LevelKeeper, 'check'>) {
    this.#context = context;
    this.#readiness = readiness;
    this.#log = log;
    this.#levels = levels;
  }

  find(hash: string): StoredToken | undefined {
    return this.#context.state.tokens.find(hash);
  }

  get isUpToDate(): boolean {
    return this.#readiness.isUpToDate;
  }

  catchUp(): Promise<void> {
    return this.#readiness.catchUp({});
  }

  noteUse({ hash, usedAtMs }: StoredToken): void {
    // The difference can be negative, because the two times may come from the clocks of different leaders.
    if (usedAtMs !== null && Math.abs(this.#context.state.position.wallMs - usedAtMs) < useEveryMs) return;
    if (this.#used.size < maxHashesPerCommand) this.#used.add(hash);
    if (this.#isNoting) return;
    this.#isNoting = true;
    this.#context.environment.clock.after(gatherUsesMs, async () => {
      // A failure is ignored, because the next use of the token is noted again.
      await this.#submit({ type: 'note-token-use', hashes: [...this.#used] }).catch(() => {});
      this.#used.clear();
      this.#isNoting = false;
    });
  }

  async create(request: TokenRequest, hash: string, actor: string): Promise<TokenRecord> {
    const { name, valid_seconds } = request;
    const rights = rightsOf(request);
    const validMs = valid_seconds === undefined ? null : valid_seconds * 1_000;
    const token = tokenIn(await this.#submit({ type: 'create-token', name, hash, ...rights, validMs, actor }), name);
    this.#context.environment.logger.info({ name, ...rights, actor }, 'created a token');
    return toRecord(token);
  }

  async delete(name: string, actor: string): Promise<void> {
    tokenIn(await this.#submit({ type: 'delete-token', name, actor }), name);
    this.#context.environment.logger.info({ name, actor }, 'deleted a token');
  }

  async list(): Promise<readonly TokenRecord[]> {
    await this.catchUp();
    const records = this.#context.state.tokens.all().map(toRecord);
    return records.sort((one, other) => (one.name < other.name ? -1 : 1));
  }

  async changes(): Promise<readonly TokenChangeRecord[]> {
    await this.catchUp();
    const { changes } = this.#context.state.tokens;
    return changes.map(({ atMs, ...change }) => ({ ...change, at: formatTimestamp(atMs) })).reverse();
  }

  async #submit(command: TokenCommand): Promise<CommandResult> {
    // This member checks the feature level itself, because a leader of an older release could not say which members to
    // upgrade.
    await this.catchUp();
    this.#levels.check(command);
    return this.#log.write(command, this.#readiness.timeoutMs({}));
  }
}

/** @throws RegistryError that explains why the command was not carried out */
function tokenIn(result: CommandResult, name: string): StoredToken {
  if (result.type !== 'token') throw new Error(`A token command got the unexpected result '${result.type}'.`);
  switch (result.outcome) {
    case 'done':
      return result.token;
    case 'missing':
      throw new RegistryError('not_found', `There is no token "${name}".`, { field: 'name' });
    case 'exists':
      throw new RegistryError(
        'validation_error',
        `A token "${name}" exists. To replace it, create one with another name, give that to the clients, and then delete the old one.`,
        { field: 'name' },
      );
    case 'full':
      throw new RegistryError('validation_error', `The cluster has ${maxTokens} tokens. Delete some of them first.`);
  }
}

function toRecord(token: StoredToken): TokenRecord {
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
