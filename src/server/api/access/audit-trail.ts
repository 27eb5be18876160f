import type { Eventually } from '../../../shared/base/eventually.ts';
import { LogLimit } from '../../../shared/base/runtime/log-limit.ts';
import { type AuditNote, folderDeletion } from '../../../shared/replicated/access/audit.ts';
import type { RegistryError } from '../../../shared/replicated/errors.ts';
import type { ApiOptions } from '../api-options.ts';
import type { CallAuthorization } from '../call-authorization.ts';
import { asRegistryError } from '../error-table.ts';
import { tokenOf } from './credentials.ts';

/** Anybody can cause refusals, so only this many of them are logged. The audit still counts the others. */
const refusalsPerMinute = 100;

/** How the audit describes an operation. */
export interface AuditRule<In = never, Out = unknown> {
  /** The name of the operation in the audit, such as `create-token`. */
  readonly name: string;
  /** Whether the operation only reads, so that the audit may combine equal entries. */
  readonly isRead: boolean;
  /**
   * Returns the name of the token or member that the operation is about, or `undefined` if it has no such target.
   * @param input is not validated
   * @param result is `undefined` if the operation has failed
   */
  target(input: In, result: Out | undefined): string | undefined;
}

/** What a call knows about an audited operation that has ended. */
interface AuditFacts extends Pick<AuditNote, 'identity' | 'address' | 'target'> {
  readonly requestId: string;
  /** It is absent if the operation has succeeded. */
  readonly error?: RegistryError['code'] | undefined;
}

type TrailOptions = Pick<ApiOptions, 'audit' | 'logger' | 'passTokenOn'>;

/** Writes the admin operations of one port to the log and to the audit of the cluster. */
export class AuditTrail {
  readonly #options: TrailOptions;
  readonly #refusals = new LogLimit(refusalsPerMinute);

  constructor(options: TrailOptions) {
    this.#options = options;
  }

  /** The promise never rejects. */
  async add(
    { name, isRead }: Pick<AuditRule, 'name' | 'isRead'>,
    { identity, address, target, error, requestId }: AuditFacts,
  ): Promise<void> {
    const { audit, logger, passTokenOn } = this.#options;
    // A gateway runs no admin operation, and does not know who calls.
    if (passTokenOn) return;
    const note: AuditNote = {
      operation: name,
      target: error === undefined || name === folderDeletion || cannotBeSecret(target) ? target : undefined,
      identity,
      address,
      result: auditResultOf(error),
      error,
    };
    if (note.result !== 'refused' || this.#refusals.take()) logger.info({ ...note, requestId }, 'audit');
    await audit?.record(note, isRead);
  }
}

export function auditResultOf(error: RegistryError['code'] | undefined): AuditNote['result'] {
  if (error === undefined) return 'done';
  return error === 'unauthorized' || error === 'forbidden' ? 'refused' : 'failed';
}

type AuditedCall = Pick<CallAuthorization, 'arrival' | 'identity' | 'source'>;

/** Returns who calls. A closed connection has no address, so call this function before the work begins. */
export function callerOf({ arrival, identity, source }: AuditedCall): AuditFacts {
  const isUnknown = identity.kind === 'anonymous' && tokenOf(arrival) !== null;
  return {
    identity: isUnknown ? 'unknown token' : identity.name,
    address: source.address || arrival.client,
    requestId: arrival.requestId,
  };
}

/** The entry of one admin request. Each request gets exactly one entry, whether or not its operation runs. */
export class PendingEntry {
  readonly #trail: AuditTrail;
  readonly #rule: AuditRule;
  readonly #call: AuditedCall;
  #isDecided = false;
  #name: string | undefined;
  #refusal: RegistryError['code'] | undefined;

  constructor(trail: AuditTrail, rule: AuditRule, call: AuditedCall) {
    this.#trail = trail;
    this.#rule = rule;
    this.#call = call;
  }

  /**
   * Runs the operation and records its result, even if the client disconnects meanwhile. The promise waits for the
   * entry, so that whoever has the response also finds the operation in the audit.
   */
  async run<In, Out>(input: In, work: () => Eventually<Out>): Promise<Out> {
    this.#isDecided = true;
    const { target } = this.#rule as AuditRule<In, Out>;
    const caller = callerOf(this.#call);
    let result: Out;
    try {
      result = await work();
    } catch (thrown) {
      await this.#trail.add(this.#rule, {
        ...caller,
        target: target(input, undefined),
        error: asRegistryError(thrown).code,
      });
      throw thrown;
    }
    await this.#trail.add(this.#rule, { ...caller, target: target(input, result) });
    return result;
  }

  /** Remembers the first name in the request, as the target of a refusal. */
  noteName(name: string | undefined): void {
    this.#name ??= name;
  }

  /** Decides the result, while the entry waits for a body that can name its target. */
  noteRefusal(error: RegistryError['code']): void {
    this.#refusal ??= error;
  }

  /** Records that the request has ended with an error. It does nothing if the operation has begun, or after the first call. */
  endEarly(code: RegistryError['code']): void {
    if (this.#isDecided) return;
    this.#isDecided = true;
    const error = this.#refusal ?? code;
    // Refusals with different targets share no entry, so a caller without a valid token must not choose one.
    const hasToken = error === 'forbidden' && this.#call.identity.kind !== 'anonymous';
    void this.#trail.add(this.#rule, { ...callerOf(this.#call), target: hasToken ? this.#name : undefined, error });
  }
}

/**
 * The target of a failed operation can be any text, such as a secret that was pasted in place of a name. The secrets
 * that Manifest generates have at least 32 characters.
 */
function cannotBeSecret(target: string | undefined): boolean {
  return target !== undefined && /^[a-z0-9.-]{1,31}$/i.test(target);
}
