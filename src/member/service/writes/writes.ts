import { outsideNode } from '../../../shared/model/access/node-errors.ts';
import { environmentRefusalError } from '../../../shared/model/environment-errors.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import type { NodeLimited } from '../../../shared/replicated/access/node-limits.ts';
import type { CommandResult, InstanceCommand } from '../../../shared/replicated/machine.ts';
import { type ClientCommand, maxActorCharacters } from '../../../state/registry/commands.ts';
import { carriesAgentNode, limitInLog } from '../../../state/registry/node-boundary.ts';
import type { MemberContext } from '../../context/member-context.ts';
import type { WriteOptions } from '../../context/members-service.ts';
import { allowsCommand } from '../../context/running-level.ts';
import type { PauseDetector } from '../../leases/pause-detector.ts';
import { ruleOf } from '../../log/command-rules.ts';
import type { Quotas } from '../../log/quotas.ts';
import type { ReplicatedLog } from '../../log/replicated-log.ts';
import type { FoundingState } from '../../log/stored-state.ts';
import type { LevelKeeper } from '../../membership/level-keeper.ts';
import { Readiness } from '../readiness.ts';
import { instanceRequestId, requestIdOnNode } from './request-ids.ts';
import { ReturningMember } from './returning-member.ts';

export interface WriteParts {
  readonly log: ReplicatedLog;
  readonly founding: FoundingState;
  readonly pauses: Pick<PauseDetector, 'rejectOldWrite'>;
  readonly levels: Pick<LevelKeeper, 'check'>;
  readonly quotas: Pick<Quotas, 'limit' | 'leaseBytes'>;
}

/** `Writes` turns a refusal because of the caller's node or of an environment into an error, so its users never get those. */
export type ResultOf<Type extends CommandResult['type']> = Exclude<
  Extract<CommandResult, { readonly type: Type }>,
  { readonly code: 'other_node' | 'environment_refused' }
>;

/** Every write that a caller asks of this member takes this path into the log. */
export class Writes {
  readonly readiness: Readiness;
  readonly #context: MemberContext;
  readonly #parts: WriteParts;
  readonly #returning: ReturningMember;

  constructor(context: MemberContext, parts: WriteParts) {
    this.#context = context;
    this.#parts = parts;
    this.readiness = new Readiness(context, parts.founding, parts.log);
    this.#returning = new ReturningMember(context, parts.log, this.readiness);
  }

  /**
   * Sends a command that changes one instance, with the name and the environments of its caller.
   * @param types the types of result that the command has unless it is refused
   * @param write what the client asked for; a second request with the same `write` and idempotency key changes nothing
   */
  sendForInstance<Type extends CommandResult['type']>(
    command: InstanceCommand,
    types: readonly Type[],
    options: WriteOptions,
    write: unknown = command,
  ): Promise<ResultOf<Type | 'refused'>> {
    const actor = this.actorOf(options);
    const signed = options.environments ? { ...command, actor, within: options.environments } : { ...command, actor };
    return this.send(signed, [...types, 'refused'], options, instanceRequestId(write, options));
  }

  /** Returns the name under which the history records the caller. */
  actorOf({ isMember, actor, client }: WriteOptions): string | undefined {
    return (isMember ? `member ${this.#context.settings.nodeId}` : (actor ?? client))?.slice(0, maxActorCharacters);
  }

  /**
   * Resolves when this member has applied the command.
   * @param types the types of result that the command can have
   * @param requestId an id from `request-ids.ts`, if the caller has sent an idempotency key
   */
  async send<Type extends CommandResult['type']>(
    command: ClientCommand,
    types: readonly Type[],
    options: ServedOptions,
    requestId?: string,
  ): Promise<ResultOf<Type>> {
    this.#rejectIfOld(command, options);
    const limited = options.onNode?.isOfToken ? this.#limited(command, options) : command;
    if (!this.readiness.isServing || this.#returning.holdsBack(options) || !allowsCommand(this.#context, limited)) {
      await this.prepare(limited, options);
      this.#rejectIfOld(command, options);
    }
    return await this.sendAgain(command, types, options, requestId);
  }

  /** Sends a command that takes several entries once more. It has begun to take effect, so it is not checked again. */
  async sendAgain<Type extends CommandResult['type']>(
    command: ClientCommand,
    types: readonly Type[],
    options: ServedOptions,
    requestId?: string,
  ): Promise<ResultOf<Type>> {
    const result = await this.#parts.log.write(
      this.#limited(command, options),
      this.readiness.timeoutMs(options),
      requestIdOnNode(requestId, options),
    );
    if (result.type === 'refused' && result.code === 'other_node') throw outsideNode(options.onNode, result.details);
    if (result.type === 'refused' && result.code === 'environment_refused') {
      const wanted = command.type === 'register' ? command.registration.metadata.environment : undefined;
      throw environmentRefusalError(result.details, wanted);
    }
    if (types.includes(result.type as Type)) return result as ResultOf<Type>;
    throw new Error(`The command '${command.type}' got the unexpected result '${result.type}'.`);
  }

  /**
   * Waits until this member takes writes, and rejects a command that needs a higher feature level than the cluster has. This
   * member checks the level itself, because a leader of the previous release could not say which members to upgrade. `send`
   * does this too, so call it only if further work depends on the level.
   */
  async prepare(command: ClientCommand, options: ServedOptions): Promise<void> {
    if (!this.readiness.isServing) await this.readiness.untilServing(options);
    if (this.#returning.holdsBack(options)) await this.#returning.admit(options);
    if (allowsCommand(this.#context, command)) return;
    await this.readiness.catchUp(options);
    this.#parts.levels.check(command);
  }

  /** Adds the limit of the caller's node. */
  #limited(command: ClientCommand, { onNode }: ServedOptions): ClientCommand & NodeLimited {
    if (!onNode || !(onNode.isOfToken || carriesAgentNode(command, onNode))) return command;
    return { ...command, onNode: limitInLog(command, onNode) };
  }

  #rejectIfOld(command: ClientCommand, options: ServedOptions): void {
    if (ruleOf(command).isRejectedIfOld) this.#parts.pauses.rejectOldWrite(options.arrivedMs);
  }
}
