import { RegistryCalls } from '../../../src/client/calls/registry-calls.ts';
import type { SourceHolderEvent } from '../../../src/sync/holder/source-holder.ts';
import { RegionFollower } from '../../../src/sync/regions/region-follower.ts';
import { SyncRunner } from '../../../src/sync/sync-runner.ts';
import { SimulatedProcess } from '../process.ts';
import type { SimulatedRandom } from '../random.ts';
import type { SimulatedWorld } from '../world.ts';
import { clockError } from './copy-checks.ts';
import type { LinkTransport } from './link-transport.ts';
import type { Region } from './region.ts';

/** These times are short, so that the faults of a world outlast both of them. */
export const followerTimes = { takeover_after: 5, unknown_after: 15 } as const;

const expectedErrors: ReadonlySet<string> = new Set(['service_unavailable', 'outcome_unknown', 'lease_mismatch']);

/** How a follower reaches the region that it copies, and the region that keeps the copy. */
type Connections = Readonly<Record<'origin' | 'keeper', readonly [LinkTransport, Region]>>;

/** One life of a follower: the production `RegionFollower` and client core, in a process that can be paused or killed. */
export class FollowerProcess {
  readonly process: SimulatedProcess;
  readonly toOrigin: LinkTransport;
  readonly #world: SimulatedWorld;
  readonly #follower: SyncRunner;

  constructor(
    name: string,
    world: SimulatedWorld,
    random: SimulatedRandom,
    connect: (process: SimulatedProcess) => Connections,
  ) {
    this.#world = world;
    const clock = { rate: 1 + random.between(-clockError, clockError), wallOffsetMs: 0, turnMs: 0.1 };
    this.process = new SimulatedProcess(
      name,
      world,
      clock,
      () => 0,
      () => {},
    );
    const facilities = { ...this.process.clock, random: () => random.between(0, 1) };
    const callsOf = ([transport, { hosts }]: Connections['origin']) =>
      new RegistryCalls(transport, random.shuffled(hosts.map(({ id }) => id)), { environment: facilities });
    const { origin, keeper } = connect(this.process);
    [this.toOrigin] = origin;
    const options = { name: origin[1].name, holder: name, ...followerTimes };
    const local = callsOf(keeper);
    const log = { info: (...line: unknown[]) => this.#trace(line), warn: (...line: unknown[]) => this.#warned(line) };
    this.#follower = new SyncRunner(local, new RegionFollower(callsOf(origin), options), options, log);
    this.#follower.holder.subscribe((event) => this.#check(event));
    this.#follower.run().catch((error: Error) => world.violate('client-error', `${name} ends with ${error.stack}`));
  }

  /** Ends the process as SIGTERM would. */
  stop(): void {
    this.process.run(() => void this.#follower.stop().then(() => this.process.kill()));
  }

  #trace(line: readonly unknown[]): void {
    this.#world.trace(`${this.process.name}: ${JSON.stringify(line)}`);
  }

  /** The only warnings that a world causes are those of an outage. An omitted instance causes another one. */
  #warned(line: readonly unknown[]): void {
    this.#trace(line);
    const { error = '' } = line[0] as { readonly error?: string };
    if (!expectedErrors.has(error))
      this.#world.violate('client-error', `${this.process.name} logs ${JSON.stringify(line)}`);
  }

  #check(event: SourceHolderEvent): void {
    const { name } = this.process;
    this.#world.trace(`${name}: ${event.type === 'failed' ? event.error.message : JSON.stringify(event)}`);
    if (event.type === 'refused')
      this.#world.violate('client-error', `${name} leaves an instance out: ${JSON.stringify(event)}`);
    if (event.type === 'failed' && !expectedErrors.has(event.error.code))
      this.#world.violate('client-error', `a call of ${name} fails with ${event.error.stack}`);
  }
}
