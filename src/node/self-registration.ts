import type { Logger } from 'pino';
import type { Clock } from '../base/clock.ts';
import { RegistryError } from '../model/errors.ts';
import { memberInstance } from './context/members-service.ts';
import type { LocalRegistry } from './service/local-registry.ts';

/** After a failed attempt. */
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
  /** Of the last registration; `null` when this member has to register. */
  #leaseId: number | null = null;
  /** A registration was sent, whatever became of it. */
  #mayBeListed = false;
  #cancelTimer: (() => void) | null = null;
  #stopped = false;

  constructor(registry: Registry, self: SelfDescription, clock: Clock, logger: Logger) {
    this.#registry = registry;
    this.#self = self;
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Begins at once and goes on until `stop`; never throws. */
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
      // With the lease id: a record that somebody else wrote must not be renewed.
      else await this.#registry.heartbeat({ ...this.#target, lease_id: this.#leaseId }, { isMember: true });
    } catch (error) {
      // The record expired, as after a long partition, or was replaced.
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
        // Where Prometheus finds them.
        metrics_path: '/v1/metrics',
      },
    };
    const { lease_id } = await this.#registry.register(record, { isMember: true });
    return lease_id;
  }

  /** Ends the heartbeats and leaves the list. Gives up after `timeoutMs`: the lease runs out by itself. */
  async stop(timeoutMs: number): Promise<void> {
    this.#stopped = true;
    this.#cancelTimer?.();
    // A registration under way is applied before the deregistration that follows it, and would outlive this member.
    if (!this.#mayBeListed) return;
    this.#mayBeListed = false;
    try {
      await this.#registry.deregister(this.#target, { timeoutMs, isMember: true });
    } catch (error) {
      this.#logger.info({ err: error }, 'left without deregistering this member');
    }
  }
}
