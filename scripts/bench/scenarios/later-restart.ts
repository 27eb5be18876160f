import type { Scenario } from '../scenario.ts';
import { planFor, withKeepAlivesAtLeader } from './fleet.ts';
import { restartScenario } from './restart.ts';

const heartbeatSeconds = 10;

/** A system that has run for a while may have a newer snapshot than one whose registrations have just ended. */
export function laterRestartScenario(count = 100_000, durationMs = 60_000): Scenario {
  const seconds = durationMs / 1_000;
  const scenario = restartScenario(count, {
    method: `Each system then runs for ${seconds} s with the load of the scenario \`fleet\`, in which each instance sends a heartbeat every ${heartbeatSeconds} s.`,
    async run(stage, system) {
      const plan = { ...(await planFor(system, count, heartbeatSeconds)), warmUpMs: 0, durationMs };
      await stage.pacedLoad(await withKeepAlivesAtLeader(system, plan), () => {});
    },
  });
  return { ...scenario, name: 'later-restart', title: `${scenario.title} that have run for ${seconds} s` };
}
