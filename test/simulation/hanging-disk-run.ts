import { expectRefusal, type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const requests = 3;

/** An operator removes members and moves the leadership while the disk of one member hangs. The others have to go on serving. */
export class HangingDiskRun {
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: readonly Host[];
  readonly counts = { requestsBesideHangingDisk: 0 };

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#random = random;
    this.#operated = new Hosts(world, random, withLongTicks(scenario));
    this.#hosts = ['a', 'b', 'c', 'd'].slice(0, random.pick([3, 3, 4])).map((id) => this.#operated.add(id));
  }

  async run(): Promise<void> {
    const ids = this.#hosts.map(({ id }) => id);
    for (const host of this.#hosts) this.#operated.start(host, ids);
    await this.#operated.expectToServe(this.#hosts, 'after the founding');
    const leader = this.#hosts.find(({ member }) => member?.status().role === 'leader');
    const hanging = leader && this.#random.chance(0.3) ? leader : this.#random.pick(this.#hosts);
    hanging.disk.condition.hangs = true;
    const asked = this.#random.pick(this.#hosts.filter((host) => host !== hanging));
    await this.#operated.expectToServe([asked], `while the disk of ${hanging.id} hangs`);
    // The leader needs two seconds to notice a disk that hangs.
    await this.#operated.pass(this.#random.pick([2.5, 2.5, 6]));
    for (let request = 0; request < requests; request++) {
      const { id } = this.#random.pick(this.#hosts);
      const action = this.#random.chance(0.7) ? 'removeMember' : 'transferLeader';
      asked.process?.run(() => void asked.member?.[action](id).catch(expectRefusal));
      this.counts.requestsBesideHangingDisk++;
      await this.#operated.pass(this.#random.pick([0.5, 2]));
      await this.#operated.expectToServe([asked], `after ${action}(${id})`);
    }
    await this.#operated.expectToRead([asked]);
    for (const host of this.#hosts) this.#operated.kill(host);
  }
}
