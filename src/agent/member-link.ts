/** Asks for the drained services of a node, whose name the agent appends. The response is nearly always empty. */
export const drainsQuery = `/v1/agent/checks?filter=${encodeURIComponent('Type==maintenance')}`;

/** A request that the agent itself sends to the cluster. */
export interface MemberRequest {
  readonly method: 'GET' | 'PUT' | 'POST' | 'PATCH' | 'DELETE';
  /** The path with its query, such as `/v1/agent/services?agent=web-4`. */
  readonly path: string;
  /** The default is the token of the agent. An empty string sends the request without a token. */
  readonly token?: string | undefined;
  /** A value that is sent as JSON. */
  readonly body?: unknown;
  /** An urgent request, such as a heartbeat, never waits behind other requests, and leaves a silent member sooner. */
  readonly isUrgent?: boolean;
  /** Such a request keeps the host registered, and so does not wait behind the requests that programs have caused. */
  readonly isRecovery?: boolean;
  /** This field says whether the agent asks for a caller on another machine, whom a member on loopback refuses by default. */
  readonly isForRemoteCaller?: boolean;
  readonly signal?: AbortSignal | undefined;
}

export interface MemberResponse {
  readonly status: number;
  /** The names are in lower case. */
  readonly headers: Readonly<Record<string, string>>;
  /** The text of the body, which is not parsed. */
  readonly body: string;
}

/** No member has responded, or none of those that responded could serve the request. */
export class NoMemberError extends Error {
  override readonly name = 'NoMemberError';
}

/** Carries the agent's own requests to the members, on connections that forwarded requests cannot occupy. */
export interface MemberLink {
  /**
   * Sends the request to one member after the other until a member serves it, so the request must be safe to repeat.
   * A refusal, such as 404 or 429, is a response. A member that responds with 502, 503 or 504 counts as failed.
   * @throws NoMemberError after every member has failed once, or if the signal is aborted
   */
  call(request: MemberRequest): Promise<MemberResponse>;
}
