import { MemoryFiles } from '../consensus/storage/memory-files.ts';
import { vouchMs } from '../member/context/settings.ts';
import type { SourceService } from '../shared/model/sources/source-service.ts';
import { MovableClock, nextIteration } from './movable-clock.ts';
import { refuseAt } from './refusing-ports.ts';
import { type Listeners, type Ports, startTestMember, type TestMember, tickMs } from './test-member.ts';

/** A cluster of one member, which keeps its data, its clock and its ports through restarts and outages. */
export class TestCluster {
  readonly clock: MovableClock;
  readonly #startMember: () => Promise<TestMember>;
  #running: TestMember;
  #listeners: Listeners;
  #outage: { needsRestart: boolean } | null = null;
  #isClosed = false;

  static async start(authToken: string | null): Promise<TestCluster> {
    const clock = new MovableClock();
    const files = new MemoryFiles();
    const startMember = (): Promise<TestMember> => startTestMember(clock, files, authToken);
    const running = await startMember();
    const cluster = new TestCluster(clock, startMember, running, await running.listen({ rest: 0, grpc: 0 }));
    await cluster.#untilHealthy();
    return cluster;
  }

  private constructor(
    clock: MovableClock,
    startMember: () => Promise<TestMember>,
    running: TestMember,
    listeners: Listeners,
  ) {
    this.clock = clock;
    this.#startMember = startMember;
    this.#running = running;
    this.#listeners = listeners;
  }

  get ports(): Ports {
    return this.#listeners.ports;
  }

  get sources(): SourceService {
    return this.#running.member.sources;
  }

  restart(): Promise<void> {
    return this.outage(() => {
      if (this.#outage) this.#outage.needsRestart = true;
    });
  }

  async outage<Result>(during: () => Result | Promise<Result>): Promise<Result> {
    if (this.#outage) return during();
    const outage = { needsRestart: false };
    this.#outage = outage;
    await this.#replaceListeners(refuseAt);
    const beganMs = this.clock.wallMs();
    this.clock.hold();
    try {
      return await during();
    } finally {
      this.clock.release();
      this.#outage = null;
      if (!this.#isClosed) {
        if (outage.needsRestart || this.clock.wallMs() - beganMs > vouchMs) await this.#restartMember();
        await this.#replaceListeners(this.#running.listen);
      }
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#listeners.close();
    await this.#running.member.stop();
  }

  async #restartMember(): Promise<void> {
    await this.#running.member.stop();
    this.#running = await this.#startMember();
    // Without a read, the member is healthy only after its next report, and the new leases would age until then.
    this.#running.member.registry.catchUp().catch(() => {});
    await this.#untilHealthy();
  }

  async #untilHealthy(): Promise<void> {
    while ((await this.#running.member.cluster.health()).status !== 'healthy') await this.clock.advance(tickMs);
  }

  async #replaceListeners(listen: (ports: Ports) => Promise<Listeners>): Promise<void> {
    await this.#listeners.close();
    this.#listeners = await listen(this.ports);
    // The clients in this process must notice that their connections are closed, before they send the next request.
    await nextIteration();
    await nextIteration();
  }
}
