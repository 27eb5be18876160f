import { setTimeout as sleep } from 'node:timers/promises';
import type { Server } from '@modelcontextprotocol/server';
import { StdioServerTransport, serveStdio } from '@modelcontextprotocol/server/stdio';
import { errorText } from '../../../shared/base/text/error-text.ts';
import { isBeyondReadLimit } from '../../../shared/model/access/limited-reads.ts';
import type { ClusterService, RegistryService, ServedOptions } from '../../../shared/model/service.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import type { Permissions, Services } from '../operation-context.ts';
import type { McpReader } from './reader.ts';
import { ResourceUpdates, subscriptionIn, withServedResources } from './resources.ts';
import { createServer, type McpPeer, serviceOfResource } from './server.ts';

type Client = RegistryService & ClusterService & Pick<Services, 'sources'>;

/** The pause between two attempts while no member can begin the watch. */
const retryMs = 1_000;

/** The options that tell a member who asks. */
type Asking = Pick<ServedOptions, 'visibility'>;

/**
 * Serves one agent on standard input and output, until its input ends.
 * @param client fails over between members
 * @param environment the caller's own setting. Without it, the members use that of the token or the host agent
 */
export function serveAgent(
  client: Client,
  environment: Environment | undefined,
  onerror: (error: Error) => void,
): Promise<void> {
  const asking: Asking = environment ? { visibility: { named: [], ofAgent: environment, isOwnSetting: true } } : {};
  const services = new Set<string>();
  let server: Server | undefined;
  const updates = new ResourceUpdates({ services, hasList: true }, async (uri) => {
    await (uri === null ? server?.sendResourceListChanged() : server?.sendResourceUpdated({ uri }))?.catch(onerror);
  });
  const transport = new StdioServerTransport();
  const connect = ({ era }: Pick<McpPeer, 'era'>): Server => {
    server = createServer((signal) => readerOf(client, asking, signal), { era, canNotify: true });
    server.setRequestHandler('resources/subscribe', ({ params }) => {
      services.add(serviceOfResource(params.uri));
      return {};
    });
    server.setRequestHandler('resources/unsubscribe', ({ params }) => {
      services.delete(serviceOfResource(params.uri));
      return {};
    });
    return server;
  };
  serveStdio(connect, { transport, onerror });
  // The SDK handles `subscriptions/listen` itself, and drops the notifications that nobody listens to.
  const { onmessage, onclose } = transport;
  transport.onmessage = (message) => {
    for (const name of subscriptionIn(message)?.services ?? []) services.add(name);
    onmessage?.(withServedResources(message));
  };
  const end = new AbortController();
  transport.onclose = () => {
    end.abort();
    onclose?.();
  };
  return follow(client, asking, updates, end.signal, () => services.size > 0);
}

/**
 * Watches the registry for the notifications. It repeats the beginning of the watch, because an agent can start while
 * the registry is down. After that, the client resumes the watch by itself.
 */
async function follow(
  client: Client,
  asking: Asking,
  updates: ResourceUpdates,
  signal: AbortSignal,
  hasSubscribed: () => boolean,
): Promise<void> {
  while (!signal.aborted) {
    try {
      let isFirst = true;
      for await (const event of client.watch({}, { ...asking, signal })) {
        // Anything can have changed between a subscription and the beginning of the watch.
        updates.take(isFirst && hasSubscribed() ? { type: 'compacted', revision: 0 } : event);
        isFirst = false;
      }
    } catch {
      await sleep(retryMs);
    }
  }
}

/** This process does not know the rights of its token, so it applies no limit of its own. */
const caller = { identity: {} } as Permissions;

/** The members check rights and limits, and the reads of MCP need only the registry, the cluster and the sources. */
function readerOf(client: Client, asking: Asking, signal: AbortSignal): McpReader {
  const services: Pick<Services, 'registry' | 'cluster' | 'sources'> = {
    registry: client,
    cluster: client,
    sources: client.sources,
  };
  return {
    client: '',
    signal,
    run: (operation, input, freshness) =>
      operation.run(services as Services, input, { ...freshness, ...asking, signal }, caller),
    // The figures are the cheapest report, and need no leader.
    isLimited: () => client.figures({ signal, timeoutMs: retryMs }).then(() => false, isBeyondReadLimit),
    explain: (thrown) =>
      thrown instanceof RegistryError ? thrown : new RegistryError('internal_error', errorText(thrown)),
  };
}
