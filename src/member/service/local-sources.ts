import type { ItemRefusal } from '../../shared/model/responses/sources.ts';
import type { ReadResponse, ServedOptions } from '../../shared/model/service.ts';
import { putOfInstance } from '../../shared/model/sources/instance-puts.ts';
import { ownDatacenter, refusedItemError, sourceError } from '../../shared/model/sources/source-errors.ts';
import type {
  OpenSourceResult,
  SourceChangeResult,
  SourceService,
  ValidChange,
} from '../../shared/model/sources/source-service.ts';
import {
  maxSourceTextCharacters,
  parseOpenSource,
  parseSourceChange,
  parseSourceKey,
  withoutRefused,
} from '../../shared/model/validation/source-requests.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { CommandResult } from '../../shared/replicated/machine.ts';
import { isRenewal, type SourceCommand } from '../../shared/replicated/sources/source-commands.ts';
import type { Omissions, SourceRecord } from '../../shared/replicated/sources/sources.ts';
import { maxActorCharacters } from '../../state/registry/commands.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { Readiness } from './readiness.ts';
import { sourceRequestId } from './writes/request-ids.ts';
import { type ResultOf, type WriteParts, Writes } from './writes/writes.ts';

/** The sources as this member serves them. Writes go through the Raft log, and reads use the member's own state. */
export class LocalSources implements SourceService {
  readonly #context: MemberContext;
  readonly #parts: WriteParts;
  readonly #writes: Writes;
  readonly #readiness: Readiness;

  constructor(context: MemberContext, parts: WriteParts) {
    this.#context = context;
    this.#parts = parts;
    this.#writes = new Writes(context, parts);
    this.#readiness = this.#writes.readiness;
  }

  /** The sources in this member's own state, which may lag behind the leader's. */
  get records(): readonly SourceRecord[] {
    return this.#context.state.sources.records();
  }

  async open(input: unknown, options: ServedOptions = {}): Promise<OpenSourceResult> {
    const request = parseOpenSource(input);
    const { name, kind, origin = '', holder = callerOf(options, maxSourceTextCharacters) ?? 'unknown' } = request;
    const { holder_id: holderId, takeover_after, unknown_after, remove_after, distance } = request;
    if (request.remote && name === this.#context.settings.datacenter)
      throw ownDatacenter(name, this.#context.state.copies.of(name) !== undefined);
    const times = { takeover_after, unknown_after, remove_after };
    const { environments } = options;
    // The idempotency key is ignored, because a remembered result could name a lease that has ended since.
    const command = {
      type: 'open-source',
      name,
      kind,
      origin,
      holder,
      holderId,
      times,
      distance,
      environments,
    } as const;
    const { leaseId, source } = await this.#write(command, 'source-opened', options);
    return leaseId === undefined ? { source } : { lease_id: leaseId, source };
  }

  async change(input: unknown, options: ServedOptions = {}): Promise<SourceChangeResult> {
    const { change, refused } = parseSourceChange(input);
    const result = await this.applyChange(change, options);
    return { revision: result.revision, refused: [...refused, ...result.refused] };
  }

  async applyChange(change: ValidChange, options: ServedOptions = {}): Promise<SourceChangeResult> {
    const { name, lease_id: leaseId, remove: removals, in_sync: inSync = false, close = false } = change;
    const { environments } = options;
    // A cluster can get the name of one of its remote sources by a restart. The holder learns why when it opens again.
    if (name === this.#context.settings.datacenter && this.#context.state.copies.of(name))
      throw sourceError(name, { type: 'source-refused', cause: 'lease-ended' });
    const refused: ItemRefusal[] = [];
    // Below that level, a presumed instance is put as `up`, because a refusal would cost it its traffic.
    const { reportedPresumptions } = this.#context.state.position.has;
    const puts = withoutRefused(
      change.put,
      (each) => putOfInstance(name, reportedPresumptions ? each : { ...each, presumed: false }),
      refused,
    );
    const quota = this.#parts.quotas.limit;
    const command = {
      type: 'change-source',
      name,
      leaseId,
      puts,
      removals,
      doubts: change.doubt,
      position: change.position,
      omitted: inSync ? storedOmissions(change.omitted) : undefined,
      inSync,
      close,
      quota,
      environments,
    } as const;
    // A remembered result would renew nothing, so a mere renewal ignores the idempotency key.
    const requestId = isRenewal(command) ? undefined : sourceRequestId(change, options);
    const result = await this.#write(command, 'source-changed', options, requestId);
    for (const item of result.refused) {
      const moved =
        item.cause === 'other-environment'
          ? puts.find(({ registration }) => registration.name === item.name && registration.id === item.id)
          : undefined;
      const { code: error, message } = refusedItemError(item, environments, moved?.registration.metadata.environment);
      refused.push({ name: item.name, id: item.id, error, message });
    }
    return { revision: result.revision, refused };
  }

  async delete(input: unknown, options: ServedOptions = {}): Promise<{ readonly removed: number }> {
    const { name } = parseSourceKey(input);
    const write = { type: 'delete-source', name, environments: options.environments } as const;
    const command = { ...write, actor: callerOf(options, maxActorCharacters) };
    const { removed } = await this.#write(command, 'source-deleted', options, sourceRequestId(write, options));
    return { removed };
  }

  async list(options: ServedOptions = {}): Promise<ReadResponse<readonly SourceRecord[]>> {
    await this.#readiness.ready(options);
    return {
      value: this.records,
      revision: this.#context.state.position.revision,
      leader: this.#context.standing.leaderId,
      staleness_ms: this.#readiness.stalenessMs(options),
    };
  }

  /** @param type the type of the result that the command has unless it is refused */
  async #write<Type extends CommandResult['type']>(
    command: SourceCommand,
    type: Type,
    options: ServedOptions,
    requestId?: string,
  ): Promise<ResultOf<Type>> {
    const types: readonly CommandResult['type'][] = [type, 'done', 'source-refused'];
    let result = await this.#writes.send(command, types, options, requestId);
    // A large remote source changes in several entries, so that local heartbeats can come between them.
    while (result.type === 'done') {
      try {
        result = await this.#writes.sendAgain(command, types, options, requestId);
        if (result.type === 'source-refused') throw sourceError(command.name, result, options.environments);
      } catch (error) {
        throw error instanceof RegistryError ? partlyDone(command.name, error) : error;
      }
    }
    if (result.type === 'source-refused') throw sourceError(command.name, result, options.environments);
    if (result.type === type) return result as ResultOf<Type>;
    throw new Error(`The command '${command.type}' got the unexpected result '${result.type}'.`);
  }
}

/** A refusal would tell the caller that nothing has changed, but the earlier entries of the write have taken effect. */
function partlyDone(name: string, cause: RegistryError): RegistryError {
  const message = `The change of the source '${name}' was interrupted after some of its instances. Send it again. ${cause.message}`;
  return new RegistryError('outcome_unknown', message, { retryAfterSeconds: 1 });
}

/** The example can quote text from the origin, and terminals show it, so it loses its control characters. */
function storedOmissions(omitted: Omissions | undefined): Omissions | undefined {
  if (!omitted || omitted.count === 0) return undefined;
  return { count: omitted.count, example: omitted.example.replace(/[\p{Cc}\p{Cs}]/gu, ' ') };
}

function callerOf({ actor, client }: ServedOptions, maxCharacters: number): string | undefined {
  return (actor || client || undefined)?.slice(0, maxCharacters);
}
