import { setTimeout as delay } from 'node:timers/promises';
import { ManifestClient } from '../../src/client/index.ts';
import { demoInstances } from './services.ts';

const heartbeatEveryMs = 5_000;

/** These send no heartbeats. Their leases are short, so that the problem can be seen at once. */
const silent = new Set(['embeddings-2', 'embeddings-5', 'embeddings-11', 'vector-index-3', 'webhooks-2']);
const shortLease = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 300 };

const instances = demoInstances().map((each) => (silent.has(each.id) ? { ...each, ttl: shortLease } : each));

/** Registers the services of a company, keeps them up, and gives some of them problems. */
export class DemoFleet {
  readonly #client: ManifestClient;
  readonly #stopping = new AbortController();
  #heartbeats: Promise<void> = Promise.resolve();
  /** The instance that was deregistered. */
  #stopped: string | null = null;

  constructor(urls: readonly string[]) {
    // Hundreds of registrations at once take a while on a busy machine.
    this.#client = new ManifestClient(urls, { timeoutMs: 120_000 });
  }

  async start(): Promise<void> {
    await Promise.all(instances.map((instance) => this.#client.register(instance)));
    this.#heartbeats = this.#beat();
  }

  async #beat(): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      const targets = instances.filter(({ id }) => !silent.has(id) && id !== this.#stopped);
      await this.#client.calls.heartbeats(targets.map(({ name, id }) => ({ name, id }))).catch(() => undefined);
      await delay(heartbeatEveryMs, undefined, { signal: this.#stopping.signal }).catch(() => undefined);
    }
  }

  /** A missing service, unhealthy and flapping instances, and a new version that is being rolled out. */
  async cause(): Promise<void> {
    const exporter = {
      name: 'pdf-export',
      id: 'pdf-export-1',
      version: '1.4.2',
      interfaces: { REST: 'http://10.0.9.11' },
    };
    await this.#client.register(exporter);
    await this.#client.deregister({ name: 'pdf-export', id: 'pdf-export-1' });
    // This one sends heartbeats, but too late.
    for (let i = 0; i < 4; i++) {
      await delay(3_600);
      await this.#client.heartbeat({ name: 'webhooks', id: 'webhooks-2' });
    }
    for (const number of [1, 2, 3, 4, 5]) {
      await this.#client.update({ name: 'gateway', id: `gateway-${number}`, version: '2.5.0' });
    }
    await this.#client.update({ name: 'billing', id: 'billing-1', metadata: { region: 'eu-2' } });
    this.#stopped = 'sandbox-12';
    await this.#client.deregister({ name: 'sandbox', id: this.#stopped });
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#heartbeats;
    this.#client.close();
  }
}
