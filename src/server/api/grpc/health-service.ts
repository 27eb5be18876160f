import { once } from 'node:events';
import type { ServingStatus } from 'grpc-health-check';
import type { Logger } from 'pino';
import { clusterServiceName, registryServiceName } from '../../../shared/grpc-messages/protocol.ts';
import type { ClusterService } from '../../../shared/model/service.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { operations } from '../operations.ts';
import { stopping } from '../stopping.ts';
import { type Exchange, type Translations, unary } from './calls.ts';

/** How often the status that `grpc.health.v1` reports is refreshed. */
const refreshMs = 1_000;

interface HealthRequest {
  readonly service: string;
}

/** Implements `grpc.health.v1.Health` by polling the member's own health report. */
export class HealthService {
  readonly #cluster: ClusterService;
  readonly #logger: Logger;
  readonly #watchers = new Set<() => void>();
  #shown: ServingStatus = 'NOT_SERVING';
  #timer: NodeJS.Timeout | undefined;
  #stopped = false;

  readonly methods: Translations = {
    Check: unary<HealthRequest>(operations.describe, ({ service }) => {
      const status = this.#statuses().get(service);
      if (status) return { status };
      throw new RegistryError('service_not_found', `Health status unknown for service ${service}`);
    }),
    List: unary(operations.describe, () => ({
      statuses: Object.fromEntries([...this.#statuses()].map(([service, status]) => [service, { status }])),
    })),
    Watch: { operation: operations.describe, serve: (exchange) => this.#watch(exchange) },
  };

  constructor(cluster: ClusterService, logger: Logger) {
    this.#cluster = cluster;
    this.#logger = logger;
  }

  #statuses(): ReadonlyMap<string, ServingStatus> {
    return new Map([
      ['', this.#shown],
      [registryServiceName, this.#shown],
      [clusterServiceName, 'SERVING'],
    ]);
  }

  async #watch(exchange: Exchange): Promise<never> {
    const { service } = exchange.request<HealthRequest>();
    const { signal } = exchange.call;
    let sent: string | undefined;
    const sendIfNew = () => {
      const status = this.#statuses().get(service) ?? 'SERVICE_UNKNOWN';
      if (status !== sent) void exchange.sendCounted({ status });
      sent = status;
    };
    sendIfNew();
    this.#watchers.add(sendIfNew);
    if (!signal.aborted) await once(signal, 'abort');
    this.#watchers.delete(sendIfNew);
    throw stopping();
  }

  /** Refreshes the status now, and then every `refreshMs` until `stop` is called. */
  async start(): Promise<void> {
    await this.#refresh();
    if (this.#stopped) return;
    this.#timer = setTimeout(() => void this.start(), refreshMs).unref();
  }

  /** Stops refreshing, and sends NOT_SERVING to the clients that watch the status. */
  stop(): void {
    this.#stopped = true;
    clearTimeout(this.#timer);
    this.#show('NOT_SERVING');
  }

  async #refresh(): Promise<void> {
    try {
      const { status } = await this.#cluster.health({ timeoutMs: refreshMs });
      if (!this.#stopped) this.#show(status === 'healthy' ? 'SERVING' : 'NOT_SERVING');
    } catch (error) {
      this.#logger.debug({ err: error }, 'could not read the health of the registry; reporting NOT_SERVING over gRPC');
      this.#show('NOT_SERVING');
    }
  }

  #show(status: ServingStatus): void {
    if (status === this.#shown) return;
    this.#shown = status;
    for (const sendIfNew of this.#watchers) sendIfNew();
  }
}
