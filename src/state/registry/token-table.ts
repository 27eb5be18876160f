import { readGrantOf } from '../../shared/replicated/access/read-limits.ts';
import { type Rights, rightsOf, type StoredToken } from '../../shared/replicated/access/tokens.ts';
import { isEnvironment, isFurther } from '../../shared/replicated/environment-names.ts';
import type { CommandResult, TokenCommand } from '../../shared/replicated/machine.ts';

/** The limit on the number of tokens. If each token has 32 long patterns of services, those take 30 MB together. */
export const maxTokens = 10_000;

const keptChanges = 1_000;

export interface TokenChange extends Rights {
  readonly type: 'created' | 'updated' | 'deleted';
  readonly name: string;
  readonly atMs: number;
  readonly actor: string;
}

/**
 * The tokens in the replicated state, and their latest changes. The stored objects are immutable, so a snapshot can
 * refer to them without copying them.
 */
export class TokenTable {
  /** The tokens by name, in the order of their creation. */
  readonly #byName = new Map<string, StoredToken>();
  readonly #byHash = new Map<string, StoredToken>();
  /** The names of the tokens of each node, by the node's name in lower case. */
  readonly #byNode = new Map<string, Set<string>>();
  #changes: readonly TokenChange[] = [];

  restore(tokens: readonly StoredToken[], changes: readonly TokenChange[]): void {
    for (const token of tokens) this.#set(token);
    this.#changes = changes;
  }

  find(hash: string): StoredToken | undefined {
    return this.#byHash.get(hash);
  }

  named(name: string): StoredToken | undefined {
    return this.#byName.get(name);
  }

  all(): readonly StoredToken[] {
    return [...this.#byName.values()];
  }

  /** The result is sorted by name, so that its order is the same after a restore. */
  ofNode(node: string): readonly StoredToken[] {
    return [...(this.#byNode.get(node.toLowerCase()) ?? [])].sort().flatMap((name) => this.#byName.get(name) ?? []);
  }

  noteRemovedNode(token: StoredToken): void {
    this.#set({ ...token, wasNodeRemoved: true });
  }

  /** The latest creations, updates and deletions of tokens, with the oldest first. */
  get changes(): readonly TokenChange[] {
    return this.#changes;
  }

  /** @param revision the current revision of the registry, which a deletion and an enrolment do not need */
  execute(command: TokenCommand, wallMs: number, revision = 0): CommandResult {
    if (command.type === 'note-token-use') {
      for (const token of command.hashes.flatMap((hash) => this.find(hash) ?? [])) {
        this.#set({ ...token, usedAtMs: wallMs });
      }
      return { type: 'done' };
    }
    const { name, actor = '' } = command;
    const listed = this.#byName.get(name);
    if (command.type === 'delete-token') {
      if (!listed) return { type: 'token', outcome: 'missing' };
      this.#dropFromNode(listed);
      this.#byName.delete(name);
      this.#byHash.delete(listed.hash);
      return this.#changed('deleted', listed, wallMs, actor);
    }
    if (command.type === 'update-token') {
      if (!listed) return { type: 'token', outcome: 'missing' };
      const { hash, createdAtMs, createdBy, expiresAtMs, usedAtMs, updates = 0 } = listed;
      if (hash !== command.hash || updates !== command.updates) return { type: 'token', outcome: 'changed' };
      const kept = { createdAtMs, createdBy, expiresAtMs, usedAtMs };
      const visibilityRevision = visibleTo(listed) === visibleTo(command) ? listed.visibilityRevision : revision;
      const counters = { updates: updates + 1, ...(visibilityRevision !== undefined && { visibilityRevision }) };
      const token = { name, hash, ...rightsOf(command), ...kept, ...counters };
      this.#dropFromNode(listed);
      this.#set(token);
      if (listed.wasNodeRemoved && listed.node === token.node) this.noteRemovedNode(token);
      return this.#changed('updated', token, wallMs, actor);
    }
    const { hash, validMs } = command;
    if (listed || this.#byHash.has(hash)) return { type: 'token', outcome: 'exists' };
    if (this.#byName.size >= maxTokens) return { type: 'token', outcome: 'full' };
    const expiresAtMs = validMs === null ? null : wallMs + validMs;
    const rights = rightsOf(command);
    // A client that holds the state of an earlier revision has read it with another token.
    const limited = rights.read_services && revision > 0 && { visibilityRevision: revision - 1 };
    const token = {
      name,
      hash,
      ...rights,
      createdAtMs: wallMs,
      createdBy: actor,
      expiresAtMs,
      usedAtMs: null,
      ...limited,
    };
    this.#set(token);
    return this.#changed('created', token, wallMs, actor);
  }

  #set(token: StoredToken): void {
    this.#byName.set(token.name, token);
    this.#byHash.set(token.hash, token);
    const node = token.node?.toLowerCase();
    if (node) this.#byNode.set(node, (this.#byNode.get(node) ?? new Set<string>()).add(token.name));
  }

  #dropFromNode({ name, node = '' }: StoredToken): void {
    const names = this.#byNode.get(node.toLowerCase());
    if (names?.delete(name) && names.size === 0) this.#byNode.delete(node.toLowerCase());
  }

  #changed(type: TokenChange['type'], token: StoredToken, atMs: number, actor: string): CommandResult {
    const change = { type, name: token.name, ...rightsOf(token), atMs, actor };
    this.#changes = [...this.#changes.slice(1 - keptChanges), change];
    return { type: 'token', outcome: 'done', token };
  }
}

/** Returns a text that is equal for rights that see the same instances. */
function visibleTo(rights: Rights): string {
  const further = rights.environments?.filter((each) => isFurther(each) || !isEnvironment(each)) ?? [];
  return JSON.stringify(rights.read_services ? [readGrantOf(rights), rights.node] : further);
}

export type ReadonlyTokenTable = Pick<TokenTable, 'find' | 'named' | 'all' | 'changes'>;
