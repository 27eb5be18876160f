import { tooFewInstances } from '../../../shared/model/drains/refusal.ts';
import { outsideEnvironments } from '../../../shared/model/environment-errors.ts';
import type { MaintenanceResult } from '../../../shared/model/results.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { ownedBySource } from '../../../shared/model/sources/source-errors.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { CommandResult, InstanceCommand, SetMaintenanceCommand } from '../../../shared/replicated/machine.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import { maxActorCharacters } from '../../../state/registry/commands.ts';
import { asLogged } from '../../../state/registry/drains/drain-codecs.ts';
import type { MemberContext } from '../../context/member-context.ts';
import type { WriteOptions } from '../../context/members-service.ts';
import type { GuardedDrains } from '../guarded-drains.ts';
import { instanceRequestId } from './request-ids.ts';
import type { ResultOf, Writes } from './writes.ts';

/** Sends the commands that change one instance, for the native API and for Consul's API. */
export class InstanceCommands {
  readonly #context: MemberContext;
  readonly #writes: Writes;
  readonly #drains: GuardedDrains;

  constructor(context: MemberContext, writes: Writes, drains: GuardedDrains) {
    this.#context = context;
    this.#writes = writes;
    this.#drains = drains;
  }

  /**
   * Every command that changes an instance passes here, and gets the name and the environments of its caller.
   * @param types the types of result that the command has unless it is refused
   * @param write what the client asked for; a second request with the same `write` and idempotency key changes nothing
   */
  submit<Type extends CommandResult['type']>(
    command: InstanceCommand,
    types: readonly Type[],
    options: WriteOptions,
    write: unknown = command,
  ): Promise<ResultOf<Type | 'refused'>> {
    const actor = this.actorOf(options);
    const signed = options.environments ? { ...command, actor, within: options.environments } : { ...command, actor };
    return this.#writes.send(signed, [...types, 'refused'], options, instanceRequestId(write, options));
  }

  actorOf({ isMember, actor, client }: WriteOptions): string | undefined {
    return (isMember ? `member ${this.#context.settings.nodeId}` : (actor ?? client))?.slice(0, maxActorCharacters);
  }

  async setMaintenance(command: SetMaintenanceCommand, options: WriteOptions): Promise<MaintenanceResult> {
    // The request id covers neither the note nor the guard. All members must derive the same id (`request-ids.ts`).
    const { note: _note, min_up: _minUp, force: _force, ...write } = asLogged(command);
    const attempt = this.#drains.attemptOf(command, options);
    const result = await this.#drains.decided(attempt, options, () =>
      this.submit(attempt, ['maintenance'], options, write),
    );
    if (result.type === 'refused') throw explainRefusal(result, command, options);
    const { draining, weight, revision } = result;
    return { name: command.name, id: command.id, draining, weight, revision };
  }
}

/** Explains why the state machine did not carry out a command. */
export function explainRefusal(
  result: ResultOf<'refused'>,
  { name, id }: InstanceKey,
  { environments = [] }: ServedOptions,
): RegistryError {
  switch (result.code) {
    case 'forbidden':
      return outsideEnvironments({ name, id }, result.details, environments);
    case 'too_few_instances':
      return tooFewInstances(result.details);
    case 'owned_by_source':
      return ownedBySource({ name, id }, result.details.source, result.details.datacenter);
    case 'service_not_found':
      return new RegistryError(result.code, `No instance '${id}' of service '${name}' is registered.`);
    case 'lease_mismatch':
      return new RegistryError(
        result.code,
        `Instance '${id}' of service '${name}' was registered again and has another lease now. Leave it to the process that registered it last.`,
        { field: 'lease_id', details: result.details },
      );
    case 'dependency_not_found': {
      const missing = result.details.missing_dependencies.join(', ') + (result.more ? ` and ${result.more} more` : '');
      return new RegistryError(
        result.code,
        `These dependencies are not registered: ${missing}. Start them first, or register without declaring them.`,
        { field: 'metadata.dependencies', details: result.details },
      );
    }
  }
}
