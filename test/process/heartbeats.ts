import { call, registration } from '../harness/rest.ts';

/** A service that registers one instance and heartbeats through any member that answers, as a good client does. */
export class HeartbeatingService {
  readonly name: string;
  readonly id: string;
  /** Answers that said the lease was gone: what must never happen to a service that kept its heartbeats up. */
  readonly losses: string[] = [];
  renewed = 0;
  readonly #urls: readonly string[];
  readonly #intervalMs: number;
  readonly #headers: Readonly<Record<string, string>>;
  #running = true;
  #finished: Promise<void> = Promise.resolve();

  constructor(
    urls: readonly string[],
    name: string,
    id: string,
    intervalMs: number,
    headers: Readonly<Record<string, string>> = {},
  ) {
    this.#urls = urls;
    this.name = name;
    this.id = id;
    this.#intervalMs = intervalMs;
    this.#headers = headers;
  }

  /** @param fields replace those of the default registration */
  async start(fields: Readonly<Record<string, unknown>> = {}): Promise<void> {
    const answer = await call(this.#urls[0] ?? '', 'POST', '/v1/services', registration(this.name, this.id, fields), {
      headers: this.#headers,
    });
    if (![200, 201].includes(answer.status))
      throw new Error(`Could not register ${this.id}: ${JSON.stringify(answer.body)}`);
    this.#finished = this.#run();
  }

  async stop(): Promise<void> {
    this.#running = false;
    await this.#finished;
  }

  async #run(): Promise<void> {
    while (this.#running) {
      await this.#beat();
      await new Promise((resolve) => setTimeout(resolve, this.#intervalMs));
    }
  }

  async #beat(): Promise<void> {
    const path = `/v1/services/${this.name}/${this.id}/heartbeat`;
    for (const url of this.#urls) {
      const options = { timeoutMs: this.#intervalMs, headers: this.#headers };
      const answer = await call(url, 'PUT', path, undefined, options).catch(() => null);
      if (answer?.status === 204) {
        this.renewed++;
        return;
      }
      if (answer?.status === 404 || answer?.status === 410) this.losses.push(JSON.stringify(answer.body));
    }
  }
}
