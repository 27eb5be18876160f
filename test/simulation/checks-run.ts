/**
 * This world checks that a member that is cut off from the probed instances makes none of them unhealthy. No instance
 * is removed while no member can probe, while there is no leader, or while all probed instances fail.
 */

import type { Probes } from '../../src/shared/model/checks/probes.ts';
import type { CheckResult } from '../../src/shared/replicated/checks/checks.ts';
import { isTakenAsUp } from '../../src/shared/replicated/conditions.ts';
import type { Status } from '../../src/shared/replicated/records.ts';
import { type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const ids = ['a', 'b', 'c'];
const name = 'checked';
const ttl = { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 25 };

/** A status must follow its target within this time in a calm cluster. */
const patienceSeconds = 20;

interface Target {
  readonly id: string;
  isAlive: boolean;
  /** Whether it was ever dead. Otherwise it must never be unhealthy. */
  isSuspect: boolean;
  mayBeRemoved: boolean;
}

/**
 * Instances that members probe. A member that is cut off from them makes none unhealthy, and a cluster that is overloaded, has no
 * leader, or reaches no target removes none. A dead one is found and removed.
 */
export class ChecksRun {
  readonly counts = { probes: 0 };
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: readonly Host[];
  readonly #targets: readonly Target[];
  /** Its probes fail. */
  #cutOff: Host | null = null;
  /** Probes end without a result. */
  #isOverloaded = false;
  /** While only the members have faults, a target that was never dead must keep its traffic. */
  #keepsTraffic = false;

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    const settings = { ...withLongTicks(scenario).settings, maxPendingWrites: 1_000 };
    this.#operated = new Hosts(world, random, { ...scenario, settings });
    this.#hosts = ids.map((id) => this.#operated.add(id));
    for (const host of this.#hosts) host.probes = this.#probesOf(host);
    this.#targets = Array.from({ length: 11 }, (_, i) => ({
      id: `t${i}`,
      isAlive: true,
      isSuspect: false,
      mayBeRemoved: true,
    }));
  }

  async run(): Promise<void> {
    await this.#recover('after the founding');
    for (const target of this.#targets) this.#register(target);
    await this.#expect(this.#targets, 'up', 'after its registration');
    await this.#cutOneOff();
    await this.#random.pick([this.#overload, this.#loseMajority, this.#loseAllTargets])();
    const dead = this.#random.pick(this.#targets);
    Object.assign(dead, { isAlive: false, isSuspect: true, mayBeRemoved: true });
    await this.#pass(ttl.remove_after);
    await this.#expect([dead], undefined, 'although it is dead');
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  /** Meanwhile, members crash and messages are lost. One target fails and recovers. */
  async #cutOneOff(): Promise<void> {
    this.#cutOff = this.#random.pick(this.#hosts);
    this.#world.trace(`${this.#cutOff.id} is cut off from the targets`);
    for (let round = 0; round < 3; round++) {
      const host = this.#random.pick(this.#hosts);
      if (this.#random.chance(0.5)) this.#operated.kill(host);
      else for (const id of ids) if (id !== host.id) this.#operated.network.link(host.id, id).loss = 0.7;
      await this.#pass(this.#random.pick([1, 6]));
      await this.#recover('while one is cut off from the targets');
    }
    const target = await this.#failOne();
    target.isAlive = true;
    await this.#expect(this.#targets, 'up', 'although two members reach it');
    this.#cutOff = null;
  }

  /** A target recovers when nobody can see it any more. */
  readonly #overload = async () => {
    const target = await this.#failOne();
    this.#isOverloaded = true;
    target.isAlive = true;
    await this.#pass(ttl.remove_after + 5);
    const others = this.#targets.filter((each) => each !== target);
    await this.#expect(others, 'unknown', 'although nobody can probe it');
    await this.#expect([target], 'unhealthy', 'although no probe has succeeded');
    this.#isOverloaded = false;
    await this.#expect(this.#targets, 'up', 'after an overload');
  };

  readonly #loseMajority = async () => {
    const target = await this.#failOne();
    const survivor = this.#random.pick([...this.#hosts, null]);
    this.#keepsTraffic = true;
    for (const host of this.#hosts) if (host !== survivor) this.#operated.kill(host);
    target.isAlive = true;
    // After the longer time, the survivor no longer vouches for the statuses.
    await this.#pass(this.#random.pick([ttl.remove_after + 5, 70]));
    await this.#recover('after the loss of the majority');
    await this.#expect(this.#targets, 'up', 'after the loss of the majority');
    this.#keepsTraffic = false;
  };

  readonly #loseAllTargets = async () => {
    for (const target of this.#targets) Object.assign(target, { isAlive: false, isSuspect: true });
    await this.#pass(ttl.remove_after + 5);
    await this.#expect(this.#targets, 'unhealthy', 'although nobody reaches it');
    for (const target of this.#targets) target.isAlive = true;
    await this.#expect(this.#targets, 'up', 'after the network has returned');
  };

  async #failOne(): Promise<Target> {
    const target = Object.assign(this.#random.pick(this.#targets), { isAlive: false, isSuspect: true });
    await this.#expect([target], 'unhealthy', 'although it is dead');
    return target;
  }

  async #recover(when: string): Promise<void> {
    this.#operated.calm();
    for (const host of this.#hosts) this.#operated.start(host, ids);
    await this.#operated.expectToServe(this.#hosts, when);
  }

  #probesOf(host: Host): Probes {
    const probe: Probes['probe'] = ({ target }) => {
      this.counts.probes++;
      const isReached =
        host !== this.#cutOff && this.#targets.some(({ id, isAlive }) => isAlive && target === `${id}:1`);
      const result: CheckResult = isReached
        ? { status: 'passing', output: '' }
        : { status: 'critical', output: 'failed' };
      const { process } = host;
      const value = this.#isOverloaded ? null : result;
      return new Promise((end) =>
        process?.clock.after(this.#random.pick([1, isReached ? 50 : 1_000]), () => end(value)),
      );
    };
    return { probe, vet: async () => 'allowed', avoid() {}, close() {} };
  }

  /** Repeats it until it is acknowledged. */
  #register(target: Target): void {
    if (!target.mayBeRemoved || !target.isAlive) return;
    const { id } = target;
    const body = {
      name,
      id,
      version: '1.0.0',
      interfaces: { TCP: `${id}:1` },
      ttl,
      checks: [{ type: 'tcp', interval: 2, timeout: 1 }],
    };
    this.#operated.call(
      this.#random.pick(this.#hosts),
      ({ registry }) => registry.register(body),
      () => {
        target.mayBeRemoved = false;
      },
    );
    this.#world.after(3_000, () => this.#register(target));
  }

  async #pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds && !this.#world.violation; second++) await this.#look();
  }

  /** Takes a second. @returns `null` if the read has not ended */
  async #look(): Promise<ReadonlyMap<string, Status> | null> {
    let statuses: ReadonlyMap<string, Status> | null = null;
    const registered = this.#targets.filter(({ mayBeRemoved }) => !mayBeRemoved);
    const host = this.#random.pick(this.#hosts);
    this.#operated.call(
      host,
      async ({ registry }) => registry.getInstances(name, {}),
      (_, { value }) => {
        statuses = new Map(value.map(({ id, status }) => [id, status]));
        for (const target of registered) {
          const status = statuses.get(target.id);
          if (status === undefined && !target.mayBeRemoved)
            this.#world.violate('false-expiry', `${target.id} was removed`);
          if (status === 'unhealthy' && !target.isSuspect)
            this.#world.violate('false-expiry', `${target.id} is unhealthy`);
          const hasTraffic = value.some((record) => record.id === target.id && isTakenAsUp(record));
          if (this.#keepsTraffic && !target.isSuspect && !hasTraffic)
            this.#world.violate('moved-traffic', `${target.id} has lost its traffic`);
        }
      },
    );
    await this.#operated.pass(1);
    return statuses;
  }

  /** @param status `undefined`: not listed */
  async #expect(targets: readonly Target[], status: Status | undefined, when: string): Promise<void> {
    let wrong: Target | undefined = targets[0];
    for (let second = 0; wrong && second < patienceSeconds && !this.#world.violation; second++) {
      const statuses = await this.#look();
      if (statuses) wrong = targets.find(({ id }) => statuses.get(id) !== status);
    }
    if (wrong) this.#world.violate('progress', `${wrong.id} is not ${status ?? 'removed'} ${when}`);
  }
}
