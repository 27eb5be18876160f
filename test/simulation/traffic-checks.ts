import { choiceOf, firstChoice, trafficInterfaces } from '../../src/shared/model/traffic.ts';
import { conditionOf } from '../../src/shared/replicated/conditions.ts';
import { levelFor } from '../../src/shared/replicated/feature-levels.ts';
import type { Command, Instance, RegistryEvent } from '../../src/shared/replicated/machine.ts';
import type { RegistryState } from '../../src/state/registry/registry-state.ts';
import type { SimulatedWorld } from './world.ts';

/** Returns the choice of each interface. The clients return even an unhealthy instance, so only their first choice counts. */
const trafficOf = (instance: Instance) =>
  trafficInterfaces
    .map((through) => {
      const choice = choiceOf(conditionOf(instance), through);
      return `${through} ${through === 'clients' ? choice === firstChoice : choice}`;
    })
    .join(', ');

/**
 * Checks that nothing which happens to the members moves traffic. What happens to them reaches the state only through
 * `open-term`, `expire` and the reports of probes. This function checks the first, and each world checks that no expiry and
 * no report comes early. Together, an instance that keeps reporting never loses its traffic.
 * @param state the state after the command. It must not come from a backup that this command has restored.
 */
export function checkTraffic(
  world: SimulatedWorld,
  state: RegistryState,
  command: Command,
  events: readonly RegistryEvent[],
): void {
  if (command.type !== 'open-term' || state.position.featureLevel < levelFor.presumptions) return;
  for (const { instance, previous } of events) {
    const [before, after] = [previous && trafficOf(previous), trafficOf(instance)];
    if (before === after) continue;
    const { name, id } = instance.registration;
    world.violate('moved-traffic', `term ${command.term} moves ${name}/${id} from "${before}" to "${after}"`);
  }
}
