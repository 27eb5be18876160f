import { secondsOf } from '../../shared/consul/go-duration.ts';
import type { ConfigLocation, DnsConfig, Remark } from './agent-config.ts';
import { errorAt } from './config-file.ts';
import type { Settings } from './settings.ts';

/** RFC 2181 allows no higher TTL. */
const maxTtlSeconds = 2 ** 31 - 1;

export function parseDomain(settings: Settings, name: 'domain' | 'alt_domain'): string | undefined {
  const text = settings.text(name);
  if (text === undefined || /^[\w-]+(\.[\w-]+)*\.?$/.test(text)) return text?.toLowerCase().replace(/\.$/, '');
  throw settings.error(name, `${name} must have a DNS name such as "consul".`);
}

/** Reads the block `dns_config`, and adds to `warnings` the values that the agent cannot honour. */
export function dnsConfigOf(settings: Settings, warnings: Remark[]): DnsConfig {
  const [stale, ofNodes, ofServices] = [
    'dns_config.allow_stale',
    'dns_config.node_ttl',
    'dns_config.service_ttl',
  ] as const;
  if (!settings.flag(stale, true)) {
    const text = `${stale} = false has no effect. A member answers DNS queries from its own copy of the registry.`;
    warnings.push({ ...settings.placeOf(stale), text });
  }
  const nodeTtl = settings.text(ofNodes);
  const serviceTtls = settings
    .textMap(ofServices)
    .map(
      ([service, text, place]) => [service.toLowerCase(), parseTtl(`${ofServices}.${service}`, text, place)] as const,
    );
  return {
    onlyPassing: settings.flag('dns_config.only_passing'),
    marksTruncation: settings.flag('dns_config.enable_truncate'),
    nodeTtl: nodeTtl ? parseTtl(ofNodes, nodeTtl, settings.placeOf(ofNodes)) : 0,
    serviceTtls: new Map(serviceTtls),
  };
}

function parseTtl(name: string, text: string, place: ConfigLocation): number {
  const seconds = secondsOf(text);
  if (seconds === null) throw errorAt(place, `${name} must be a duration such as "10s".`);
  return Math.min(Math.floor(seconds), maxTtlSeconds);
}
