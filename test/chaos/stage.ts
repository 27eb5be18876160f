import { setTimeout } from 'node:timers/promises';
import { DrainClients } from '../simulation/locks/drain-clients.ts';
import { LockClients } from '../simulation/locks/lock-clients.ts';
import type { ClientSurroundings } from '../simulation/locks/surroundings.ts';
import { SimulatedRandom } from '../simulation/random.ts';
import { ChaosCluster } from './chaos-cluster.ts';
import { ClientLoop } from './client-loop.ts';
import type { Face } from './face.ts';
import { GrpcApi } from './grpc-face.ts';
import { LeaseWatch } from './leases.ts';
import { restLockCalls } from './lock-calls.ts';
import { Observers } from './observers/observers.ts';
import { RestTestServer } from './rest-face.ts';
import { Traffic } from './traffic.ts';

/** Each kind has this many clients, which connect directly or through links of their own. */
const clientsOfAKind = 2;

const readyWithinMs = 180_000;

/** A session lasts for at least 20 s, because Consul's shortest TTL is 10 s. */
const lifeSeconds = (kind: string) => (kind === 'session' ? [20] : [2, 4]);

/** A cluster with its clients. */
export class Stage {
  readonly cluster: ChaosCluster;
  readonly traffic = new Traffic('shared');
  readonly leases: LeaseWatch;
  readonly locks: LockClients;
  readonly drains: DrainClients;
  readonly observers: Observers;
  readonly #clientLoops: readonly ClientLoop[];

  private constructor(cluster: ChaosCluster, seed: string) {
    this.cluster = cluster;
    const { urls, grpcAddresses } = cluster.processes;
    this.leases = new LeaseWatch(urls, grpcAddresses, new SimulatedRandom(`${seed}/leases`), (text) =>
      this.traffic.violation(text),
    );
    this.locks = new LockClients(this.#surroundings(`${seed}/locks`), { lifeSeconds, thinkMs: 100 });
    this.drains = new DrainClients(this.#surroundings(`${seed}/drains`));
    this.observers = new Observers(cluster, (text) => this.traffic.violation(text));
    this.#clientLoops = this.#faces().flatMap(({ name, make }) =>
      Array.from({ length: clientsOfAKind }, (_, i) => {
        const random = new SimulatedRandom(`${seed}/${name}-${i}`);
        return new ClientLoop(`${name}-${i}`, make(), cluster.size, this.traffic, random);
      }),
    );
  }

  static async set(seed: string, members: number, hasSmallDisk: boolean): Promise<Stage> {
    const random = new SimulatedRandom(`${seed}/links`);
    return new Stage(await ChaosCluster.start({ members, hasSmallDisk, fraction: () => random.fraction() }), seed);
  }

  start(): void {
    for (const loop of this.#clientLoops) loop.start();
    this.leases.start();
    this.locks.start();
    this.drains.start(100);
  }

  /** Takes every disturbance back and starts whoever is down. Resolves when all members serve. */
  async heal(): Promise<void> {
    const { processes, network, smallDisk, all } = this.cluster;
    network.heal();
    if (typeof smallDisk !== 'string') smallDisk.clear();
    for (const member of all) {
      this.cluster.controls(member).reset();
      await processes.kill(member, 'SIGCONT');
      if (!processes.isRunning(member)) this.cluster.startMember(member);
    }
    await processes.ready(readyWithinMs);
  }

  async stopClients(): Promise<void> {
    await Promise.all([...this.#clientLoops, this.locks, this.drains].map((clients) => clients.stop()));
  }

  #surroundings(seed: string): ClientSurroundings {
    const random = new SimulatedRandom(seed);
    return {
      calls: restLockCalls(this.cluster.processes.urls, random, (text) => this.traffic.violation(text)),
      random,
      nowMs: () => performance.now(),
      sleep: (ms) => setTimeout(ms),
      violate: (check, message) => this.traffic.violation(`${check}: ${message}`),
    };
  }

  #faces(): { readonly name: string; readonly make: () => Face }[] {
    const { cluster } = this;
    const { urls, grpcAddresses } = cluster.processes;
    return [
      { name: 'rest', make: () => new RestTestServer(urls) },
      { name: 'grpc', make: () => new GrpcApi(grpcAddresses) },
      {
        name: 'far-rest',
        make: () => new RestTestServer(cluster.all.map((member) => cluster.network.restUrl(member))),
      },
      { name: 'far-grpc', make: () => new GrpcApi(cluster.all.map((member) => cluster.network.grpcAddress(member))) },
    ];
  }
}
