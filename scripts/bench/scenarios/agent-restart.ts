import { waitFor } from '../../../test/harness/wait-for.ts';
import { calmMethod, untilCalm } from '../calm.ts';
import { labelOf, type Round } from '../compare.ts';
import { servicesOfAgent, startAgents } from '../fleet-writers.ts';
import { cpuSecondsOf, largestMibOf } from '../process-usage.ts';
import { digits } from '../report/table.ts';
import type { Row, Scenario, Stage } from '../scenario.ts';
import { samplesOf, sumOf } from '../systems/exposition.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';
import { restart } from './restart.ts';

/** The second case of the restart. It has a scenario of its own, because etcd has nothing like it. */
export const agentRestartScenario = (count = 20_000): Scenario => ({
  name: 'agent-restart',
  title: `Restart of all members with ${digits(count)} instances of host agents`,
  async run(stage) {
    const { previous } = stage.settings;
    const rows: Row[] = [];
    for (const variant of previous === undefined ? [{}] : [{}, { program: previous }]) {
      const system = await stage.startManifest(variant);
      const values = await measure(stage, system, count);
      rows.push({ case: 'all members killed', system: labelOf(system), operation: 'lookup', values });
      await stage.end(system);
    }
    return {
      method: `${digits(count / servicesOfAgent)} simulated host agents each register ${servicesOfAgent} instances with an HTTP check, as in the scenario \`managed-fleets\`. When the cluster is calm, all three members get SIGKILL and start together. When all members respond, each agent sends what a real agent sends after a restart: its heartbeats, its node, a read of its services, and one confirmation of all its instances. ${calmMethod} The CPU time is that of all three members, and the memory is the resident size of the largest member. The expiries are those of living instances. The case runs once.`,
      columns: [
        { key: 'allAnswerMs', title: 'all members', unit: 'ms' },
        { key: 'allUpMs', title: 'all instances up', unit: 'ms' },
        { key: 'cpuSeconds', title: 'CPU', unit: 's' },
        { key: 'cpuUntilUp', title: 'CPU until all instances are up', unit: 's' },
        { key: 'cpuUntilCalm', title: 'CPU until calm', unit: 's' },
        { key: 'memory', title: 'memory', unit: 'MiB' },
        { key: 'expiries', title: 'expiries' },
      ],
      rows,
    };
  },
});

async function measure(stage: Stage, system: ManifestSystem, count: number): Promise<Round> {
  const ending = new AbortController();
  const allAreUp = async () => {
    const { headers } = await system.cluster.get(0, '/v1/services?name=bench-&status=up&limit=1');
    return Number(headers.get('x-total-count')) === count || undefined;
  };
  try {
    const recover = await startAgents(system.cluster, count, AbortSignal.any([stage.signal, ending.signal]));
    await untilCalm(system, Number.NEGATIVE_INFINITY, stage.signal);
    // The instances of different services differ in their addresses and in the number of their interfaces.
    const restarted = await restart(system, { less: count, more: count });
    const respondedMs = performance.now();
    await recover();
    await waitFor(allAreUp, { timeoutMs: 120_000, what: 'all instances to be up' });
    const allUpMs = restarted.allAnswerMs + performance.now() - respondedMs;
    const cpuUntilUp = cpuSecondsOf(system.pids());
    await untilCalm(system, respondedMs, stage.signal);
    const [cpuUntilCalm, memory] = [cpuSecondsOf(system.pids()), largestMibOf(system.pids())];
    return { ...restarted, allUpMs, cpuUntilUp, cpuUntilCalm, memory, expiries: await countExpiries(system) };
  } finally {
    ending.abort();
  }
}

/** A member counts only the expiries that it applies after it has caught up, so the largest count is the complete one. */
async function countExpiries({ cluster }: ManifestSystem): Promise<number> {
  const countAt = async (member: number) =>
    sumOf(samplesOf(await (await cluster.get(member, '/v1/metrics')).text(), 'manifest_expiries_total'));
  return Math.max(...(await Promise.all(cluster.members.map((_, member) => countAt(member)))));
}
