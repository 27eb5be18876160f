/** Reads the labels and variables of registrator: `SERVICE_KEY` for all ports, and `SERVICE_80_KEY` for one port. */

import { type Networked, offeredPorts } from './addresses.ts';
import type { InspectedContainer } from './engine.ts';
import { labelledPorts, labelsOf, metaEntry } from './labels.ts';
import {
  durationIn,
  flagIn,
  itemsIn,
  type Label,
  nameIn,
  portIn,
  type Wish,
  type WishedCheck,
  wrongLabel,
} from './wishes.ts';

const checkKeys = ['CHECK_HTTP', 'CHECK_HTTPS', 'CHECK_TCP', 'CHECK_INTERVAL', 'CHECK_TIMEOUT'];
const knownKeys = ['NAME', 'TAGS', 'IGNORE', ...checkKeys];
const refusedKeys = ['CHECK_SCRIPT', 'CHECK_CMD', 'CHECK_TTL', 'CHECK_GRPC'];
const keysWithoutEffect = ['ID', 'CHECK_DEREGISTER_AFTER', 'CHECK_INITIAL_STATUS'];
const knownVariable = new RegExp(`^SERVICE_(\\d+_)?(${[...knownKeys, ...refusedKeys].join('|')})=`);

/** The settings of one port, by their key in upper case. */
type Settings = ReadonlyMap<string, Label>;

export interface RegistratorService extends Pick<Wish, 'name' | 'idSuffix' | 'ports'> {
  readonly settings: Settings;
}

/** Other variables are never read, because `SERVICE_PASSWORD` would become public metadata. */
export function isKnownVariable(entry: string): boolean {
  return knownVariable.test(entry);
}

export function isRegistratorName(key: string): boolean {
  return /^SERVICE_(\d+_)?NAME$/.test(key);
}

/** Returns the variables and then the labels, so that a label overrides a variable. */
export function registratorLabels(container: Pick<InspectedContainer, 'Config'>, readsVariables: boolean): Label[] {
  const variables = (readsVariables ? (container.Config?.Env ?? []) : []).filter(isKnownVariable).map((entry) => {
    const at = entry.indexOf('=');
    return { key: entry.slice(0, at), value: entry.slice(at + 1).trim() };
  });
  return [...variables.filter(({ value }) => value !== ''), ...labelsOf(container, 'SERVICE_')];
}

/** Returns a service for each port that has a name. As in registrator, a name for several ports ends with the port. */
export function registratorServices(container: Networked, readsVariables: boolean): RegistratorService[] {
  const labels = registratorLabels(container, readsVariables);
  const labelled = labelledPorts(container);
  const offered = labelled[0] ? [labelled[0].port] : offeredPorts(container);
  const named = labels.flatMap(({ key }) => {
    const value = /^SERVICE_(\d+)_NAME$/.exec(key)?.[1];
    return value ? portIn({ key, value }) : [];
  });
  const ports = [...new Set([...offered, ...named])].sort((a, b) => a - b);
  // Registrator counts each protocol of a published port, also on loopback.
  const published = Object.values(container.NetworkSettings?.Ports ?? {}).filter((bindings) => bindings?.length);
  const followsPublished = published.length > 0 && !labelled[0] && !container.Config?.Labels?.['manifest.network'];
  const hasSeveral = (followsPublished ? published : ports).length > 1;
  return (ports.length > 0 ? ports : [undefined]).flatMap((port) => {
    const settings = new Map([...settingsOf(labels, undefined), ...settingsOf(labels, port)]);
    const name = settings.get('NAME');
    if (!name || settings.has('IGNORE')) return [];
    return {
      name: hasSeveral && port && name.key === 'SERVICE_NAME' ? `${nameIn(name)}-${port}` : nameIn(name),
      idSuffix: ports.length > 1 ? `:${port}` : '',
      ports: port === undefined || port === labelled[0]?.port ? labelled : [{ type: 'TCP', port }],
      settings,
    };
  });
}

function settingsOf(labels: readonly Label[], port: number | undefined): [string, Label][] {
  return labels.flatMap((label): [string, Label][] => {
    const [, own, key = ''] = /^SERVICE_(?:(\d+)_)?(.*)$/s.exec(label.key) ?? [];
    return own === port?.toString() ? [[key.toUpperCase(), label]] : [];
  });
}

export function registratorWish({ settings, ...service }: RegistratorService): Wish {
  // `SERVICE_ID` has no effect, because the replicas of a service would share that id.
  const others = [...settings].filter(([key]) => !knownKeys.includes(key) && !keysWithoutEffect.includes(key));
  const [, unsupported] = others.find(([key]) => key.startsWith('CHECK_')) ?? [];
  if (unsupported) {
    const instead = "Use SERVICE_CHECK_HTTP, SERVICE_CHECK_TCP or the container's own health check.";
    throw wrongLabel(unsupported.key, `is not supported. ${instead}`);
  }
  return {
    ...service,
    tags: itemsIn(settings.get('TAGS')?.value),
    meta: Object.fromEntries(others.map(([key, label]) => metaEntry(key.toLowerCase(), label))),
    checks: checksOf(settings),
  };
}

function checksOf(settings: Settings): WishedCheck[] {
  const interval = durationIn(settings.get('CHECK_INTERVAL'));
  const timeout = durationIn(settings.get('CHECK_TIMEOUT'));
  return (['http', 'https', 'tcp'] as const).flatMap((scheme) => {
    const label = settings.get(`CHECK_${scheme.toUpperCase()}`);
    return label && (scheme !== 'tcp' || flagIn(label)) ? { label, scheme, interval, timeout } : [];
  });
}
