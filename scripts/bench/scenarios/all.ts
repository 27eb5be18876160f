import type { Scenario } from '../scenario.ts';
import { agentRestartScenario } from './agent-restart.ts';
import { fleetScenario } from './fleet.ts';
import { gatewayScenario } from './gateway.ts';
import { growthScenario } from './growth.ts';
import { handoverScenario } from './handover.ts';
import { laterRestartScenario } from './later-restart.ts';
import { leaderKilledScenario } from './leader-killed.ts';
import { managedFleetsScenario } from './managed-fleets.ts';
import { millionScenario } from './million.ts';
import { ordinaryScenario } from './ordinary.ts';
import { overloadScenario } from './overload.ts';
import { heartbeats, limitedReader, lists, lookups, registrations, secure } from './rates.ts';
import { regionsScenario } from './regions.ts';
import { restartScenario } from './restart.ts';
import { syncScenario } from './sync.ts';
import { xdsScenario } from './xds.ts';

/** These scenarios run unless `--only` is given. */
export const usualScenarios: readonly Scenario[] = [
  lookups,
  heartbeats,
  registrations,
  lists,
  ordinaryScenario,
  fleetScenario(),
  restartScenario(),
  leaderKilledScenario,
  handoverScenario,
  xdsScenario,
];

/** The option `--all` runs these scenarios. */
export const allScenarios: readonly Scenario[] = [
  ...usualScenarios,
  // This fleet keeps about half of a machine with two cores busy.
  fleetScenario(15_000, 'small-fleet'),
  managedFleetsScenario(),
  agentRestartScenario(),
  laterRestartScenario(),
  overloadScenario(),
  growthScenario,
  secure,
  limitedReader,
  gatewayScenario,
  syncScenario,
  regionsScenario(),
];

/** The last one needs about 10 GiB of memory, so it runs only when `--only` names it. */
export const knownScenarios: readonly Scenario[] = [...allScenarios, millionScenario()];

/** @throws Error that names the scenarios there are */
export function scenariosNamed(names: readonly string[]): readonly Scenario[] {
  for (const name of names) {
    if (knownScenarios.some((scenario) => scenario.name === name)) continue;
    throw new Error(`There is no scenario "${name}". There are: ${knownScenarios.map((one) => one.name).join(', ')}.`);
  }
  return knownScenarios.filter(({ name }) => names.includes(name));
}
