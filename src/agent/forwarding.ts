import { join } from 'node:path';
import type { Endpoint } from '../shared/replicated/endpoints.ts';
import { DnsResolver, type DnsResolverOptions } from './forward/dns-resolver.ts';
import { Failover } from './forward/failover.ts';
import { Forwarder, type ForwarderOptions } from './forward/forwarder.ts';
import { FoundMembersFile, foundMembersPath } from './forward/found-members.ts';
import { MemberPool, type PoolOptions } from './forward/member-pool.ts';
import { ownLink } from './forward/own-link.ts';
import type { HostEnvironment } from './host-environment.ts';
import type { MemberLink } from './member-link.ts';
import { AnswerMemory } from './memory/answer-memory.ts';
import { MemoryKeeper } from './memory/memory-keeper.ts';
import { memoryStoreAt } from './memory/memory-store.ts';

export interface ForwardingOptions extends Pick<PoolOptions, 'urls' | 'ca' | 'facilities' | 'log'> {
  readonly nodeName: string;
  readonly environment?: HostEnvironment | undefined;
  readonly dataDirectory: string;
  /** Returns the token for the requests of programs that send none. */
  readonly defaultToken: () => string | undefined;
  /** Returns the token for the agent's own requests. */
  readonly agentToken: () => string | undefined;
  readonly dnsSettings: DnsResolverOptions['settings'];
  readonly limits?: DnsResolverOptions['limits'];
  readonly serviceDefaults?: ForwarderOptions['serviceDefaults'];
  readonly wallMs: () => number;
}

/** Everything in the agent that talks to the members. */
export interface Forwarding {
  readonly link: MemberLink;
  readonly http: Forwarder;
  readonly dns: DnsResolver;
  /** This forwarder has no token to lend. */
  readonly containerHttp: Pick<Forwarder, 'forwardLookup'>;
  /** Returns a resolver that asks these recursors if the settings name none. */
  dnsWith(recursors: () => readonly Endpoint[]): DnsResolver;
  /** Reads the discovered members and the remembered answers. */
  start(): Promise<void>;
  /** Ends all requests to members, and saves the remembered answers. */
  stop(): Promise<void>;
}

export function createForwarding(options: ForwardingOptions): Forwarding {
  const { urls, ca, nodeName, dataDirectory, defaultToken, agentToken, dnsSettings, facilities, wallMs, log } = options;
  const file = new FoundMembersFile(foundMembersPath(dataDirectory), urls, log);
  const environment = options.environment?.ofLookups;
  const pool = new MemberPool({
    urls,
    ca,
    environment,
    token: agentToken,
    facilities,
    log,
    onFound: (found) => file.save(found),
  });
  const failover = new Failover(pool, facilities);
  const memory = new AnswerMemory(facilities, wallMs, log, defaultToken, () => failover.cuts.latest);
  const shared = { pool, failover, memory, defaultToken, facilities, log };
  const keeper = new MemoryKeeper({
    ...shared,
    wallMs,
    store: memoryStoreAt(join(dataDirectory, 'answers'), environment),
  });
  const ofHttp = { ...shared, nodeName, environment: options.environment, serviceDefaults: options.serviceDefaults };
  return {
    link: ownLink(failover, agentToken),
    http: new Forwarder(ofHttp),
    dns: new DnsResolver({ ...shared, settings: dnsSettings, limits: options.limits }),
    containerHttp: new Forwarder({ ...ofHttp, defaultToken: () => undefined }),
    dnsWith(recursors) {
      const settings = () => {
        const own = dnsSettings();
        return own.recursors.length > 0 ? own : { ...own, recursors: recursors() };
      };
      return new DnsResolver({ ...shared, settings, limits: options.limits });
    },
    async start() {
      const found = await file.read();
      if (found) pool.restore(found);
      await keeper.start();
    },
    async stop() {
      failover.close();
      pool.close();
      await Promise.all([keeper.stop(), file.saved]);
    },
  };
}
