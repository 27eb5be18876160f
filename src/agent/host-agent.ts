import { access, constants, mkdir } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { type Facilities, systemFacilities } from '../client/calls/facilities.ts';
import { openFilesLimit } from '../shared/base/runtime/open-files.ts';
import { Sequence } from '../shared/base/sequence.ts';
import { errorText } from '../shared/base/text/error-text.ts';
import { textHeaders } from '../shared/consul/agent-api.ts';
import { claimParameter } from '../shared/model/nodes/hosted.ts';
import type { AgentConfig } from './config/agent-config.ts';
import { ContainerListeners } from './container-listeners.ts';
import { warnOfOtherDatacenter } from './datacenter-warning.ts';
import { DnsFront } from './forward/dns-front.ts';
import type { HostRequest } from './forward/forwarder.ts';
import { HttpFront } from './forward/http-front.ts';
import { agentLimits, limitsWithin } from './forward/limits.ts';
import type { Reply } from './forward/member-connection.ts';
import { withParameter } from './forward/request-kinds.ts';
import { createForwarding, type Forwarding, type ForwardingOptions } from './forwarding.ts';
import { listenersOf, listenOnAll } from './listening.ts';
import { serveMetrics } from './metrics.ts';
import { ownAddressFinder } from './own-address.ts';
import { HostServices, type HostServicesOptions } from './services/host-services.ts';
import { unusableDirectory } from './start-check.ts';
import { TakeoverStore } from './takeover/takeover.ts';
import { type RunningWatches, startWatches } from './watches.ts';

export interface HostAgentOptions
  extends Pick<ForwardingOptions, 'urls' | 'ca' | 'environment' | 'dataDirectory' | 'log'> {
  /** Returns the token from the agent's options, which has priority over the tokens in the files. */
  readonly token?: (() => string | undefined) | undefined;
  readonly config: AgentConfig;
  /** Reads the files again, for a reload. */
  readonly readConfig: () => Promise<AgentConfig>;
  /** The host names, in lower case, that callers may use besides `localhost` and IP addresses. */
  readonly allowedHosts?: readonly string[];
  readonly containers?: HostServicesOptions['containers'];
  /** The address at which containers look up services. */
  readonly containerAddress?: string | undefined;
  readonly facilities?: Facilities;
}

/** A reload leaves these settings as they are. Each has the name under which the files know it. */
const fixedSettings = {
  nodeName: 'node_name',
  address: 'advertise_addr',
  httpAddresses: 'client_addr',
  dnsAddresses: 'client_addr',
  httpPort: 'ports.http',
  httpsAddresses: 'addresses.https',
  httpsPort: 'ports.https',
  dnsPort: 'ports.dns',
} as const;

/**
 * The host agent: it serves `/v1/agent/…` for its host, and forwards all other requests to the members.
 *
 * - `forward/` passes requests on, so only the members implement DNS and Consul's API. Each kind of request
 *   has its own queue, so a flood of requests from a program on the host cannot delay the agent's heartbeats.
 * - `services/` runs the health checks of the host, and sends the whole state of an instance to a member with
 *   `PUT /v1/agent/hosted`. The member writes only what differs from the stored instance. The same request restores an
 *   instance that the cluster has lost. After a restart of the cluster, one request confirms all unchanged instances.
 * - `containers/` turns the labelled containers of Docker or Podman into services of the host.
 * - `memory/` caches responses, by the request and a hash of the caller's token.
 *
 * `src/shared/replicated/nodes/nodes.ts` says how the registry stores the host itself.
 */
export class HostAgent {
  /** Resolves when a caller of `agent/leave` has removed the node. */
  readonly left: Promise<void>;
  /** These two ports are set by `start`. They stay `null` for a listener that is turned off. */
  httpPort: number | null = null;
  dnsPort: number | null = null;
  readonly #options: HostAgentOptions;
  readonly #forwarding: Forwarding;
  readonly #services: HostServices;
  readonly #http: HttpFront;
  readonly #dns: DnsFront;
  readonly #forContainers: ContainerListeners | null;
  #config: AgentConfig;
  #watches: RunningWatches | null = null;
  #comparing: AbortController | null = null;
  #starting: Promise<void> | null = null;
  /** The start, the reloads and the stop run one after the other. */
  readonly #lifecycle = new Sequence();
  #isStopped = false;

  constructor(options: HostAgentOptions) {
    const { urls, ca, token, config, dataDirectory, allowedHosts = [], log, facilities = systemFacilities } = options;
    this.#options = options;
    this.#config = config;
    const defaultToken = () => token?.() || this.#config.tokens.default;
    const openFiles = openFilesLimit();
    const limits = limitsWithin(openFiles, listenersOf(config, Boolean(options.containerAddress)));
    if (limits !== agentLimits) {
      log.warn(
        { openFiles, connections: limits.connections, blockingQueries: limits.blockingQueries },
        'the agent may open few files, so it accepts fewer requests; raise LimitNOFILE or "ulimit -n"',
      );
    }
    this.#forwarding = createForwarding({
      limits,
      urls,
      ca,
      nodeName: config.nodeName,
      environment: options.environment,
      dataDirectory,
      defaultToken,
      agentToken: () => token?.() || this.#config.tokens.agent || defaultToken(),
      dnsSettings: () => this.#config,
      serviceDefaults: () => this.#config.serviceDefaults ?? [],
      facilities,
      wallMs: Date.now,
      log,
    });
    const { promise: left, resolve: onLeave } = Promise.withResolvers<void>();
    this.left = left;
    const [{ link }, onReload] = [this.#forwarding, () => this.reload()];
    const store = new TakeoverStore(dataDirectory, config, log);
    this.#services = new HostServices({
      store,
      findAddress: ownAddressFinder(options),
      link,
      facilities,
      log,
      dataDirectory,
      config,
      token,
      environment: options.environment?.ofServices,
      containers: options.containers,
      onReload,
      onLeave,
    });
    this.#http = new HttpFront({ serve: (request) => this.#serve(request), allowedHosts, limits, log });
    this.#dns = new DnsFront(this.#forwarding.dns, limits);
    const [address, forwarding] = [options.containerAddress, this.#forwarding];
    this.#forContainers = address
      ? new ContainerListeners({ address, forwarding, allowedHosts, limits, facilities, log })
      : null;
  }

  get address(): string {
    return this.#services.address;
  }

  /** It does not wait for a member. @throws if the agent cannot start; nothing is left running then */
  async start(): Promise<void> {
    this.#starting = this.#lifecycle.run(() => this.#start());
    try {
      await this.#starting;
    } catch (error) {
      this.#isStopped = true;
      await Promise.all([this.#http.close(), this.#dns.close(), this.#forwarding.stop()]);
      throw error;
    }
  }

  async #start(): Promise<void> {
    const { dataDirectory, log } = this.#options;
    const { httpAddresses, httpPort, httpsAddresses, httpsPort, tls, dnsAddresses, dnsPort } = this.#config;
    // The port comes first, so that a second agent that is started by mistake touches no file of the first.
    this.httpPort = await listenOnAll(this.#http, 'http', httpAddresses, httpPort, log);
    const secure = {
      listen: (host: string, port: number, ipv6Only: boolean) => this.#http.listen(host, port, ipv6Only, tls),
    };
    await listenOnAll(secure, 'https', httpsAddresses, httpsPort, log);
    try {
      await mkdir(dataDirectory, { recursive: true, mode: 0o700 });
      await access(dataDirectory, constants.R_OK | constants.W_OK | constants.X_OK);
    } catch (error) {
      throw unusableDirectory(dataDirectory, error);
    }
    await this.#forwarding.start();
    this.dnsPort = await listenOnAll(this.#dns, 'dns', dnsAddresses, dnsPort, log);
    await this.#services.start();
    this.#runWatches();
    this.#compareDatacenter();
    this.#forContainers?.start(this.httpPort);
  }

  async #serve(received: HostRequest): Promise<Reply> {
    await this.#starting;
    const { default: ofPrograms, agent: ofAgent } = this.#config.tokens;
    // An agent without a token has no rights to lend, so it leaves the decision about remote callers to the members.
    const isRemote = !received.isLocal;
    const hasToken = Boolean(this.#options.token?.() || ofPrograms || ofAgent);
    const request = isRemote && hasToken ? { ...received, token: received.token ?? '' } : received;
    const { method, kind, token, body, headers, signal } = request;
    if (kind.path.startsWith('/v1/agent/')) {
      const accept = headers.accept?.toString();
      const asked = { method, path: kind.rawPath, query: kind.query, token, isRemote, body, accept, signal };
      const isMetrics = kind.path === '/v1/agent/metrics';
      const own = await (isMetrics ? serveMetrics(this.#services, asked) : this.#services.handle(asked));
      if (own) return { status: own.status, headers: own.headers ?? {}, body: Buffer.from(own.body) };
    }
    // Scripts and checks wait for the root, as with Consul. A browser goes on to the web UI.
    if (kind.path === '/' && kind.isRead && !headers.accept?.toString().includes('text/html'))
      return { status: 200, headers: textHeaders, body: Buffer.from('Consul Agent') };
    const unready = kind.path === '/readyz' && (await this.#services.unreadiness());
    if (unready) return { status: unready.status, headers: unready.headers ?? {}, body: Buffer.from(unready.body) };
    return kind.createsSession ? this.#createSession(request) : this.#forwarding.http.forward(request);
  }

  /** A member sees only that the node is missing, so the agent adds why. */
  async #createSession(request: HostRequest): Promise<Reply> {
    const target = withParameter(request.target, claimParameter, this.#services.claimId);
    const reply = await this.#forwarding.http.forward({ ...request, target });
    const cause = this.#services.nodeRefusal;
    if (reply.status !== 500 || !cause || reply.rest) return reply;
    return { status: 500, headers: textHeaders, body: Buffer.from(`${cause.message}\n${reply.body}`) };
  }

  /** Reports in the log and to the members that the token file cannot be used. The cause `null` ends the problem. */
  noteTokenProblem(cause: string | null): void {
    const { log } = this.#options;
    if (cause) log.warn({ cause }, 'the token file cannot be used, so the agent keeps its last token');
    else log.info({}, 'the token file can be used again');
    void this.#lifecycle.run(async () => {
      if (!this.#isStopped) this.#services.showTokenProblem(cause);
    });
  }

  /** Reads the files again. @throws if a file has an error; nothing has changed then */
  reload(): Promise<void> {
    const { readConfig, log } = this.#options;
    return this.#lifecycle
      .run(async () => {
        if (this.#isStopped) throw new Error('The agent is stopping.');
        const [old, read] = [this.#config, await readConfig()];
        if (old.httpsPort !== null && read.httpsError) throw read.httpsError;
        const fixed = Object.keys(fixedSettings) as (keyof typeof fixedSettings)[];
        const config: AgentConfig = { ...read, ...Object.fromEntries(fixed.map((name) => [name, old[name]])) };
        await this.#services.reload(config);
        this.#config = config;
        if (config.tls) this.#http.replaceTls(config.tls);
        const isFollowed = (name: string) =>
          name === 'address' && old.addressRule && read.address === this.#services.address;
        const changed = fixed.filter((name) => !isFollowed(name) && !isDeepStrictEqual(old[name], read[name]));
        const settings = [...new Set(changed.map((name) => fixedSettings[name]))];
        if (settings.length > 0) log.warn({ settings }, 'these settings change only when the agent restarts');
        this.#runWatches();
        if (old.datacenter !== config.datacenter) this.#compareDatacenter();
        log.info({ files: config.files.length, services: config.services.length }, 'the configuration is reloaded');
      })
      .catch((error: unknown) => {
        log.error({ reason: errorText(error) }, 'cannot reload the configuration, so the earlier one stays in effect');
        throw error;
      });
  }

  #compareDatacenter(): void {
    const { log, facilities = systemFacilities } = this.#options;
    const [{ datacenter }, { link }] = [this.#config, this.#forwarding];
    this.#comparing?.abort();
    this.#comparing = new AbortController();
    if (datacenter !== null) void warnOfOtherDatacenter(datacenter, { link, facilities, log }, this.#comparing.signal);
  }

  #runWatches(): void {
    const { log, facilities = systemFacilities } = this.#options;
    const { watches } = this.#config;
    const connect = () => this.#http.connect();
    if (this.#watches) this.#watches.replace(watches);
    else this.#watches = startWatches(watches, 'http://localhost', { logger: log, facilities, connect });
  }

  /** Removes the node if `leave_on_terminate` asks for that. @returns whether the node has left */
  async leaveOnTerminate(): Promise<boolean> {
    if (!this.#config.leavesOnTerminate) return false;
    try {
      await this.#lifecycle.run(() => this.#services.leave());
      return true;
    } catch (error) {
      this.#options.log.warn(
        { reason: errorText(error) },
        'cannot leave; run "chora-manifest nodes remove" on a member if this host is gone for good',
      );
      return false;
    }
  }

  /** Deregisters the containers, because the machine shuts down. */
  noteShutdown(): Promise<void> {
    return this.#lifecycle.run(() => this.#services.noteShutdown());
  }

  /** Stops the agent, and deregisters nothing. */
  stop(): Promise<void> {
    return this.#lifecycle.run(async () => {
      if (this.#isStopped) return;
      this.#isStopped = true;
      this.#comparing?.abort();
      await this.#watches?.stop();
      await Promise.all([this.#http.close(), this.#dns.close(), this.#forContainers?.close()]);
      await this.#services.stop();
      await this.#forwarding.stop();
    });
  }
}
