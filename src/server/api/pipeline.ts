import type { Server } from 'node:net';
import { Access } from './access/access.ts';
import { AuditTrail } from './access/audit-trail.ts';
import { Rejections } from './access/rejections.ts';
import { WaitingCalls } from './access/waiting-calls.ts';
import { type Budget, clientBudget } from './admission/budget.ts';
import { Connections } from './admission/connections.ts';
import { TlsEntrance } from './admission/tls-entrance.ts';
import { type ApiOptions, completeLimits } from './api-options.ts';
import type { Protocol } from './metrics/api-metrics.ts';
import type { Services } from './operation-context.ts';

/** The state that all calls to one port share: the services, the memory budget and the open connections. */
export class Pipeline {
  readonly protocol: Protocol;
  readonly services: Services;
  readonly budget: Budget;
  readonly connections: Connections;
  readonly waiting = new WaitingCalls();
  readonly rejections: Rejections;
  readonly trail: AuditTrail;
  readonly #entrance: TlsEntrance | undefined;
  #isClosing = false;

  constructor(options: ApiOptions, protocol: Protocol) {
    this.protocol = protocol;
    this.services = { ...options, limits: completeLimits(options.limits), access: new Access(options) };
    this.budget = options.budget ?? clientBudget;
    this.connections = new Connections(this.services.limits.connections, protocol, options.logger, this.budget.guard);
    this.rejections = new Rejections(options);
    this.trail = new AuditTrail(options);
    const { tls, limits } = this.services;
    const alpn = protocol === 'REST' ? 'http/1.1' : 'h2';
    this.#entrance = tls && new TlsEntrance(tls, alpn, this.connections, limits.receiveTimeoutMs);
  }

  /**
   * Limits the connections of a server, and adds TLS. Call this after the protocol has added its `connection`
   * listeners.
   */
  watch(server: Server): void {
    this.#entrance?.watch(server);
    this.connections.watch(server);
  }

  get isClosing(): boolean {
    return this.#isClosing;
  }

  /** Ends streams and long polls, which would keep the server from closing. */
  close(): void {
    this.#isClosing = true;
    this.#entrance?.close();
    this.waiting.endAll();
  }
}
