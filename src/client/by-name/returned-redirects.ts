/**
 * A redirect that the program gets has the name of the service in place of the instance's address, because the program may
 * pass it on. So the instance is remembered beside the URL, in case the program follows the redirect itself.
 */

import { RecentMap } from '../../shared/base/recent-map.ts';
import type { Balancer } from './balancer.ts';

/** Many redirects lead to a page that all instances have, so a URL must not stay with one instance for ever. */
const lifetimeMs = 60_000;

/** The cache keeps the latest redirects of one service: at most this many, and at least half as many. */
const maxRedirects = 2_000;

export interface ReturnedRedirect {
  /** The registered address of the instance. */
  readonly address: string;
  readonly keepsMethod: boolean;
  readonly untilMs: number;
  /** One call at a time follows a redirect, so that a popular URL is still balanced. */
  state: 'new' | 'taken' | 'repeatable';
}

export class ReturnedRedirects {
  readonly #balancer: Balancer;
  /** The key is the path and the query. */
  #latest: RecentMap<string, ReturnedRedirect> | undefined;

  constructor(balancer: Balancer) {
    this.#balancer = balancer;
  }

  note({ pathname, search }: URL, address: string, status: number): void {
    const untilMs = this.#balancer.settings.facilities.monotonicMs() + lifetimeMs;
    this.#latest ??= new RecentMap(maxRedirects);
    this.#latest.set(pathname + search, { address, keepsMethod: status >= 307, untilMs, state: 'new' });
  }

  /** Returns the redirect that a call follows, if there is one. */
  take(url: URL, method: string | undefined): ReturnedRedirect | undefined {
    const redirect = this.#latest?.peek(url.pathname + url.search);
    if (!redirect || redirect.state === 'taken' || !(isRead(method) || redirect.keepsMethod)) return undefined;
    const isRepetition = redirect.state === 'repeatable';
    redirect.state = 'taken';
    if (isRepetition && !isRead(method)) return undefined;
    return this.#balancer.settings.facilities.monotonicMs() < redirect.untilMs ? redirect : undefined;
  }

  /** Call this when the call that has taken a redirect has ended. A GET may be repeated, because programs poll. */
  release(redirect: ReturnedRedirect, method: string | undefined): void {
    if (isRead(method)) redirect.state = 'repeatable';
  }
}

function isRead(method = 'GET'): boolean {
  return /^(?:GET|HEAD)$/i.test(method);
}
