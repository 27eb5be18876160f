import { SourceHolder, type SourceHolderEvent } from '../../../src/sync/holder/source-holder.ts';
import { SimulatedProcess } from '../process.ts';
import { type HolderSurroundings, holderCalls } from './holder-calls.ts';
import { type Origin, sourceName, sourceTimes } from './origin.ts';

const expectedErrors: ReadonlySet<string> = new Set(['service_unavailable', 'outcome_unknown', 'lease_mismatch']);

/** One life of a sync: the production `SourceHolder` in a process that can be paused, killed or cut off from its origin. */
export class SyncProcess {
  readonly process: SimulatedProcess;
  readonly #surroundings: HolderSurroundings;
  readonly #origin: Origin;
  readonly #holder: SourceHolder;
  #followsOrigin = false;

  constructor(name: string, surroundings: HolderSurroundings, origin: Origin) {
    const { world, random } = surroundings;
    this.#surroundings = surroundings;
    this.#origin = origin;
    const clock = { rate: random.between(0.9, 1.1), wallOffsetMs: 0, turnMs: 0.1 };
    this.process = new SimulatedProcess(
      name,
      world,
      clock,
      () => 0,
      () => {},
    );
    const options = { name: sourceName, kind: 'simulated', holder: name, ...sourceTimes };
    this.#holder = new SourceHolder(holderCalls(surroundings, this.process), options);
    this.#holder.subscribe((event) => this.#check(event));
    this.#holder.ended.catch((error: Error) => world.violate('client-error', `${name} ends with ${error.stack}`));
    // The origin's lists take a while, and the holder must remove nothing meanwhile.
    world.after(random.pick([10, 500, 3_000]), () => this.listOrigin());
  }

  get isHolder(): boolean {
    return this.process.isAlive && this.#holder.isHolder;
  }

  /** Gives the holder the complete wanted state. From then on, it receives each change of the origin. */
  listOrigin(): void {
    const { instances } = this.#origin;
    this.#followsOrigin = true;
    this.process.run(() => {
      this.#holder.set(instances);
      this.#holder.originResponds(true);
    });
  }

  loseOrigin(): void {
    this.#followsOrigin = false;
    this.process.run(() => this.#holder.originResponds(false));
  }

  originChanged(service: string): void {
    const instances = this.#origin.instancesOf(service);
    if (this.#followsOrigin) this.process.run(() => this.#holder.setGroup(service, instances));
  }

  /** Ends the process as SIGTERM would. */
  stop(): void {
    this.process.run(() => void this.#holder.stop().then(() => this.process.kill()));
  }

  #check(event: SourceHolderEvent): void {
    const { world } = this.#surroundings;
    const { name } = this.process;
    world.trace(`${name}: ${event.type === 'failed' ? event.error.code : JSON.stringify(event)}`);
    if (event.type === 'refused')
      world.violate('client-error', `a put of ${name} is refused: ${event.refusal.message}`);
    if (event.type === 'failed' && !expectedErrors.has(event.error.code))
      world.violate('client-error', `a call of ${name} fails with ${event.error.stack}`);
  }
}
