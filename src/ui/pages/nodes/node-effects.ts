import { formatList } from '../../../shared/base/text/formats.ts';
import { shortfallText } from '../../../shared/model/drains/refusal.ts';
import { environmentOf, shortfallOf } from '../../../shared/replicated/drains/guard.ts';
import { oneOfEachProcess } from '../../../shared/replicated/drains/processes.ts';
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

const uncounted: Effect = {
  text: 'The services of this node are too many or too large for this page to count what remains of them.',
  isWarning: true,
};

/**
 * Predicts what the drain of a node leaves of each of its services, with the warnings first.
 * @param drained the instances that the drain reaches
 * @param page the first instances of the services in `serviceNamesOf(drained)`, on any node
 */
export function effectsOfNodeDrain(
  drained: readonly InstanceRecord[],
  page: { readonly instances: readonly InstanceRecord[]; readonly total: number },
): readonly Effect[] {
  const services = Map.groupBy(drained, ({ name }) => name);
  if (services.size > maxNames || page.total > page.instances.length) return [uncounted];
  const listed = Map.groupBy(page.instances, ({ name }) => name);
  const effects = [...services].flatMap(([name, own]) =>
    byEnvironment(own).flatMap(([, leaving]) => effectOnService(leaving, listed.get(name) ?? [])),
  );
  return effects.sort((one, other) => Number(!one.isWarning) - Number(!other.isWarning));
}

/** @param leaving the drained instances of one service in one environment */
function effectOnService(leaving: readonly InstanceRecord[], all: readonly InstanceRecord[]): readonly Effect[] {
  const [first] = leaving;
  if (!first) return [];
  const ids = leaving.map(({ id }) => id);
  const shortfall = shortfallOf(all, ids, 0, 'ids');
  if (shortfall) {
    const text = `${shortfallText(withLabels(shortfall, all))} The registry will refuse this drain unless you force it.`;
    return [{ text, isWarning: true }];
  }
  const others = all.filter(({ id }) => !ids.includes(id));
  const left = oneOfEachProcess(servingBeside(first, others)).length;
  const where = whereOf(first, all);
  return left > 0
    ? [{ text: `${first.name} keeps ${counted(left, 'serving instance')}${where}.` }]
    : [{ text: `${first.name} will have no serving instance${where}.`, isWarning: true }];
}
