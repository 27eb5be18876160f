import type { Environment } from '../../client/calls/environment.ts';

/** A request to `/v1/agent/…` whose `Host`, `Origin` and size have been checked. */
export interface AgentRequest {
  readonly method: string;
  /** The path as it was sent, with its percent escapes and without the query. */
  readonly path: string;
  readonly query: URLSearchParams;
  /** The caller's own token. The agent's token is not filled in. */
  readonly token?: string | undefined;
  readonly body: Buffer;
  /** The header `Accept`, which chooses the format of `agent/health/service`. */
  readonly accept?: string | undefined;
  /** Aborted when the caller has gone. */
  readonly signal?: AbortSignal | undefined;
}

export interface AgentResponse {
  readonly status: number;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body: string;
}

type LogLevel = (fields: object, message: string) => void;

export interface HostServicesOptions {
  /** The `MemberLink`. */
  readonly link: unknown;
  readonly environment: Environment;
  readonly log: { readonly info: LogLevel; readonly warn: LogLevel };
  readonly dataDirectory: string;
  /** The `AgentConfig`, with the final name and address of the node. */
  readonly config: unknown;
  /** Reads the files again, and calls `reload`. The message of its error goes to the caller of `agent/reload`. */
  readonly onReload: () => Promise<void>;
  /** Ends the process. It is called after `leave` has succeeded for a caller of `agent/leave`. */
  readonly onLeave: () => void;
}

/** Owns the services and checks of this host, and serves `/v1/agent/…`. */
export class HostServices {
  constructor(_options: HostServicesOptions) {}

  /** Opens the data directory, and starts the checks. It does not wait for a member. */
  async start(): Promise<void> {}

  /** Replaces the definitions from files. If it throws, nothing has changed. */
  async reload(_config: unknown): Promise<void> {}

  /** Stops the checks and the heartbeats, and deregisters nothing. */
  async stop(): Promise<void> {}

  /** Removes the node and its services from the members, and stops. */
  async leave(): Promise<void> {}

  /** Returns `null` if the request must be forwarded to a member. */
  async handle(_request: AgentRequest): Promise<AgentResponse | null> {
    return null;
  }
}
