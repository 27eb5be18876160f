/**
 * The rules of a call by name, which docs/calls.md states for users. This file, `balancer.ts` and `experience.ts` do no
 * I/O, so an HTTP library needs only a short loop around `Call`. The Python client has the same rules, and both clients
 * pass `test/client-cases/call-cases.json`.
 */

import type { CallFailure } from '../../model/causes/call-reports.ts';
import { RegistryError } from '../../model/errors.ts';
import type { Balancer, Target } from './balancer.ts';
import type { Outcome } from './experience.ts';

const mostAttempts = 3;
const safeMethods: ReadonlySet<string> = new Set(['GET', 'HEAD', 'OPTIONS']);

export interface RequestFacts {
  /** The method, in upper case. */
  readonly method: string;
  readonly hasIdempotencyKey: boolean;
  /** Whether the body can be read only once. */
  readonly isStreamed: boolean;
  /** The value of the header `Mcp-Session-Id`. */
  readonly session: string | null;
}

/** The attempts of one call. The first attempt begins at once, and each attempt must be ended with `repeatsAfter`. */
export class Call {
  /** Whether the request may be sent again although an instance may have seen it. */
  readonly isRepeatable: boolean;
  readonly #balancer: Balancer;
  readonly #mostAttempts: number;
  readonly #tried: string[] = [];
  #target: Target;
  /** Whether the current attempt costs a retry of the budget if it fails. */
  #isOnBudget = false;

  /** @throws RegistryError `service_not_found` if the service has no instance that can be called */
  constructor(balancer: Balancer, { method, hasIdempotencyKey, isStreamed, session }: RequestFacts) {
    const owner = session === null ? undefined : balancer.ownerOf(session);
    const target = owner ?? balancer.choose(this.#tried);
    if (!target) throw noInstance(balancer.name, balancer.settings.interface);
    // Another instance would not know the session, and its 404 would make the caller give the session up.
    this.isRepeatable = !owner && (safeMethods.has(method) || hasIdempotencyKey);
    this.#balancer = balancer;
    this.#mostAttempts = isStreamed ? 1 : mostAttempts;
    this.#target = target;
    target.experience.begin();
  }

  /**
   * Returns the URL of the current attempt. The path `/` means the registered address itself.
   * @param query the query without its question mark
   */
  url(path: string, query: string): string {
    const { address } = this.#target;
    const queryAt = address.indexOf('?');
    const base = queryAt < 0 ? address : address.slice(0, queryAt);
    const whole = queryAt < 0 ? query : [address.slice(queryAt + 1), query].filter(Boolean).join('&');
    const start = path === '/' ? base : (base.endsWith('/') ? base.slice(0, -1) : base) + path;
    return whole ? `${start}?${whole}` : start;
  }

  /**
   * Ends the current attempt, and returns whether another attempt has begun.
   * @param session the value of the response's header `Mcp-Session-Id`
   * @param failure see `end`
   */
  repeatsAfter(outcome: Outcome, session: string | null = null, failure?: CallFailure): boolean {
    const wasDoubted = this.#target.experience.isDoubted;
    this.end(outcome, failure);
    if (outcome === 'worked' && session) this.#balancer.issued(session, this.#target);
    if (outcome !== 'unreached' && !(outcome === 'failed' && this.isRepeatable)) return false;
    this.#tried.push(this.#target.address);
    const next = this.#tried.length < this.#mostAttempts ? this.#balancer.choose(this.#tried) : undefined;
    if (!next) return false;
    // A failed connection has caused no load. Tests of a doubted instance are rare, and must not cost the caller a call.
    this.#isOnBudget = outcome === 'failed' && !(wasDoubted && !next.experience.isDoubted);
    if (this.#isOnBudget && this.#balancer.budget.isEmpty) return false;
    this.#target = next;
    next.experience.begin();
    return true;
  }

  /** Ends the current attempt and the call. @param failure the kind of failure, if the attempt has failed */
  end(outcome: Outcome, failure: CallFailure = 'connection'): void {
    const { budget, settings } = this.#balancer;
    this.#target.experience.end(outcome, settings.facilities.monotonicMs());
    if (outcome !== 'cancelled')
      settings.reporter?.note(this.#balancer, this.#target, outcome === 'worked' ? undefined : failure);
    if (outcome === 'worked') budget.succeeded();
    // Only a retry that fails is paid for. Otherwise the crash of an instance with many open calls would use up the budget.
    else if (outcome === 'failed' && this.#isOnBudget) budget.take();
  }
}

export function noInstance(name: string, type: string): RegistryError {
  const message = `This caller finds no instance of the service '${name}' with an HTTP address in the interface ${type}. Check the name, the caller's environment and its filters. "chora-manifest why" explains a service that is down.`;
  return new RegistryError('service_not_found', message, { value: name });
}
