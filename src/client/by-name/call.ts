/**
 * The rules of a call by name, which docs/calls-reference.md states for users. This file and the balancer do no I/O, so an HTTP
 * library needs only a short loop around `BalancedCall`. The Python client has the same rules, and both clients pass
 * `test/client-cases/call-cases.json`.
 */

import { clashText } from '../../shared/replicated/consul/spellings.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { withoutHiddenParts } from '../../shared/replicated/secrets.ts';
import type { Balancer, Target } from './balancer.ts';
import { LinkedInstance } from './linked-instance.ts';
import { isShortage, isUnseen, isUnserved, type Outcome } from './outcomes.ts';

const maxAttempts = 3;

/** An attempt that no program has seen causes no load. So the call goes on beyond `maxAttempts`, up to this limit. */
const maxAttemptsWithUnseen = 10;

const safeMethods: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS']);

/** Whether a request may be sent again although an instance may have seen it. */
export function isSafe(method: string, hasIdempotencyKey: boolean): boolean {
  return safeMethods.has(method) || hasIdempotencyKey;
}

export interface RequestFacts {
  /** The method, in upper case. */
  readonly method: string;
  /** The path and the query of the URL. */
  readonly resource: string;
  /** The registered address of the instance that the URL means, as after a redirect. */
  readonly address?: string | undefined;
  /** This is set if the caller's filter leaves out the instance at `address`. It has the instances outside the filter. */
  readonly outsiders?: Balancer | undefined;
  readonly hasIdempotencyKey: boolean;
  /** This function exists for a body that can be read only once, and returns whether the reading has begun. */
  readonly isBodyUsed?: (() => boolean) | undefined;
  /** The value of the header `Mcp-Session-Id`. */
  readonly session: string | null;
}

/** The attempts of one call. The first attempt begins at once, and each must be ended with `repeatsAfter` or `end`. */
export class BalancedCall {
  readonly #balancer: Balancer;
  readonly #request: string;
  readonly #isBodyUsed: (() => boolean) | undefined;
  readonly #isSafe: boolean;
  /** The instance that has issued the session. Another instance's 404 would make the caller give the session up. */
  readonly #owner: Target | undefined;
  readonly #linked: LinkedInstance | undefined;
  #attempts: { readonly target: Target; readonly outcome: Outcome }[] = [];
  #target: Target;
  /** Whether the current attempt costs a retry of the budget if it fails. */
  #isOnBudget = false;
  #hasReconnected = false;
  #mayResume = false;
  #hasResumed = false;
  /** Reports count a call at the instance of its first attempt. An attempt that the caller could not send is not the first. */
  #isFirstAttempt = true;

  /** @throws RegistryError `service_not_found` if the service has no instance that can be called */
  constructor(balancer: Balancer, facts: RequestFacts) {
    const { method, resource, address, outsiders, hasIdempotencyKey, isBodyUsed, session } = facts;
    this.#request = `${method} ${resource}`;
    this.#isSafe = isSafe(method, hasIdempotencyKey);
    this.#owner = session === null ? undefined : balancer.ownerOf(session);
    this.#linked = address === undefined ? undefined : findLinked(outsiders ?? balancer, address, !this.#owner);
    // Another instance could accept a write that belongs to the linked one, such as the next part of an upload.
    const linked = safeMethods.has(method) ? this.#linked?.chooseReader(balancer, this.#request) : this.#linked?.target;
    const target = linked ?? this.#owner ?? balancer.choose();
    if (!target) throw noInstance(balancer);
    this.#balancer = balancer;
    this.#isBodyUsed = isBodyUsed;
    this.#target = target;
    target.breaker.inFlight++;
  }

  /** The instance of the current attempt. */
  get target(): Target {
    return this.#target;
  }

  /**
   * Returns the URL of the current attempt. The path `/` means the registered address itself.
   * @param query the query without its question mark
   */
  url(path: string, query: string): string {
    const address = withoutHiddenParts(this.#target.address);
    const queryAt = address.indexOf('?');
    const base = queryAt < 0 ? address : address.slice(0, queryAt);
    const whole = queryAt < 0 ? query : [address.slice(queryAt + 1), query].filter(Boolean).join('&');
    const start = path === '/' ? base : (base.endsWith('/') ? base.slice(0, -1) : base) + path;
    return whole ? `${start}?${whole}` : start;
  }

  /**
   * Ends the current attempt, and returns whether another attempt has begun.
   * @param session the value of the response's header `Mcp-Session-Id`
   * @param location the value of the header `Location`, if the response is a redirect
   */
  repeatsAfter(outcome: Outcome, session: string | null = null, location: string | null = null): boolean {
    if (this.#continuesAfter(outcome, session)) return true;
    const linked = this.#linked;
    if (!linked || linked.is(this.#target) || !linked.returnsAfter(outcome, location)) return false;
    // The way back ignores the budget, because the caller would otherwise get a 404 for a result that exists.
    this.#isOnBudget = false;
    this.#target = linked.target;
    linked.target.breaker.inFlight++;
    return true;
  }

  #continuesAfter(outcome: Outcome, session: string | null): boolean {
    const mayRepeat = (isUnseen(outcome) || (isUnserved(outcome) && this.#isSafe)) && !this.#isBodyUsed?.();
    this.#mayResume = false;
    const next = mayRepeat ? this.#nextAfter(outcome) : undefined;
    if (!next && mayRepeat && this.#reconnectsAfter(outcome)) return true;
    const wasTest = this.#target.breaker.isTripped;
    this.end(outcome);
    if (session && typeof outcome === 'number' && !isUnserved(outcome)) this.#balancer.issued(session, this.#target);
    if (!next) return false;
    // An unseen request has caused no load. Tests of a paused instance are rare, and must not cost the caller a call.
    this.#isOnBudget = isUnserved(outcome) && !(wasTest && !next.breaker.isTripped);
    if (this.#isOnBudget && this.#balancer.budget.isEmpty) return false;
    this.#target = next;
    next.breaker.inFlight++;
    return true;
  }

  #nextAfter(outcome: Outcome): Target | undefined {
    if (this.#target === this.#owner && isUnserved(outcome)) return undefined;
    if (this.#linked?.is(this.#target) && !this.#linked.leavesAfter(outcome)) return undefined;
    const attempts = this.#attempts;
    attempts.push({ target: this.#target, outcome });
    const seen = attempts.filter((each) => !isUnseen(each.outcome)).length;
    if (seen >= maxAttempts) return undefined;
    const next = attempts.length < maxAttemptsWithUnseen ? this.#balancer.chooseAnother(this.#wasTried) : undefined;
    if (next && (attempts.length < maxAttempts || !next.breaker.isTripped)) return next;
    this.#mayResume = !isShortage(outcome);
    return undefined;
  }

  /** Returns whether the request may be sent again although an instance may have seen it. */
  get isSafe(): boolean {
    return this.#isSafe;
  }

  /** Returns whether the call would continue at a working instance if its current attempt timed out now. */
  get mayMoveOn(): boolean {
    const [target, attempts] = [this.#target, this.#attempts];
    if (!this.#isSafe || this.#isBodyUsed?.() || target === this.#owner || this.#balancer.budget.isEmpty) return false;
    if (this.#linked?.is(target) && !this.#linked.mayLeave) return false;
    const seen = attempts.filter(({ outcome }) => !isUnseen(outcome)).length;
    if (seen + 1 >= maxAttempts || attempts.length + 1 >= maxAttemptsWithUnseen) return false;
    return this.#balancer.hasAnother((other) => other.address === target.address || this.#wasTried(other));
  }

  /** Whether the call has ended only for want of an instance, so that a newer list of instances could save it. */
  get mayResume(): boolean {
    return this.#mayResume && !this.#hasResumed && !this.#isBodyUsed?.();
  }

  /** Begins another attempt of a call that `mayResume`, if its instances have been replaced. Returns whether it has. */
  resumes(): boolean {
    const balancer = this.#balancer;
    // More attempts than usual are justified only if some went to instances that had gone already.
    const hasRoom =
      this.#attempts.length < maxAttemptsWithUnseen || this.#attempts.some(({ target }) => !balancer.lists(target));
    const next = this.mayResume && hasRoom ? balancer.chooseAnother(this.#wasTried) : undefined;
    if (!next || next.breaker.isTripped) return false;
    this.#hasResumed = true;
    this.#attempts = this.#attempts.filter(({ target, outcome }) => !isUnseen(outcome) || balancer.lists(target));
    this.#isOnBudget = false;
    this.#target = next;
    next.breaker.inFlight++;
    return true;
  }

  /**
   * A process that restarts with a new id leaves its old registrations at the same address, so each address is tried once.
   * A refusal shows only that no registration with the refused mark is at the address.
   */
  readonly #wasTried = ({ address, mark }: Target): boolean =>
    this.#attempts.some(
      ({ target, outcome }) => target.address === address && (outcome !== 'misdirected' || target.mark === mark),
    );

  /**
   * A server may close an idle connection while a request is on its way (RFC 9112, section 9.3.1). So if no other instance
   * is left, a safe request goes once more to the same one, and the first attempt does not count against it.
   */
  #reconnectsAfter(outcome: Outcome): boolean {
    const { budget } = this.#balancer;
    if (outcome !== 'reset' || this.#hasReconnected || this.#target.breaker.isTripped || budget.isEmpty) return false;
    this.#hasReconnected = true;
    this.#isOnBudget = true;
    return true;
  }

  /** Ends the current attempt and the call. */
  end(outcome: Outcome): void {
    const { budget } = this.#balancer;
    this.#target.breaker.inFlight--;
    if (outcome === 'cancelled') return;
    const linked = this.#linked?.is(this.#target) ? this.#linked : undefined;
    (linked?.balancer ?? this.#balancer).note(
      this.#target,
      this.#request,
      outcome,
      linked !== undefined,
      this.#isFirstAttempt,
    );
    this.#isFirstAttempt &&= isShortage(outcome);
    // Only a retry that fails is paid for. Otherwise the crash of an instance with many open calls would use up the budget.
    if (isUnserved(outcome) && this.#isOnBudget) budget.take();
    else if (typeof outcome === 'number' && !isUnserved(outcome)) budget.succeeded();
  }
}

function findLinked(balancer: Balancer, address: string, mayLeave: boolean): LinkedInstance | undefined {
  const target = balancer.listedAt(address);
  return target && new LinkedInstance(target, balancer, mayLeave);
}

function noInstance({ name, settings, spellings }: Balancer): RegistryError {
  const clash = spellings.length > 1 ? ` ${clashText(name, spellings)}` : '';
  const advice = `Check the name, the caller's environment and its filters. "chora-manifest why" explains a service that is down.`;
  const message = `This caller finds no instance of the service '${name}' with an HTTP address in the interface ${settings.interface}. ${settings.refusal?.() ?? advice}${clash}`;
  return new RegistryError('service_not_found', message, { value: name });
}
