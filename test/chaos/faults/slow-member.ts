import { setTimeout as sleep } from 'node:timers/promises';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';
import { call, registration } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { type ActiveFault, type Fault, fault, nameOf, type Scene } from '../fault.ts';
import { insist } from './insist.ts';

/** With this delay, some calls at the member time out and others succeed, so the member never looks simply failed. */
const writeDelayMs = 2_200;

const unhealthyAfterMs = 8_000;
const heartbeatMs = 500;

/** The leader needs this time to notice an expiry and to commit it, on a machine that all clients keep busy. */
const toleranceMs = 2_000;

const service = 'beside-slow-disk';
const path = `/v1/services/${service}`;

/** Registers and reads the instances of this fault at a member whose disk is healthy. */
class Witness {
  readonly #url: string;

  constructor(url: string) {
    this.#url = url;
  }

  register(id: string, timeoutMs: number): Promise<unknown> {
    const ttl = { heartbeat_interval: timeoutMs / 2_000, unhealthy_after: timeoutMs / 1_000, remove_after: 600 };
    return insist(this.#url, 'POST', '/v1/services', registration(service, id, { ttl }));
  }

  async idsUp(): Promise<readonly string[]> {
    const records: readonly InstanceRecord[] = (await insist(this.#url, 'GET', `${path}/instances`)).body;
    return records.filter(({ status }) => status === 'up').map(({ id }) => id);
  }

  /** An earlier fault can still delay expiry, which must not be blamed on the slow disk. */
  async untilLeasesAge(): Promise<void> {
    await this.register('dead', 500);
    const hasExpired = async () => ((await this.idsUp()).includes('dead') ? undefined : true);
    await waitFor(hasExpired, { timeoutMs: 120_000, what: 'an instance to expire before the disk slows down' });
  }

  async clear(): Promise<void> {
    for (const id of ['dead', 'running']) await insist(this.#url, 'DELETE', `${path}/${id}`);
  }
}

/** Waits until the dead instance has expired. @returns what went wrong, or `null` */
async function watchExpiry(witness: Witness, diedAtMs: number): Promise<string | null> {
  for (; ; await sleep(100)) {
    // The time is taken before the read, so that a slow read cannot make an expiry look late.
    const silentMs = Math.round(performance.now() - diedAtMs);
    const up = await witness.idsUp();
    if (!up.includes('running')) return 'an instance expired although it sent its heartbeats to that member';
    if (!up.includes('dead')) return null;
    if (silentMs > 2 * unhealthyAfterMs + toleranceMs) {
      return `an instance with a timeout of ${unhealthyAfterMs} ms was still up after ${silentMs} ms of silence`;
    }
  }
}

/**
 * One member's disk stays slow until a dead instance has expired, which may be at most one further `unhealthy_after`
 * late. An instance that sends its heartbeats only to the slow member must not expire.
 */
async function slowMember({ cluster, traffic, random }: Scene, isLeader: boolean): Promise<ActiveFault> {
  const leader = await cluster.processes.leader();
  const member = isLeader ? leader : random.pick(cluster.all.filter((each) => each !== leader));
  const witness = new Witness(cluster.processes.url(random.pick(cluster.all.filter((each) => each !== member))));
  await witness.untilLeasesAge();
  await witness.register('running', unhealthyAfterMs);
  const beat = () => call(cluster.processes.url(member), 'PUT', `${path}/running/heartbeat`).catch(() => null);
  const beating = setInterval(beat, heartbeatMs);
  try {
    cluster.controls(member).set({ writeDelayMs });
    await cluster.controls(member).inForce();
    // This lease begins after the last heartbeat on a fast disk. If later heartbeats were lost, `running` expires first.
    await witness.register('dead', unhealthyAfterMs);
    const diedAtMs = performance.now();
    const problem = await watchExpiry(witness, diedAtMs);
    if (problem !== null) traffic.violation(`While the disk of ${nameOf(member)} was slow, ${problem}`);
    const outcome = problem ?? `a dead instance expired after ${Math.round(performance.now() - diedAtMs)} ms`;
    return {
      what: `${nameOf(member)}, ${writeDelayMs} ms a write, ${outcome}`,
      heal: async () => {
        cluster.controls(member).set({ writeDelayMs: 0 });
        await witness.clear();
      },
    };
  } finally {
    clearInterval(beating);
  }
}

/** They come alone, because the bound holds only while the other members are healthy. */
export const slowMemberFaults: readonly Fault[] = [
  fault('slow-follower-disk', 'disk', (scene) => slowMember(scene, false), { comesAlone: true, isLong: true }),
  fault('slow-leader-disk', 'disk', (scene) => slowMember(scene, true), { comesAlone: true, isLong: true }),
];
