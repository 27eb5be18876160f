/**
 * This world checks that a live host never loses its services: not while members crash, hang or cannot be reached, not
 * while its own programs flood its agent, and not when the agent is killed and starts again. Once the host has died, its
 * services must lose their traffic. The members' results of checks must also become equal to the agent's.
 */

import { nodeCriticalSeconds } from '../../src/shared/model/nodes/node-times.ts';
import { isTakenAsUp } from '../../src/shared/replicated/conditions.ts';
import { AgentMachine } from './agents/agent-machine.ts';
import { type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const ids = ['a', 'b', 'c'];
const name = 'web';

/** One instance comes from a file and is probed. A program registers the other, and reports its status. */
const probed = { Name: name, ID: 'probed', Port: 80, Checks: [{ CheckID: 'tcp', TCP: ':80', Interval: '10s' }] };
const reporting = { Name: name, ID: 'reporting', Port: 81, Check: { CheckID: 'ttl', TTL: '10s' } };

/** A fault lasts so long that the host would lose its services if the fault stopped its heartbeats. */
const faultSeconds = nodeCriticalSeconds + 7;

const patienceSeconds = 40;

export class AgentsRun {
  readonly counts = { agentReads: 0 };
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: readonly Host[];
  readonly #agent: AgentMachine;
  #keepsTraffic = false;

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    const settings = { ...withLongTicks(scenario).settings, maxPendingWrites: 1_000 };
    this.#operated = new Hosts(world, random, { ...scenario, settings });
    this.#hosts = ids.map((id) => this.#operated.add(id));
    this.#agent = new AgentMachine(world, random.fork('agent'), this.#hosts, {
      ...{ nodeName: 'web-1', address: '10.0.0.7', nodeMeta: {}, datacenter: null, tokens: {}, allowsScripts: false },
      services: [{ file: 'web.json', line: 1, id: probed.ID, name, body: probed }],
      checks: [],
    });
  }

  async run(): Promise<void> {
    this.#agent.start();
    await this.#recover('after the founding');
    this.#agent.put('service/register', reporting);
    await this.#expectServing(2, 'after the start of the agent');
    this.#keepsTraffic = true;
    const ofMembers = this.#random.pick([this.#loseOne, this.#hangOne, this.#loseMajority]);
    for (const fault of this.#random.shuffled([ofMembers, this.#flood])) {
      await fault();
      await this.#recover('after a fault');
      await this.#expectServing(2, 'after a fault');
    }
    await this.#changeResults();
    // A lost heartbeat shows only when the lease clock has run for long enough after the last fault.
    await this.#pass(faultSeconds);
    this.#keepsTraffic = false;
    this.#agent.kill();
    await this.#expectServing(0, 'although their host is dead');
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  /** One member is dead, and the agent reaches only one of the other two. */
  readonly #loseOne = async () => {
    const [dead, unreachable] = this.#random.shuffled(this.#hosts) as [Host, Host];
    this.#world.trace(`${dead.id} dies, and the agent cannot reach ${unreachable.id}`);
    this.#operated.kill(dead);
    this.#agent.unreachable = unreachable;
    await this.#passWithRestart();
    this.#agent.unreachable = null;
  };

  readonly #hangOne = async () => {
    const { id, process } = this.#random.pick(this.#hosts);
    this.#world.trace(`${id} hangs`);
    process?.pause();
    await this.#passWithRestart();
    process?.resume();
  };

  readonly #loseMajority = async () => {
    const survivor = this.#random.pick([...this.#hosts, null]);
    this.#world.trace(`all members but ${survivor?.id ?? 'none'} die`);
    for (const host of this.#hosts) if (host !== survivor) this.#operated.kill(host);
    await this.#passWithRestart();
  };

  /** The programs ask for more writes than the members finish before the leases of the host would end. */
  readonly #flood = async () => {
    this.#world.trace('the programs flood the agent');
    this.#agent.slownessMs = 4_000;
    for (let count = 0; count < 60; count++) this.#agent.put('service/register', { Name: 'flood', ID: `f${count}` });
    await this.#passWithRestart();
    this.#agent.slownessMs = 0;
  };

  /** A result changes while its write fails, and changes again while the retry is on its way. */
  async #changeResults(): Promise<void> {
    const agent = this.#agent;
    agent.put('service/register', { Name: 'changing', Check: { CheckID: 'changing', TTL: '1h' } });
    await this.#expectResult('critical');
    agent.isRefused = true;
    agent.put('check/pass/changing');
    await this.#pass(1);
    agent.isRefused = false;
    agent.onArrival = (body) => {
      if (body.includes('"Name":"changing"')) agent.put('check/warn/changing');
    };
    await this.#expectResult('warning');
    agent.onArrival = () => {};
  }

  async #expectResult(wanted: string): Promise<void> {
    let shown: string | undefined;
    for (let second = 0; second < patienceSeconds && !this.#world.violation; second++) {
      this.#operated.call(
        this.#random.pick(this.#hosts),
        async ({ registry }) => registry.getInstances('changing', {}),
        (_, { value }) => {
          shown = value[0]?.checks?.find(({ id }) => id === 'changing')?.status;
        },
      );
      await this.#look();
      if (shown === wanted) return;
    }
    this.#world.violate('progress', `a check is ${wanted} at the agent, but stays ${shown} at the members`);
  }

  async #passWithRestart(): Promise<void> {
    const before = this.#random.integer(faultSeconds);
    await this.#pass(before);
    if (this.#random.chance(0.5)) {
      this.#agent.kill();
      await this.#pass(1);
      this.#agent.start();
    }
    await this.#pass(faultSeconds - before);
  }

  async #recover(when: string): Promise<void> {
    this.#operated.calm();
    for (const host of this.#hosts) this.#operated.start(host, ids);
    const reporter = () => {
      this.#agent.put('check/pass/ttl');
      cancel = this.#world.after(1_000, reporter);
    };
    let cancel = this.#world.after(0, reporter);
    await this.#operated.expectToServe(this.#hosts, when);
    cancel();
  }

  async #pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds && !this.#world.violation; second++) await this.#look();
  }

  /** Takes a second. Returns how many instances get traffic, or `null` if the read has not ended. */
  async #look(): Promise<number | null> {
    let serving: number | null = null;
    const mustServe = this.#keepsTraffic;
    this.#agent.put('check/pass/ttl');
    this.#operated.call(
      this.#random.pick(this.#hosts),
      async ({ registry }) => registry.getInstances(name, {}),
      (_, { value }) => {
        this.counts.agentReads++;
        serving = value.filter(isTakenAsUp).length;
        if (!mustServe || !this.#keepsTraffic || serving === 2) return;
        const statuses = value.map(({ id, status }) => `${id} is ${status}`).join(', ');
        this.#world.violate('moved-traffic', `a live host has lost a service: ${statuses || 'none is listed'}`);
      },
    );
    await this.#operated.pass(1);
    return serving;
  }

  async #expectServing(count: number, when: string): Promise<void> {
    for (let second = 0; second < patienceSeconds && !this.#world.violation; second++) {
      if ((await this.#look()) === count) return;
    }
    this.#world.violate('progress', `the number of instances with traffic is not ${count} ${when}`);
  }
}
