import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

const instancesPerService = 30;
const everyMs = 100;

/** So short that it runs out during the run, because nobody sends heartbeats. */
const briefTtl = { heartbeat_interval: 0.5, unhealthy_after: 1, remove_after: 2 };

/** Never runs out during a run. */
const longTtl = { heartbeat_interval: 3_600, unhealthy_after: 43_200, remove_after: 86_400 };

const tags = ['odd', 'round'];

/** A registration that a member acknowledged. */
interface Acknowledged {
  readonly key: string;
  readonly revision: number;
  readonly leaseId: number;
}

/** Registers, changes and deregisters instances with tags. Some of them expire. */
export class Churn {
  static readonly services = ['hot', 'warm', 'mild'];
  readonly registrations: Acknowledged[] = [];
  #isRunning = true;
  readonly #done: Promise<unknown>;

  constructor(urls: readonly string[]) {
    this.#done = Promise.all(urls.map((url) => this.#run(url, everyMs * urls.length)));
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await this.#done;
  }

  /** Waits until the instances that nobody renews are no longer listed. */
  async expired(url: string): Promise<void> {
    for (const service of Churn.services) {
      const isOver = async () => {
        const { status, body } = await call(url, 'GET', `/v1/services/${service}/instances`);
        const isBrief = ({ ttl }: InstanceRecord) => ttl.remove_after === briefTtl.remove_after;
        return (status === 200 && !body.some(isBrief)) || undefined;
      };
      await waitFor(isOver, { timeoutMs: 60_000, everyMs: 100, what: `the short leases of ${service} to expire` });
    }
  }

  async #run(url: string, restMs: number): Promise<void> {
    while (this.#isRunning) {
      const service = Churn.services[Math.floor(Math.random() ** 2 * Churn.services.length)] ?? '';
      await this.#write(url, service).catch(() => {});
      await new Promise((resolve) => setTimeout(resolve, restMs * (0.5 + Math.random())));
    }
  }

  async #write(url: string, service: string): Promise<void> {
    const number = Math.floor(Math.random() * instancesPerService);
    const id = `${service}-${number}`;
    if (Math.random() < 0.35) {
      await call(url, 'DELETE', `/v1/services/${service}/${id}`);
      return;
    }
    const metadata = { tags: tags.filter(() => Math.random() < 0.5) };
    const ttl = number % 3 === 0 ? briefTtl : longTtl;
    const { status, body } = await call(url, 'POST', '/v1/services', registration(service, id, { metadata, ttl }));
    if (status < 300) {
      this.registrations.push({ key: `${service}/${id}`, revision: body.revision, leaseId: body.lease_id });
    }
  }
}
