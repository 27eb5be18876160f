/** Reads the labels that begin with `manifest.`. */

import semver from 'semver';
import { errorText } from '../../shared/base/text/error-text.ts';
import { parseMeta } from '../../shared/consul/definitions.ts';
import { metaProblems } from '../../shared/consul/mapping.ts';
import { environmentIn, environmentKey } from '../../shared/replicated/consul/meta.ts';
import { environmentProblem, isFurther, longName } from '../../shared/replicated/environment-names.ts';
import type { InspectedContainer } from './engine.ts';
import { itemsIn, type Label, parsePort, type Wish, type WishedCheck, type WishedPort, wrongLabel } from './wishes.ts';

export const labelPrefix = 'manifest.';

/** Each of these labels sets the entry of `Meta` that has its name. */
const metaLabels = ['version', 'environment', 'min_up', 'dependencies'] as const;
const plainLabels = [
  'service',
  'port',
  'tags',
  ...metaLabels,
  'network',
  'address',
  'check.http',
  'check.h2ping',
  'ignore',
] as const;

/** The first of these interfaces that a container has gives the port for DNS and Consul's API. */
const mainTypes = ['REST', 'TCP', 'gRPC'];

/** An empty label counts as absent, because a container can empty a label of its image, but cannot remove it. */
export function labelsOf({ Config }: Pick<InspectedContainer, 'Config'>, prefix: string): Label[] {
  return Object.entries(Config?.Labels ?? {})
    .filter(([key, value]) => key.startsWith(prefix) && value.trim() !== '')
    .map(([key, value]) => ({ key, value: value.trim() }))
    .sort((a, b) => (a.key < b.key ? -1 : 1));
}

export function labelOf(
  container: Pick<InspectedContainer, 'Config'>,
  name: (typeof plainLabels)[number],
): Label | undefined {
  return labelsOf(container, labelPrefix + name).find(({ key }) => key === labelPrefix + name);
}

export function refuseUnknownLabels(container: InspectedContainer): void {
  for (const { key } of labelsOf(container, labelPrefix)) {
    const name = key.slice(labelPrefix.length);
    if (plainLabels.some((known) => known === name) || /^(port|meta)\.[\w-]+$/.test(name)) continue;
    throw wrongLabel(key, `is unknown. After "${labelPrefix}", use ${plainLabels.join(', ')}, port.TYPE or meta.KEY.`);
  }
}

/** Returns the ports that the labels name, with the main port first. */
export function labelledPorts(container: Pick<InspectedContainer, 'Config'>): WishedPort[] {
  const ports = new Map<string, number>();
  for (const label of labelsOf(container, `${labelPrefix}port`)) {
    const given = label.key.split('.')[2] ?? 'TCP';
    const type = mainTypes.find((each) => each.toLowerCase() === given.toLowerCase()) ?? given;
    if (ports.has(type)) throw wrongLabel(label.key, `names a second port for ${type}. Remove one of the labels.`);
    ports.set(type, parsePort(label));
  }
  const rank = ({ type }: WishedPort) => [...mainTypes, type].indexOf(type);
  return [...ports].map(([type, port]) => ({ type, port })).sort((a, b) => rank(a) - rank(b));
}

/** Adds the labels that apply to every service of the container, including those that registrator's labels name. */
export function withSharedLabels(wish: Wish, container: InspectedContainer): Wish {
  const metaPrefix = `${labelPrefix}meta.`;
  const entries = labelsOf(container, metaPrefix).map((label) => metaEntry(label.key.slice(metaPrefix.length), label));
  for (const name of metaLabels) {
    const label = labelOf(container, name);
    if (!label) continue;
    if (name === 'version' && !semver.valid(label.value)) {
      throw wrongLabel(label.key, 'must be a semantic version such as 2.1.0.');
    }
    entries.push(metaEntry(name, label));
  }
  const tags = [...wish.tags, ...itemsIn(labelOf(container, 'tags')?.value)];
  const hasVersionTag = tags.some((tag) => tag.startsWith('version='));
  const version = !hasVersionTag && semver.valid(container.Config?.Image?.split('@')[0]?.split(':').slice(1).at(-1));
  const meta: Wish['meta'] = { ...(version && { version }), ...wish.meta, ...Object.fromEntries(entries) };
  const checks = labelledChecks(container, wish.ports, meta);
  return { ...wish, tags, meta, checks: checks.length > 0 ? checks : wish.checks };
}

function labelledChecks(container: InspectedContainer, ports: Wish['ports'], meta: Wish['meta']): WishedCheck[] {
  const [http, ping] = [labelOf(container, 'check.http'), labelOf(container, 'check.h2ping')];
  const checks: WishedCheck[] = [];
  if (http) checks.push({ label: http, scheme: meta.secure === 'true' ? 'https' : 'http' });
  if (ping) checks.push({ label: ping, scheme: 'h2ping', port: ports.find(({ type }) => type === 'gRPC')?.port });
  return checks;
}

const metaRules: ReadonlyMap<string, string> = new Map([
  // The text omits the value, which can come from a variable with a secret.
  ['environment', `${environmentProblem(undefined)}.`],
  ['min_up', 'must be a whole number such as 2.'],
  ['dependencies', 'must have names of services, with commas between them.'],
]);

/** Checks one entry of `Meta`, so that an error can name its label. */
export function metaEntry(name: string, { key, value }: Label): readonly [string, string] {
  if (name.startsWith('manifest_')) throw wrongLabel(key, 'sets a key that Manifest uses itself. Choose another key.');
  try {
    parseMeta({ [name]: value }, 'metadata');
  } catch (error) {
    throw wrongLabel(key, `cannot be stored. ${errorText(error)}`);
  }
  if (name === 'environment' && isFurther(longName(value))) return [environmentKey, longName(value)];
  const rule = metaRules.get(name);
  if (rule && metaProblems({ [name]: value }).length > 0) throw wrongLabel(key, rule);
  // The meta gets the long name, so that a filter for `production` also finds a container with `prod`.
  return [
    name,
    name === 'environment' && environmentIn({ environment: value }) === 'production' ? 'production' : value,
  ];
}
