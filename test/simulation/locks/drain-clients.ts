import { type DrainInput, type DrainOutput, drainsModel } from '../../linearizability/models/drains.ts';
import { SharedHistory } from './histories.ts';
import { type ClientSurroundings, isFailure } from './surroundings.ts';

const ids = ['a', 'b', 'c'];
const spare = 1;

/**
 * One operator for each instance of a service competes for the service's only spare place. The history checker then finds
 * a drain that breaks the minimum, and a refused drain that has taken effect.
 */
export class DrainClients {
  readonly history: SharedHistory<readonly string[], DrainInput, DrainOutput>;
  readonly #surroundings: ClientSurroundings;
  /** Whether all instances of each service were registered. The operators skip a service for which that failed. */
  readonly #services = new Map<string, Promise<boolean>>();
  #loops: Promise<void>[] = [];
  #isRunning = true;

  constructor(surroundings: ClientSurroundings) {
    this.#surroundings = surroundings;
    this.history = new SharedHistory(drainsModel, surroundings.nowMs);
  }

  start(thinkMs: number): void {
    const { random, sleep } = this.#surroundings;
    this.#loops = ids.map(async (id) => {
      while (this.#isRunning) {
        const service = `guarded-${this.history.take()}`;
        if (!this.#services.has(service)) this.#services.set(service, this.#register(service));
        if (await this.#services.get(service)) await this.#operate(service, id, thinkMs);
        await sleep(random.around(thinkMs / 10));
      }
    });
  }

  async stop(): Promise<void> {
    this.#isRunning = false;
    await Promise.all(this.#loops);
  }

  check(): void {
    this.history.check(this.#surroundings.violate);
  }

  /** The instances are permanent, so they stay up without heartbeats. */
  async #register(name: string): Promise<boolean> {
    const body = {
      name,
      version: '1.0.0',
      interfaces: { CLI: 'x' },
      permanent: true,
      metadata: { min_up: ids.length - spare },
    };
    const replies = await Promise.all(ids.map((id) => this.#surroundings.calls.register({ ...body, id })));
    return !replies.some(isFailure);
  }

  async #operate(service: string, id: string, thinkMs: number): Promise<void> {
    const { calls, random, sleep } = this.#surroundings;
    const change = (input: DrainInput) =>
      this.history.record(
        id,
        input,
        () => calls.setDraining({ name: service, id }, input.type === 'drain'),
        (isDone): DrainOutput => ({ type: isDone ? 'ok' : 'too_few' }),
      );
    await change({ type: 'drain', service, id, spare });
    await sleep(random.around(thinkMs));
    const seen = await this.history.record(
      id,
      { type: 'look', service },
      () => calls.drainingOf(service),
      (draining): DrainOutput => ({ type: 'draining', ids: draining }),
    );
    if (isFailure(seen) || seen.includes(id)) await change({ type: 'undo', service, id });
    await sleep(random.around(2 * thinkMs));
  }
}
