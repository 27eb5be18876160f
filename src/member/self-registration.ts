import type { Logger } from 'pino';
import type { Clock } from '../shared/base/clock.ts';
import { RegistryError } from '../shared/replicated/errors.ts';
import { memberInstance } from './context/members-service.ts';
import type { LocalRegistry } from './service/local-registry.ts';

/** The delay before the next attempt after a registration or heartbeat has failed. */
const retryMs = 1_000;

export interface SelfDescription {
  readonly nodeId: string;
  readonly version: string;
  readonly restAddress: string;
  readonly grpcAddress: string;
  readonly heartbeatIntervalMs: number;
}

type Registry = Pick<LocalRegistry, 'register' | 'heartbeat' | 'deregister'>;

/** Keeps this member listed as an instance of the service `manifest`. */
export class SelfRegistration {
  readonly #registry: Registry;
  readonly #self: SelfDescription;
  readonly #clock: Clock;
  readonly #logger: Logger;
  /** The lease id of the last registration; `null` when this member has to register. */
  #leaseId: number | null = null;
  /** True once a registration was sent, even if its outcome is unknown. */
  #mayBeListed = false;
  #cancelTimer: (() => void) | null = null;
  #stopped = false;

  constructor(registry: Registry, self: SelfDescription, clock: Clock, logger: Logger) {
    this.#registry = registry;
    this.#self = self;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Registers this member, and sends heartbeats until `stop` is called. It never throws. */
  start(): void {
    void this.#beat();
  }

  get #target(): ReturnType<typeof memberInstance> {
    return memberInstance(this.#self.nodeId);
  }

  async #beat(): Promise<void> {
    let delayMs = this.#self.heartbeatIntervalMs;
    try {
      if (this.#leaseId === null) this.#leaseId = await this.#register();
      // The heartbeat names the lease id, so that it cannot renew a registration that somebody else made.
      else await this.#registry.heartbeat({ ...this.#target, lease_id: this.#leaseId }, { isMember: true });
    } catch (error) {
      // The registration has expired, for example after a long partition, or was replaced. The next attempt registers
      // again.
      if (error instanceof RegistryError && !error.retryable) this.#leaseId = null;
      delayMs = Math.min(retryMs, delayMs);
      this.#logger.debug({ err: error }, 'could not renew this member in the registry');
    }
    if (!this.#stopped) this.#cancelTimer = this.#clock.after(delayMs, () => void this.#beat());
  }

  async #register(): Promise<number> {
    const { version, restAddress, grpcAddress } = this.#self;
    const interfaces: Record<string, string> = { CLI: 'chora-manifest' };
    if (restAddress) interfaces.REST = restAddress;
    if (grpcAddress) interfaces.gRPC = grpcAddress;
    this.#mayBeListed = true;
    const record = {
      ...this.#target,
      version,
      interfaces,
      metadata: {
        description: 'Member of this registry',
        tags: ['core', 'registry'],
        // This path tells Prometheus where to scrape the member's metrics.
        metrics_path: '/v1/metrics',
      },
    };
    const { lease_id } = await this.#registry.register(record, { isMember: true });
    return lease_id;
  }

  /**
   * Stops the heartbeats and deregisters this member. It gives up after `timeoutMs`, because the lease expires anyway.
   */
  async stop(timeoutMs: number): Promise<void> {
    this.#stopped = true;
    this.#cancelTimer?.();
    // The member also deregisters while its registration is still in progress, because that registration would outlive
    // it.
    if (!this.#mayBeListed) return;
    this.#mayBeListed = false;
    try {
      await this.#registry.deregister(this.#target, { timeoutMs, isMember: true });
    } catch (error) {
      // The last members of a cluster that stops have no leader, so a refusal is routine and gets no stack trace.
      const details = error instanceof RegistryError ? { reason: error.message } : { err: error };
      this.#logger.info(details, 'could not deregister this member; its instance will expire');
    }
  }
}
