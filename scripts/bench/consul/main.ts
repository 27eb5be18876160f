import { tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { toolPath } from '../../../test/harness/tools.ts';
import { otherNodeWarning } from '../../release/pinned-node.ts';
import { isInstalled } from '../load/run-program.ts';
import { busyWarning, describeMachine } from '../machine.ts';
import { cpuSecondsOf } from '../process-usage.ts';
import { plainTable } from '../report/table.ts';
import { timeOfChange } from './blocking-queries.ts';
import { measureChecks } from './checks.ts';
import { alternate, compared, type Pair } from './comparison.ts';
import { measureAgents } from './host-agents.ts';
import { createKeys, readKeys, writeKeys } from './keys.ts';
import { askDns, askHealth, type Rate } from './rates.ts';
import { type AtEnd, registerService, type Servers, startConsul, startManifest, versionOfConsul } from './servers.ts';
import { measureFleet } from './simulated-fleet.ts';

const usage = `Compares three members with three servers of Consul on this machine, and measures what health checks and host agents
cost. It takes about 11 minutes, and ends after 15. It needs Linux, wrk, and the program consul in the directory that
TEST_TOOLS names.

  npm run tool -- bench:consul [--only dns,health,blocking,keys,checks,agent,fleet] [--rounds 5] [--seconds 3] [--queries 1000]
                          [--checks 10000] [--interval 10] [--check-seconds 20]
                          [--agent-seconds 60] [--node PATH]... [--agents 2000] [--fleet-seconds 20]

dns       A records of 10 instances, over UDP, in rounds of so many --seconds
health    /v1/health/service/NAME?passing with 10 instances, likewise
blocking  the time from a change until the last of so many blocking --queries has its response
keys      reads and then writes of 1,000 keys with values of 100 bytes, in rounds of so many --seconds
checks    only Manifest: so many HTTP --checks with this --interval, for --check-seconds in each phase
agent     memory and CPU time of a host agent and of Consul's agent, each with 20 services and checks, for --agent-seconds;
          each --node adds a host agent that runs on that binary of Node.js
fleet     only Manifest: the members' load from so many simulated --agents with five services each, for --fleet-seconds

A result is the median of the rounds, with the least and the greatest value. Two earlier rounds warm the servers up.`;

const partsOfServers = ['dns', 'health', 'blocking', 'keys'];
const allParts = [...partsOfServers, 'checks', 'agent', 'fleet'];
const warmUpRounds = 2;
const limitMs = 900_000;

function refuse(problem: string): never {
  console.error(problem);
  return process.exit(64);
}

function readFlags() {
  const text = (fallback: unknown) => ({ type: 'string', default: String(fallback) }) as const;
  const options = {
    only: text(allParts),
    rounds: text(5),
    seconds: text(3),
    queries: text(1_000),
    checks: text(10_000),
    interval: text(10),
    'check-seconds': text(20),
    'agent-seconds': text(60),
    node: { type: 'string', multiple: true },
    agents: text(2_000),
    'fleet-seconds': text(20),
    help: { type: 'boolean', default: false },
  } as const;
  try {
    return parseArgs({ options }).values;
  } catch (error) {
    return refuse(`${(error as Error).message}. See --help.`);
  }
}

const flags = readFlags();
if (flags.help) {
  console.log(usage);
  process.exit(0);
}

function number(name: Exclude<keyof typeof flags, 'only' | 'node' | 'help'>): number {
  const value = Number(flags[name]);
  if (Number.isSafeInteger(value) && value > 0) return value;
  return refuse(`--${name} must be a whole number above 0. It was "${flags[name]}".`);
}

const [rounds, seconds, queries] = [number('rounds'), number('seconds'), number('queries')];
const checkPlan = { checks: number('checks'), intervalSeconds: number('interval'), seconds: number('check-seconds') };
const agentPlan = { seconds: number('agent-seconds'), nodes: [process.execPath, ...(flags.node ?? [])] };
const fleetPlan = { agents: number('agents'), seconds: number('fleet-seconds') };
const parts = flags.only.split(',');
const isComparing = parts.some((part) => partsOfServers.includes(part));
const consulProgram = toolPath('consul');
if (parts.some((part) => !allParts.includes(part))) refuse(`--only takes ${allParts}. It was "${flags.only}".`);
if ((isComparing || parts.includes('agent')) && !consulProgram)
  refuse('Set TEST_TOOLS to a directory with the program consul (test/README.md).');
if ((parts.includes('health') || parts.includes('keys')) && !isInstalled('wrk'))
  refuse('wrk is not on the PATH (Debian: apt install wrk).');

const stops: (() => unknown)[] = [];
const atEnd: AtEnd = (stop) => stops.push(stop);

async function stopAll(): Promise<void> {
  while (stops.length > 0) await stops.pop()?.();
}

async function compare(): Promise<void> {
  const systems: Pair<Servers> = [await startManifest(atEnd), await startConsul(consulProgram, atEnd)];
  for (const servers of systems) await registerService(servers);
  const whenWarm = async <T>(measure: (servers: Servers) => Promise<T>) =>
    (await alternate(systems, warmUpRounds + rounds, measure)).slice(warmUpRounds);
  // The generator shares the cores with the servers, which brings the rates closer together. The CPU time has no such error.
  const rowsOfRate = async (what: string, ask: (servers: Servers, seconds: number) => Promise<Rate>) => {
    const pairs = await whenWarm(async (servers) => {
      const before = cpuSecondsOf(servers.pids);
      const rate = await ask(servers, seconds);
      const cpuSeconds = cpuSecondsOf(servers.pids) - before;
      return { 'per second': rate.operations / rate.seconds, 'CPU µs each': (1e6 * cpuSeconds) / rate.operations };
    });
    return (['per second', 'CPU µs each'] as const).map((unit) =>
      compared(
        `${what}, ${unit}`,
        pairs.map(([own, other]) => [own[unit], other[unit]]),
      ),
    );
  };
  const rows = [['', 'Manifest', versionOfConsul(consulProgram), 'Manifest / Consul']];
  try {
    if (parts.includes('dns')) rows.push(...(await rowsOfRate('DNS answers', askDns)));
    if (parts.includes('health')) rows.push(...(await rowsOfRate('health queries', askHealth)));
    if (parts.includes('blocking')) {
      const pairs = await whenWarm((servers) => timeOfChange(servers, queries));
      rows.push(compared(`a change reaches ${queries} blocking queries, ms`, pairs));
    }
    if (parts.includes('keys')) {
      for (const servers of systems) await createKeys(servers);
      rows.push(...(await rowsOfRate('reads of keys', readKeys)));
      rows.push(...(await rowsOfRate('writes of keys', writeKeys)));
    }
  } finally {
    console.log(`\n${plainTable(rows)}`);
  }
}

async function run(): Promise<void> {
  const machine = describeMachine(tmpdir());
  console.log(`${machine.processor}, ${machine.cores} cores, Node.js ${process.versions.node}`);
  for (const warning of [busyWarning(machine), otherNodeWarning()]) if (warning) console.log(warning);
  if (isComparing) await compare();
  await stopAll();
  const startCluster = async () => (await startManifest(atEnd)).cluster;
  const show = (title: string, rows: string[][]) => {
    console.log(`\n${title}\n${plainTable(rows)}`);
    return stopAll();
  };
  if (parts.includes('checks')) {
    const rows = await measureChecks(await startCluster(), checkPlan, atEnd);
    await show(`${checkPlan.checks} HTTP checks at ${checkPlan.intervalSeconds} s`, rows);
  }
  if (parts.includes('agent')) {
    const rows = await measureAgents(await startCluster(), consulProgram, agentPlan, atEnd);
    await show(`Agents with 20 services and checks, for ${agentPlan.seconds} s`, rows);
  }
  if (parts.includes('fleet')) {
    const rows = await measureFleet(await startCluster(), fleetPlan, atEnd);
    await show(`${fleetPlan.agents} simulated agents with five services each, for ${fleetPlan.seconds} s`, rows);
  }
}

const interruption = new Promise<never>((_, fail) => {
  setTimeout(fail, limitMs, new Error('The time is over. Choose fewer parts with --only, or smaller sizes.'));
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => fail(new Error('Interrupted.')));
});
try {
  await Promise.race([run(), interruption]);
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}
await stopAll();
process.exit();
