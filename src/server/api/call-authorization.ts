import type { Socket } from 'node:net';
import { andThen, type Eventually } from '../../shared/base/eventually.ts';
import { environmentsOf } from '../../shared/model/access/write-rights.ts';
import type { ServedOptions, Source } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { callerOf, PendingEntry } from './access/audit-trail.ts';
import type { Caller } from './access/credentials.ts';
import { nameIn } from './access/grants.ts';
import type { Identity } from './access/identity.ts';
import { asRegistryError } from './error-table.ts';
import { noteRefusedHeartbeat } from './heartbeats.ts';
import type { Permissions } from './operation-context.ts';
import { type Operation, operations } from './operations.ts';
import type { Pipeline } from './pipeline.ts';

/** What a protocol knows of a request before it reads the body. */
export interface Arrival extends Caller {
  readonly socket: Socket;
  /** The client's address for per-client limits, as `clientOf` returns it. */
  readonly client: string;
  readonly requestId: string;
  /** When the request was read from its socket, by `performance.now()`. A stream of requests has no such time. */
  readonly arrivedMs: number | undefined;
  /** The estimated memory of the request's URL and headers. */
  readonly headBytes: number;
  /** The time at which the client stops waiting, by `Date.now()`. */
  readonly deadlineMs?: number | undefined;
}

/** The part of a `Call` that identifies the caller, checks its rights, and records rejections and the audit. */
export class CallAuthorization implements Permissions {
  readonly #pipeline: Pipeline;
  readonly #overLimit: () => RegistryError | undefined;
  #arrival: Arrival;
  #operation: Operation | null = null;
  /** Who calls. The identity is set before its rights are checked, so that a rejection can name it. */
  #identity: Identity;
  #entry: PendingEntry | undefined;
  #identifying: Promise<void> | null = null;
  #confirming: Promise<void> | null = null;
  /** Whether this member has caught up since the request arrived, so that a lacking right is certain. */
  #areRightsConfirmed = false;
  #unconfirmedRefusals = 0;
  #isRejected = false;
  #isIntroduction = false;

  /** @param overLimit returns the error for a call that exceeds the budget, and so must not wait */
  constructor(pipeline: Pipeline, arrival: Arrival, overLimit: () => RegistryError | undefined) {
    this.#pipeline = pipeline;
    this.#overLimit = overLimit;
    this.#arrival = arrival;
    this.#identity = pipeline.services.access.anonymous;
  }

  /** Only `presentToken` replaces the arrival. */
  get arrival(): Arrival {
    return this.#arrival;
  }

  /** The operation that `authorize` has accepted last, or is still checking. */
  get operation(): Operation | null {
    return this.#operation;
  }

  /** Only a call of an audited operation has an entry in the audit. */
  get entry(): PendingEntry | undefined {
    return this.#entry;
  }

  /**
   * This promise is pending while the caller's token is being verified. If the caller lacks the right, the rejected
   * promise stays here, so that the call cannot run.
   */
  get identifying(): Promise<void> | null {
    return this.#identifying;
  }

  /**
   * Whether the caller has no token, and asks who the member or the caller is. Clients and commands do this to learn
   * whether they may send their token to an address, so a refusal is the expected response.
   */
  get isIntroduction(): boolean {
    return this.#isIntroduction;
  }

  /** Uses a token from a message in place of the `Authorization` header, from the next operation on. */
  presentToken(token: string): void {
    const arrival = this.#arrival;
    this.#arrival = {
      ...arrival,
      header: (name) => (name === 'authorization' ? `Bearer ${token}` : arrival.header(name)),
      headerNames: () => arrival.headerNames(),
    };
  }

  /**
   * Makes `operation` the operation of this call, and checks the caller's right. If the token must be verified first, the
   * check continues in `identifying`.
   * @throws RegistryError if the caller lacks the right
   */
  authorize(operation: Operation, target: unknown): void {
    const { services } = this.#pipeline;
    this.#operation = operation;
    this.#entry = operation.audit && new PendingEntry(this.#pipeline.trail, operation.audit, this);
    this.#entry?.noteName(typeof target === 'string' ? target : nameIn(target));
    this.#isIntroduction =
      (operation === operations.status || operation === operations.directory || operation === operations.whoAmI) &&
      this.#arrival.header('authorization') === undefined;
    try {
      const identity = this.#identify(operation);
      if (identity instanceof Promise) this.#awaitIdentity(operation, identity, target);
      else this.#identified(operation, identity);
    } catch (error) {
      if (services.tokens && this.#isUnconfirmed(error)) {
        const current = services.tokens.catchUp().then(() => this.#identify(operation));
        this.#awaitIdentity(operation, current, target);
        return;
      }
      // The operation is cleared, so that `run` does not treat it as admitted.
      const rejection = this.#rejected(error as RegistryError, target);
      this.#operation = null;
      throw rejection;
    }
  }

  #identify({ right }: Operation): Eventually<Identity> {
    const { access, admitAnonymous } = this.#pipeline.services;
    const identity = access.identify(right, this.#arrival);
    if (!admitAnonymous || right === 'none') return identity;
    return andThen(identity, (found) =>
      found.kind === 'anonymous' ? andThen(admitAnonymous(this.#arrival), () => found) : found,
    );
  }

  /** @param identity is read after this member has caught up, if it belongs to a stored token */
  #awaitIdentity(operation: Operation, identity: Promise<Identity>, target: unknown): void {
    this.#identifying = identity
      .then((found) => {
        this.#areRightsConfirmed = true;
        this.#identified(operation, found);
      })
      .catch((error: RegistryError) => Promise.reject(this.#rejected(error, target)));
    // The client can disconnect before `begin` awaits the promise. That must not cause an unhandled rejection.
    this.#identifying.catch(() => {});
  }

  #identified({ right, lane, onlyRenews, forLimitedReaders }: Operation, identity: Identity): void {
    const { services, connections } = this.#pipeline;
    this.#identity = identity;
    services.access.authorize(right, identity, this.#arrival, onlyRenews !== undefined, forLimitedReaders);
    this.#identifying = null;
    // A gateway learns only from the member's response whether the client may write.
    if (lane === 'heartbeat' && !services.passTokenOn) connections.hasHeartbeats(this.#arrival.socket);
  }

  /** A member that lags behind can know a stored token with fewer rights than `token update` has given it since. */
  #isUnconfirmed(error: unknown): boolean {
    const isForbidden = error instanceof RegistryError && error.code === 'forbidden';
    return isForbidden && this.#identity.hash !== undefined && !this.#areRightsConfirmed;
  }

  confirmRights(): Promise<void> {
    const { tokens } = this.#pipeline.services;
    if (!tokens || this.#identity.hash === undefined) return Promise.resolve();
    const overLimit = this.#overLimit();
    this.#confirming ??= (overLimit ? Promise.reject(overLimit) : tokens.catchUp()).then(() => {
      this.requireValidToken();
      this.#areRightsConfirmed = true;
    });
    return this.#confirming;
  }

  /**
   * Holds the outcome of `work` back until the caller's rights are confirmed, if all or a part of it was forbidden. Work
   * that the rights allow never waits, so that heartbeats pass a member that lags behind.
   */
  confirmingRefusals<Out>(work: () => Eventually<Out>): Eventually<Out> {
    const refusalsBefore = this.#unconfirmedRefusals;
    const fail = (error: unknown): Promise<never> => {
      if (!this.#isUnconfirmed(error)) throw error;
      return this.confirmRights().then(() => Promise.reject(error));
    };
    const succeed = (value: Out): Eventually<Out> =>
      this.#unconfirmedRefusals === refusalsBefore ? value : this.confirmRights().then(() => value);
    try {
      const result = work();
      return result instanceof Promise ? result.then(succeed, fail) : succeed(result);
    } catch (error) {
      return fail(error);
    }
  }

  /** A long poll returns the current result when it is aborted. A caller whose token has ended must not get it. */
  unlessTokenEnded<Out>(result: Eventually<Out>): Eventually<Out> {
    if (!this.canEnd) return result;
    return andThen(result, (value) => {
      this.requireValidToken();
      return value;
    });
  }

  requireValidToken(): void {
    const end = this.endOfToken(false);
    if (end) throw end;
  }

  auditing(name: string): ReturnType<Permissions['auditing']> {
    const caller = callerOf(this);
    return (target, error) => void this.#pipeline.trail.add({ name, isRead: false }, { ...caller, target, error });
  }

  optionsFor(service: string, options: ServedOptions): ServedOptions {
    const environments = environmentsOf(this.#identity, service);
    return environments === options.environments ? options : { ...options, environments };
  }

  get identity(): Identity {
    return this.#identity;
  }

  /** Whether this process is a gateway, which lets the members check the caller's token. */
  get passesTokenOn(): boolean {
    return this.#pipeline.services.passTokenOn === true;
  }

  get source(): Source {
    return this.#pipeline.services.access.sourceOf(this.#arrival, this.#identity);
  }

  refusalToChange(target: unknown): RegistryError | null {
    const refusal = this.#pipeline.services.access.refusalToChange(this.#identity, target, this.#operation?.subject);
    return refusal && this.#rejected(refusal, target);
  }

  refusalTo(action: string): RegistryError {
    return this.#rejected(this.#pipeline.services.access.refusalTo(action, this.#identity, this.#arrival));
  }

  /** Whether the caller's token can expire or be deleted while the call runs. */
  get canEnd(): boolean {
    return this.#identity.hash !== undefined || this.#identity.expiresAtMs !== null;
  }

  /** Returns the error to send if the caller's token has expired or was deleted. */
  endOfToken(isRenewal = this.#operation?.onlyRenews !== undefined, target?: unknown): RegistryError | null {
    const end = this.#pipeline.services.access.endOf(this.#identity, isRenewal);
    return end && this.#rejected(end, target);
  }

  /** Counts and logs this call once, however many instances of its batch are refused. */
  #rejected(error: RegistryError, target?: unknown): RegistryError {
    const { services, rejections } = this.#pipeline;
    if (this.#isUnconfirmed(error)) {
      this.#unconfirmedRefusals++;
      // If the rights are not confirmed, the call fails with that error instead, and nothing was rejected.
      this.confirmRights().then(
        () => this.#rejected(error, target),
        () => {},
      );
      return error;
    }
    if (this.#operation) noteRefusedHeartbeat(services, this.#operation, this.#arrival.client, error, target);
    this.#entry?.noteRefusal(asRegistryError(error).code);
    if (!this.#identifying) this.#entry?.endEarly(asRegistryError(error).code);
    if (this.#isRejected || (this.#isIntroduction && error.code === 'unauthorized')) return error;
    this.#isRejected = true;
    rejections.add(error, this.#arrival, this.#identity.kind === 'anonymous' ? undefined : this.#identity.name);
    if (this.#operation?.lane === 'heartbeat' && error.code === 'unauthorized')
      services.heartbeatRejected?.(this.#arrival.client);
    return error;
  }

  /** Records an admin request that ends before its operation runs. The entry waits until the caller is known. */
  failEntry(code: RegistryError['code']): void {
    const entry = this.#entry;
    if (entry && this.#identifying) void Promise.allSettled([this.#identifying]).then(() => entry.endEarly(code));
    else entry?.endEarly(code);
  }
}
