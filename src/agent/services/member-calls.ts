import type { Facilities } from '../../client/calls/facilities.ts';
import { readJson } from '../json.ts';
import { type MemberLink, type MemberRequest, NoMemberError } from '../member-link.ts';

/** A caller waits this long for a member. After that, the agent acts as if no member responded. */
export const callerWaitMs = 5_000;

/** While the members are known to be unreachable, a caller waits only this long to see whether one has returned. */
const cutOffWaitMs = 1_000;

/** A member's refusal, or one of the agent's own, with the HTTP status of Manifest's own API. */
export class RefusalError extends Error {
  override readonly name = 'RefusalError';
  readonly status: number;

  constructor(status: number, message: string) {
    super(message);
    this.status = status;
  }

  /** Whether the same request would be refused again, unless somebody changes a token or a definition. */
  get isLasting(): boolean {
    return this.status < 500 && this.status !== 429;
  }

  /** Whether the token is unknown, has expired or lacks a right. */
  get isOfToken(): boolean {
    return this.status === 401 || this.status === 403;
  }
}

/** Sends the agent's requests through the link, and reads their responses. */
export class MemberCalls {
  /** The heartbeats keep this up to date. */
  isCutOff = false;
  readonly #link: MemberLink;
  readonly #facilities: Facilities;

  constructor(link: MemberLink, facilities: Facilities) {
    this.#link = link;
    this.#facilities = facilities;
  }

  /** @throws RefusalError, or NoMemberError */
  async send<T>(request: MemberRequest): Promise<T> {
    if (request.signal?.aborted) throw new NoMemberError('No member has responded in time.');
    const { status, body } = await this.#link.call(request);
    const json = readJson(body);
    if (status < 200 || status >= 300) {
      const { message = body.slice(0, 1_000).replace(/^Permission denied: /, '') } = Object(json);
      throw new RefusalError(status, String(message) || `A member has responded with HTTP ${status}.`);
    }
    if (body === '' ? request.method === 'GET' : json === undefined) {
      throw new NoMemberError('The response is not JSON. Check that MANIFEST_URL names members of Manifest.');
    }
    return json as T;
  }

  /** Runs work for which a caller waits, with a signal that is aborted when the caller has waited long enough. */
  async forCaller<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const patience = new AbortController();
    const cancel = this.#facilities.after(this.isCutOff ? cutOffWaitMs : callerWaitMs, () => patience.abort());
    try {
      return await work(patience.signal);
    } finally {
      cancel();
    }
  }
}

/** Waits for the promise, but not beyond the signal. */
export function untilAborted(promise: Promise<unknown>, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (signal.aborted) return resolve();
    const done = () => {
      signal.removeEventListener('abort', done);
      resolve();
    };
    signal.addEventListener('abort', done);
    promise.then(done, done);
  });
}

/** The refusal of a change of the whole node, whose message can quote any of the node's services. */
export class NodeWideRefusal extends RefusalError {}
