/**
 * A member that requires TLS refuses a request over `http://`, but the request's token has crossed the network by then. So
 * before a token goes to another machine without TLS, the address gets one request without a token.
 */

import { isLoopbackUrl } from '../../shared/base/loopback.ts';
import { Ending, onAbort } from './ending.ts';

/**
 * A member checks for TLS before it serves this path. A host agent knows the question by its header, and answers it itself.
 * The header is `Accept`, because a web page may send that header to any origin.
 */
export const tlsQuestion = {
  method: 'GET',
  path: '/v1/cluster',
  headers: { accept: 'application/json; question=tls' },
} as const;

export function crossesNetworkInClear(url: string): boolean {
  return /^http:/i.test(url) && !isLoopbackUrl(url);
}

/**
 * Returns whether the response to `tlsQuestion` shows that an address serves requests without TLS.
 * @param location the header `Location` of the response
 */
export function servesPlaintext(url: string, status: number, text: string, location?: string | null): boolean {
  // A server that is busy, or a proxy whose member is down, has not looked at the request.
  if (status >= 500 || status === 408 || status === 429) return false;
  // A member checks the host name before it checks for TLS.
  if (status === 403) return !/"required": *"tls"|"field": *"host"/.test(text);
  // The TLS ports of nginx and of programs in Go, such as Consul, respond in this way.
  if (status === 400) return !/HTTP request .*to (an )?HTTPS/.test(text);
  // A redirect to another path can lead to a login page, which a request with a token does not need.
  const next = location ? URL.parse(location) : null;
  return !(next?.protocol === 'https:' && next.pathname === URL.parse(url + tlsQuestion.path)?.pathname);
}

/** Remembers whether one address has shown that it serves requests without TLS. A refusal is not remembered. */
export class PlaintextGuard {
  #isServed = false;
  #asking: Promise<unknown> | undefined;

  get mustAsk(): boolean {
    return !this.#isServed;
  }

  /** Call this if the server may have restarted with other options. */
  forget(): void {
    this.#isServed = false;
  }

  /**
   * Calls that begin together share a positive answer. Otherwise each call asks within its own time limit.
   * @param ask sends the request without a token, and returns `null` if the address serves it without TLS
   * @returns `null` if the token may be sent, or else the result of `ask`
   */
  async findRefusal<Refusal>(ask: () => Promise<Refusal | null>, signal?: AbortSignal): Promise<Refusal | null> {
    if (this.#asking) await settled(this.#asking, signal);
    if (this.#isServed) return null;
    const asking = ask().then((refusal) => {
      this.#isServed = refusal === null;
      return refusal;
    });
    this.#asking = asking;
    try {
      return await asking;
    } finally {
      if (this.#asking === asking) this.#asking = undefined;
    }
  }
}

/** A question that hangs must leave other calls the time to ask on another connection. */
const sharedWaitMs = 100;

async function settled(work: Promise<unknown>, signal: AbortSignal | undefined): Promise<void> {
  const ending = new Ending([signal], sharedWaitMs);
  const ended = new Promise<void>((resolve) => onAbort(ending.signal, resolve));
  await Promise.race([work.catch(() => {}), ended]).finally(() => ending.release());
}
