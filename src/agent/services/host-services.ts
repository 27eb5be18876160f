import { errorText } from '../../shared/base/text/error-text.ts';
import { shortLine } from '../../shared/base/text/printable.ts';
import { textHeaders } from '../../shared/consul/agent-api.ts';
import { invalid } from '../../shared/consul/fields.ts';
import { refuseOtherNamespace } from '../../shared/consul/namespaces.ts';
import { maxCauseCharacters } from '../../shared/model/nodes/refused-services.ts';
import { leftOnPurpose } from '../../shared/replicated/nodes/departure.ts';
import { type ContainerOptions, EngineFollower } from '../containers/follower.ts';
import type { MemberLink } from '../member-link.ts';
import type { Probe } from './check-runner.ts';
import { type AgentEndpoint, readEndpoints, write, writeEndpoints } from './endpoints.ts';
import { withoutHiddenServices } from './hidden-services.ts';
import { Host, type HostConfig, type HostParts } from './host.ts';
import { MemberCalls, NodeWideRefusal, RefusalError } from './member-calls.ts';
import { systemProbe } from './probing.ts';
import { type AgentRequest, type AgentResponse, errorResponse, json } from './requests.ts';
import { nodeSlot } from './slot.ts';
import { DiskStore, type Store } from './store.ts';

export interface HostServicesOptions
  extends Pick<HostParts, 'facilities' | 'log' | 'token' | 'findAddress' | 'environment'> {
  readonly link: MemberLink;
  readonly dataDirectory: string;
  /** The configuration, with the final name and address of the node. */
  readonly config: HostConfig;
  /** Reads the files again, and calls `reload`. The message of its error goes to the caller of `agent/reload`. */
  readonly onReload: () => Promise<void>;
  /** Ends the process. It is called after `leave` has succeeded for a caller of `agent/leave`. */
  readonly onLeave: () => void;
  /** This option makes the agent register the labelled containers of an engine too. */
  readonly containers?: ContainerOptions | undefined;
  /** The simulator replaces the data directory and the targets of the checks. */
  readonly store?: Store;
  readonly probe?: Probe;
}

const prefix = '/v1/agent/';

/** Owns the services and checks of this host, and serves `/v1/agent/…`. */
export class HostServices {
  readonly #host: Host;
  readonly #follower: EngineFollower | undefined;
  readonly #endpoints: readonly AgentEndpoint[];

  constructor(options: HostServicesOptions) {
    const { link, facilities, log, dataDirectory, config, token, findAddress, environment, onReload, onLeave } =
      options;
    const { store = new DiskStore(dataDirectory, log), probe = systemProbe(facilities) } = options;
    const members = new MemberCalls(link, facilities);
    const followsContainers = options.containers !== undefined;
    const parts = { members, facilities, log, store, probe, token, findAddress, environment, followsContainers };
    const host = new Host(parts, config);
    this.#follower = options.containers && new EngineFollower(options.containers, host, { facilities, log, probe });
    this.#host = host;
    this.#endpoints = [
      ...writeEndpoints(host),
      ...readEndpoints(host, facilities),
      write('reload', async ({ token }) => {
        await host.requireRight(token, nodeSlot);
        await onReload().catch((error) => Promise.reject(new NodeWideRefusal(500, errorText(error))));
        const refused = host.refusedFiles.join(' ');
        if (refused)
          throw new NodeWideRefusal(500, `The configuration is reloaded, but not all of it is in effect. ${refused}`);
      }),
      write('leave', async ({ token }) => {
        await host.requireRight(token, nodeSlot);
        await host.leave(leftOnPurpose);
        onLeave();
      }),
    ];
  }

  get address(): string {
    return this.#host.node.address;
  }

  get claimId(): string {
    return this.#host.claim.id;
  }

  /** Why the members refuse the node, or `null` if they do not. */
  get nodeRefusal(): RefusalError | null {
    return this.#host.nodeRefusal;
  }

  /** Returns the response to `/readyz` if the agent cannot serve lookups, although the members can. */
  async unreadiness(): Promise<AgentResponse | null> {
    const refusal = await this.#host.access.refusalOfDefaultToken();
    if (!refusal) return null;
    const reason = `The members refuse the token of this agent. Give it a new one. The response was: ${refusal.message}`;
    return { ...json({ status: 'not ready', reason }), status: 503 };
  }

  /** Opens the data directory, and starts the checks. It does not wait for a member or a container engine. */
  async start(): Promise<void> {
    await this.#host.start();
    void this.#follower?.run();
  }

  /** Replaces the definitions from files. If it throws, nothing has changed. */
  reload(config: HostConfig): Promise<void> {
    return this.#host.reload(config);
  }

  /** Shows in the reports of the cluster why the token file cannot be used, or ends that with `null`. */
  showTokenProblem(cause: string | null): void {
    const text = shortLine(
      `its agent cannot use its token file, and keeps the last token: ${cause}`,
      maxCauseCharacters,
    );
    const problem = { name: 'token file', of_token: true, since_ms: Date.now(), cause: text };
    this.#host.showProblems('token', cause ? [problem] : []);
  }

  async noteShutdown(): Promise<void> {
    await this.#follower?.noteShutdown();
  }

  /** Stops the checks and the heartbeats, and deregisters nothing. */
  stop(): Promise<void> {
    return this.#host.stop();
  }

  /** Removes the node and its services from the members, and stops. If it throws, the agent keeps running. */
  leave(): Promise<void> {
    return this.#host.leave();
  }

  /** Returns `null` if the request must be forwarded to a member. */
  async handle(request: AgentRequest): Promise<AgentResponse | null> {
    if (!request.path.startsWith(prefix)) return null;
    const path = request.path.slice(prefix.length);
    // The most specific endpoint comes first, such as `service/register` before `service/ID`.
    const endpoint = this.#endpoints.find((each) =>
      each.rest ? `${path}/`.startsWith(`${each.path}/`) : path.replace(/\/$/, '') === each.path,
    );
    if (!endpoint) return null;
    if (endpoint.method !== (request.method === 'HEAD' ? 'GET' : request.method)) {
      const body = `method ${request.method} not allowed. Use ${endpoint.method}.`;
      return { status: 405, headers: { ...textHeaders, allow: endpoint.method }, body };
    }
    try {
      this.#host.requireRunning();
      for (const name of ['ns', 'namespace', 'partition']) {
        for (const value of request.query.getAll(name)) refuseOtherNamespace(value, `?${name}`);
      }
      const rest = decoded(path.slice(endpoint.path.length + 1));
      if (endpoint.rest && rest === '') throw invalid(`Missing ${endpoint.rest}. Add it to the path.`);
      const token = storable(request.token);
      if (request.isRemote) await this.#host.access.admitRemote(token, endpoint.method === 'PUT');
      return await endpoint.serve({ ...request, token }, rest);
    } catch (error) {
      return errorResponse(await withoutHiddenServices(error, this.#host, request.token));
    }
  }
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    throw invalid('The path has an invalid percent escape. Write "%" as "%25".');
  }
}

/** The token is stored and later sent in a header, so one that no header can carry is refused now. */
function storable(token: string | undefined): string | undefined {
  if (token === undefined || /^[ -~]{0,16384}$/.test(token)) return token;
  throw new RefusalError(403, 'The token has a character that no token can have. Check that it was copied correctly.');
}
