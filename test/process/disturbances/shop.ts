/** The instances of a service that redirects and returns links. They run in the test's process, and use no client. */

import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { call, registration } from '../../harness/rest.ts';
import { until } from '../released-packages/load.ts';
import type { Traffic } from './traffic.ts';
import type { Trial } from './trial.ts';

/** A status stands for an instance that gives this status instead of a result. */
export type Condition = 'working' | 'hanging' | 500 | 503;

interface Answer {
  readonly status: number;
  readonly location?: string;
  readonly link?: string;
  /** The body of a response that completes a call. */
  readonly receipt?: string;
}

/** An instance works on at most this many checkouts, and each takes this long. */
const checkouts = { capacity: 6, durationMs: 700 };

export class ShopInstance {
  condition: Condition = 'working';
  requestCount = 0;
  address = '';
  readonly #id: string;
  readonly #trial: Trial;
  readonly #traffic: Traffic;
  /** The paths of the results that only this instance has. */
  readonly #results = new Set<string>();
  #openCheckouts = 0;

  constructor(id: string, trial: Trial, traffic: Traffic) {
    this.#id = id;
    this.#trial = trial;
    this.#traffic = traffic;
  }

  async start(): Promise<void> {
    // A connection that closes while it is idle could fail a POST by chance.
    const server = createServer({ keepAliveTimeout: 0 }, async (request, response) => {
      this.requestCount++;
      const answer = this.#route(request) ?? (await this.#work(request));
      const { method = '', headers } = request;
      this.#traffic.note({ call: String(headers['x-call']), method, receipt: answer?.receipt });
      if (!answer) return;
      const { status, location, link, receipt } = answer;
      response.writeHead(status, location ? { location } : {}).end(receipt ?? link);
    });
    this.#trial.hooks.onTestFinished(() => server.close().closeAllConnections());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    this.address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    const body = registration(this.#traffic.service, this.#id, { permanent: true, interfaces: { REST: this.address } });
    await this.#write('POST', '/v1/services', body);
  }

  async drain(): Promise<void> {
    await this.#write('PATCH', `/v1/services/${this.#traffic.service}/${this.#id}/maintenance`, { draining: true });
  }

  /** Repeats a write until it succeeds, because a busy member can refuse it. */
  async #write(method: 'POST' | 'PATCH', path: string, body: object): Promise<void> {
    await until(`${method} ${path}`, async () => (await call(this.#trial.registry, method, path, body)).status < 300);
  }

  /** These routes need no database, so they also work while the instance is broken or hangs. */
  #route({ method, url }: IncomingMessage): Answer | undefined {
    switch (`${method} ${url}`) {
      // The routers of FastAPI and Django add a missing slash in this way.
      case 'GET /items':
        return { status: 307, location: `${this.address}/items/` };
      case 'GET /catalog':
        return { status: 200, link: `${this.address}/items/` };
      case 'POST /login':
        return { status: 303, location: `${this.address}/items/` };
      case 'POST /orders':
        return { status: 201, location: `${this.address}/orders/${randomUUID()}` };
      case 'POST /jobs':
        return { status: 202, location: `/jobs/${randomUUID()}` };
      case 'GET /export':
      case 'POST /export':
        return { status: 303, location: this.#storeResult() };
      case 'POST /reports':
        return { status: 202, location: this.#storeResult() };
      case 'GET /progress-link':
        return { status: 200, link: this.#storeResult('progress') };
      case 'GET /report-link':
        return { status: 200, link: this.#storeResult() };
      default:
        return undefined;
    }
  }

  #storeResult(kind = 'results'): string {
    const path = `/${kind}/${randomUUID()}`;
    this.#results.add(path);
    return this.address + path;
  }

  /** Returns nothing if the instance hangs. */
  async #work({ url = '', headers }: IncomingMessage): Promise<Answer | undefined> {
    if (this.condition === 'hanging') return undefined;
    if (this.condition !== 'working') return { status: this.condition };
    // For this user, 429 is the right response.
    if (headers['x-user'] === 'over-quota') return { status: 429, receipt: randomUUID() };
    if (url.startsWith('/results/') && !this.#results.has(url)) return { status: 404 };
    // An instance calls each job pending that it does not know.
    if (url.startsWith('/progress/') && !this.#results.has(url)) return { status: 200 };
    if (url === '/checkouts') {
      if (this.#openCheckouts >= checkouts.capacity) return { status: 503 };
      this.#openCheckouts++;
      await sleep(checkouts.durationMs);
      this.#openCheckouts--;
    }
    return { status: 200, receipt: randomUUID() };
  }
}

export async function startShop(trial: Trial, traffic: Traffic, size: number): Promise<ShopInstance[]> {
  const instances = Array.from({ length: size }, (_, at) => new ShopInstance(`instance-${at + 1}`, trial, traffic));
  for (const instance of instances) await instance.start();
  return instances;
}
