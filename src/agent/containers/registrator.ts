/** Reads the labels and variables of registrator: `SERVICE_KEY` for all ports, and `SERVICE_80_KEY` for one port. */

import { hasHostNetwork, type Networked, offeredPorts, protocolsOf, publishedProtocolsOf } from './addresses.ts';
import type { InspectedContainer } from './engine.ts';
import { labelledPorts, labelOf, labelsOf, metaEntry, withSharedLabels } from './labels.ts';
import {
  itemsIn,
  type Label,
  mentionOf,
  parseDuration,
  parsePort,
  readName,
  type Wish,
  type WishedCheck,
  wrongLabel,
} from './wishes.ts';

/** A service gets only the first of these checks that it asks for, as in registrator. */
const schemes = ['http', 'https', 'tcp'] as const;
const unsupportedChecks = ['CHECK_SCRIPT', 'CHECK_CMD', 'CHECK_TTL', 'CHECK_GRPC'];
const knownVariable =
  /^SERVICE_(\d+_)?(NAME|TAGS|IGNORE|CHECK_(HTTPS?(_METHOD)?|TCP|INTERVAL|TIMEOUT|TLS_SKIP_VERIFY))$/;
const unreadValue = '(unread)';

/** `SERVICE_ID` has no effect, because the replicas of a service would share that id. */
const keyWithoutMetadata = /^(NAME|TAGS|ID|CHECK_.*)$/s;

/** The settings of one port, by their key in upper case. */
type Settings = ReadonlyMap<string, Label>;

export interface RegistratorService extends Pick<Wish, 'name' | 'idSuffix' | 'ports' | 'protocol'> {
  readonly usesUdp: boolean;
  readonly settings: Settings;
}

export const registratorPrefix = 'SERVICE_';

/** Returns registrator's variables. An unknown one keeps only its name, because it may be `SERVICE_PASSWORD`. */
export function keptVariables(entries: readonly string[]): string[] {
  return entries.flatMap((entry) => {
    const key = /^(SERVICE_[\w.-]+)=\s*\S/.exec(entry)?.[1];
    if (!key) return [];
    return knownVariable.test(key) ? entry : `${key}=${unreadValue}`;
  });
}

export function isRegistratorName(key: string): boolean {
  return /^SERVICE_(\d+_)?NAME$/.test(key);
}

/** Returns the variables and then the labels, so that a label overrides a variable. */
export function registratorLabels(container: Pick<InspectedContainer, 'Config'>, readsVariables: boolean): Label[] {
  const variables = keptVariables(readsVariables ? (container.Config?.Env ?? []) : []).map((entry) => {
    const at = entry.indexOf('=');
    return { key: entry.slice(0, at), value: entry.slice(at + 1).trim(), isVariable: true };
  });
  return [...variables, ...labelsOf(container, registratorPrefix)];
}

/** Returns a service for each port that has a name. As in registrator, a name for several ports ends with the port. */
export function registratorServices(container: Networked, readsVariables: boolean): RegistratorService[] {
  const labels = registratorLabels(container, readsVariables);
  const labelled = labelledPorts(container);
  const offered = labelled[0] ? [labelled[0].port] : offeredPorts(container);
  const named = labels.flatMap((label) => {
    const value = /^SERVICE_(\d+)_NAME$/.exec(label.key)?.[1];
    return value ? parsePort({ ...label, value }) : [];
  });
  const ports = [...new Set([...offered, ...named])].sort((a, b) => a - b);
  // Registrator counts each protocol of a published port, even on loopback. In the host's network, it counts EXPOSE.
  const published = hasHostNetwork(container)
    ? Object.keys(container.Config?.ExposedPorts ?? {})
    : Object.values(container.NetworkSettings?.Ports ?? {}).filter((bindings) => bindings?.length);
  const followsPublished = published.length > 0 && !labelled[0] && !container.Config?.Labels?.['manifest.network'];
  const hasSeveral = (followsPublished ? published : ports).length > 1;
  return (ports.length > 0 ? ports : [undefined]).flatMap((port) => {
    const settings = new Map([...settingsOf(labels, undefined), ...settingsOf(labels, port)]);
    const name = settings.get('NAME');
    if (!name || settings.has('IGNORE')) return [];
    return forEachProtocol(container, {
      name: hasSeveral && port && name.key === 'SERVICE_NAME' ? `${readName(name)}-${port}` : readName(name),
      idSuffix: ports.length > 1 ? `:${port}` : '',
      ports: port === undefined || port === labelled[0]?.port ? labelled : [{ type: 'TCP', port }],
      settings,
    });
  });
}

function forEachProtocol(container: Networked, service: Omit<RegistratorService, 'usesUdp'>): RegistratorService[] {
  const port = service.ports[0]?.port ?? 0;
  const published = publishedProtocolsOf(container, port);
  if (!published.includes('tcp') || !published.includes('udp'))
    return [{ ...service, usesUdp: protocolsOf(container, port)[0] === 'udp' }];
  return [
    { ...service, protocol: 'tcp', usesUdp: false },
    { ...service, protocol: 'udp', usesUdp: true, idSuffix: `${service.idSuffix}:udp`, ports: [{ type: 'TCP', port }] },
  ];
}

function settingsOf(labels: readonly Label[], port: number | undefined): [string, Label][] {
  return labels.flatMap((label): [string, Label][] => {
    const [, own, key = ''] = /^SERVICE_(?:(\d+)_)?(.*)$/s.exec(label.key) ?? [];
    if (label.isVariable && !knownVariable.test(label.key) && !unsupportedChecks.includes(key)) return [];
    return own === port?.toString() ? [[key.toUpperCase(), label]] : [];
  });
}

export interface RegistratorWish extends Wish {
  /** The labels and variables that have an effect on this service. */
  readonly used: readonly Label[];
}

export function registratorWish(
  { settings, usesUdp, ...service }: RegistratorService,
  container: InspectedContainer,
): RegistratorWish {
  const metadata = [...settings].filter(([key]) => !keyWithoutMetadata.test(key));
  const { checks, keys } = labelOf(container, 'check.http') ? { checks: [], keys: [] } : parseChecks(settings);
  const tags = itemsIn(settings.get('TAGS')?.value);
  const wish = withSharedLabels(
    {
      ...service,
      tags: usesUdp && !tags.includes('udp') ? [...tags, 'udp'] : tags,
      meta: Object.fromEntries(metadata.map(([key, label]) => metaEntry(key.toLowerCase(), label))),
      checks,
    },
    container,
  );
  const stored = metadata.flatMap(([key, { value }]) => (wish.meta[key.toLowerCase()] === value ? key : []));
  return { ...wish, used: ['NAME', 'TAGS', ...keys, ...stored].flatMap((key) => settings.get(key) ?? []) };
}

/** Names the labels and variables that none of the container's services from registrator's settings uses. */
export function settingsWithoutEffect(labels: readonly Label[], wishes: readonly RegistratorWish[]): string[] {
  const ignoring = labels.filter(({ key }) => wishes.length > 0 && /^SERVICE_\d+_IGNORE$/.test(key));
  const used = new Set([...ignoring, ...wishes.flatMap((wish) => wish.used)].map(mentionOf));
  return labels
    .map(mentionOf)
    .filter((mention) => !used.has(mention))
    .sort();
}

function isOn(label: Label | undefined): label is Label {
  return label !== undefined && !/^(false|no|0)$/i.test(label.value);
}

/** Also returns the keys of the settings that the checks use. */
function parseChecks(settings: Settings): { checks: WishedCheck[]; keys: string[] } {
  const interval = parseDuration(settings.get('CHECK_INTERVAL'));
  const timeout = parseDuration(settings.get('CHECK_TIMEOUT'));
  for (const scheme of schemes) {
    const key = `CHECK_${scheme.toUpperCase()}`;
    const label = settings.get(key);
    if (!isOn(label)) continue;
    const skipsVerification =
      scheme === 'https' && /^(true|yes|1)$/i.test(settings.get('CHECK_TLS_SKIP_VERIFY')?.value ?? '');
    const method = scheme === 'tcp' ? undefined : parseMethod(settings.get(`${key}_METHOD`));
    const options = [...(skipsVerification ? ['CHECK_TLS_SKIP_VERIFY'] : []), ...(method ? [`${key}_METHOD`] : [])];
    const keys = [key, 'CHECK_INTERVAL', 'CHECK_TIMEOUT', ...options];
    return { checks: [{ label, scheme, interval, timeout, skipsVerification, method }], keys };
  }
  const unsupported = unsupportedChecks.map((key) => settings.get(key)).find(Boolean);
  if (!unsupported) return { checks: [], keys: [] };
  const instead = "Replace it with SERVICE_CHECK_HTTP, SERVICE_CHECK_TCP or the container's own health check.";
  throw wrongLabel(unsupported, `is not supported. ${instead}`);
}

function parseMethod(label: Label | undefined): string | undefined {
  if (!label || /^[a-z]*$/i.test(label.value)) return label?.value.toUpperCase();
  throw wrongLabel(label, 'must be an HTTP method such as POST.');
}
