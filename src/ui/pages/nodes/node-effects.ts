import { formatList } from '../../../shared/base/text/formats.ts';
import { shortfallText } from '../../../shared/model/drains/refusal.ts';
import { environmentOf, shortfallOf } from '../../../shared/replicated/drains/guard.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { Environment, InstanceRecord } from '../../../shared/replicated/records.ts';
import type { Effect } from '../../parts/actions/confirmation.tsx';
import { withLabels } from '../../parts/actions/labelled-shortfall.ts';
import { counted } from '../../parts/words.ts';
import { servingBeside, whereOf } from '../service/actions/effects.ts';

/** A request names at most this many services, so that its URL passes a proxy. */
const maxNames = 100;

export function serviceNamesOf(instances: readonly InstanceRecord[]): readonly string[] {
  return [...new Set(instances.map(({ name }) => name))].slice(0, maxNames);
}

export function byEnvironment(instances: readonly InstanceRecord[]): (readonly [Environment, InstanceRecord[]])[] {
  return [...Map.groupBy(instances, environmentOf)].sort(([one], [other]) => (one < other ? -1 : 1));
}

/** Names every environment that a change of the node reaches, with its first services. */
export function reachOfChange(verb: 'drains' | 'undrains', instances: readonly InstanceRecord[]): readonly Effect[] {
  const groups = byEnvironment(instances);
  return groups.map(([environment, own]) => {
    const names = [...new Set(own.map(({ name }) => name))];
    return { text: `This ${verb} ${formatList(names, { most: 10 })} in ${environment}.`, isWarning: groups.length > 1 };
  });
}

/**
 * Predicts what the drain of a node leaves of each of its services, with the warnings first.
 * @param instances all instances of those services, on any node
 */
export function effectsOfNodeDrain(node: string, instances: readonly InstanceRecord[]): readonly Effect[] {
  const effects = serviceNamesOf(instances).flatMap((service) =>
    effectsOnService(
      node,
      instances.filter(({ name }) => name === service),
    ),
  );
  const distinct = [...new Map(effects.map((effect) => [effect.text, effect])).values()];
  return distinct.sort((one, other) => Number(!one.isWarning) - Number(!other.isWarning));
}

function effectsOnService(node: string, all: readonly InstanceRecord[]): readonly Effect[] {
  const leaving = all.filter((each) => nodeNameOf(each) === node);
  const others = all.filter((each) => !leaving.includes(each));
  const shortfall = shortfallOf(
    all,
    leaving.map(({ id }) => id),
  );
  if (shortfall) {
    return [
      {
        text: `${shortfallText(withLabels(shortfall, all))} The registry will refuse this drain unless you force it.`,
        isWarning: true,
      },
    ];
  }
  return leaving.map((instance) => {
    const left = servingBeside(instance, others).length;
    const where = whereOf(instance, all);
    return left > 0
      ? { text: `${instance.name} keeps ${counted(left, 'serving instance')}${where}.` }
      : { text: `${instance.name} will have no serving instance${where}.`, isWarning: true };
  });
}
