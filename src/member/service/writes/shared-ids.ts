import { isTakenIdError, takesIdBack } from '../../../shared/model/taken-ids.ts';
import type { RegisterCommand } from '../../../shared/replicated/machine.ts';
import type { MemberContext } from '../../context/member-context.ts';
import type { WriteOptions } from '../../context/members-service.ts';
import { refuseTakenId } from '../../log/id-guard.ts';
import type { Readiness } from '../readiness.ts';
import type { InstanceCommands } from './instance-commands.ts';
import type { ResultOf } from './writes.ts';

type Result = ResultOf<'registered' | 'refused'>;

/**
 * Sends a registration whose id another environment may have. The leader's `IdGuard` protects such an id. A registration
 * without a conflict takes one write, and no read.
 */
export class SharedIds {
  readonly #context: MemberContext;
  readonly #readiness: Readiness;
  readonly #commands: InstanceCommands;

  constructor(context: MemberContext, readiness: Readiness, commands: InstanceCommands) {
    this.#context = context;
    this.#readiness = readiness;
    this.#commands = commands;
  }

  async register(command: RegisterCommand, options: WriteOptions): Promise<Result> {
    const leaseId = this.#leaseFor(command);
    let result: Result;
    try {
      result = await this.#submit({ ...command, leaseId }, options);
    } catch (error) {
      if (!isTakenIdError(error)) throw error;
      // The leader may have been replaced, or may not have applied a deregistration that another member has acknowledged.
      await this.#readiness.catchUp(options);
      refuseTakenId(command, this.#context.state);
      return this.#submit(command, options);
    }
    if (result.type !== 'refused' || result.code !== 'lease_mismatch') return result;
    // This member has now applied all that came before the refusal, and may see another holder of the id.
    const newer = this.#leaseFor(command);
    if (newer === leaseId || newer === command.leaseId) return result;
    return this.#submit({ ...command, leaseId: newer }, options, { replacesLease: newer });
  }

  /**
   * Returns the lease with which a registration is sent. Production takes its id back by naming the lease of the other
   * environment's instance, so the state machine still refuses it if a newer process of production has the id.
   */
  #leaseFor({ registration, leaseId }: RegisterCommand): number | undefined {
    if (leaseId === undefined) return undefined;
    const listed = this.#context.state.catalog.find(registration.name, registration.id);
    return listed && takesIdBack(registration, listed.registration) ? Math.max(leaseId, listed.leaseId) : leaseId;
  }

  /** @param attempt gives the write a request id of its own, because the registry remembers the refusal of the first one */
  #submit(command: RegisterCommand, options: WriteOptions, attempt?: object): Promise<Result> {
    const { registration } = command;
    // The idempotency key covers only the registration, because a retry can differ in `validateDependencies` and `leaseId`.
    return this.#commands.submit(command, ['registered'], options, {
      type: 'register',
      // The origin is omitted too, because it depends on the member that received the request.
      registration: registration.origin ? { ...registration, origin: undefined } : registration,
      ...attempt,
    });
  }
}
