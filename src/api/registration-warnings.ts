import { isLoopback } from '../registry/loopback.ts';
import { nearestName } from '../registry/nearest-name.ts';
import type { RegistrationBody, RegistrationWarning } from '../registry/records.ts';
import { scrapeKeys } from './rest/prometheus-targets.ts';

/** Interface types that clients look for by exactly these names. */
const interfaceTypes = ['REST', 'gRPC', 'CLI', 'MCP', 'Native'] as const;

const metadataKeys = ['description', 'dependencies', 'tags', 'environment', 'region', 'owner'] as const;

/** Other names that people use for these keys. */
const aliases = new Map<string, (typeof metadataKeys)[number]>([
  ['depends', 'dependencies'],
  ['depends_on', 'dependencies'],
  ['dependson', 'dependencies'],
  ['dependency', 'dependencies'],
  ['requires', 'dependencies'],
  ['desc', 'description'],
  ['env', 'environment'],
]);

/** The only schemes of the Model Context Protocol. An address without a scheme is a command to start. */
const mcpSchemes = ['http', 'https'];

/**
 * Likely mistakes in a valid registration.
 * @param client as `clientOf` returns it: on the machine of the member `localhost` is fine
 */
export function warningsFor(
  { interfaces, metadata = {} }: RegistrationBody,
  client: string,
): readonly RegistrationWarning[] {
  const isRemote = !/^(127\.|0:0:0:0::)/.test(client);
  return [
    ...Object.entries(interfaces).flatMap(([type, address]) =>
      interfaceProblems(type, address, isRemote).map((message) => ({ field: `interfaces.${type}`, message })),
    ),
    ...Object.keys(metadata).flatMap((key) => {
      const meant = metadataKeyMeant(key);
      if (meant === null || Object.hasOwn(metadata, meant)) return [];
      return [{ field: `metadata.${key}`, message: `The registry ignores "${key}". Did you mean "${meant}"?` }];
    }),
  ];
}

function interfaceProblems(type: string, address: string, isRemote: boolean): string[] {
  const problems: string[] = [];
  const usual = interfaceTypes.find((each) => each.toLowerCase() === type.toLowerCase());
  if (usual !== undefined && usual !== type) {
    problems.push(`Interface types are case-sensitive, and clients look for "${usual}". Rename "${type}".`);
  }
  // In gRPC, `dns:///host:port` is the same as `host:port`.
  const [, scheme, host] =
    /^(?:([a-z][a-z0-9+.-]*):\/\/(?:(?<=dns:\/\/)\/|[^/?#]*@)?)?(\[[^\]]*\]|[^:/?#]*)/i.exec(address) ?? [];
  if (usual === 'MCP' && scheme !== undefined && !mcpSchemes.includes(scheme.toLowerCase())) {
    problems.push(`MCP clients cannot connect to ${scheme}://. Register an http:// or https:// URL.`);
  }
  // Other texts without a scheme can be commands.
  if (usual === 'MCP' && /^[\w.:[\]-]+:\d+(\/\S*)?$/.test(address)) {
    problems.push(`MCP clients cannot connect to ${address}. Register an http:// or https:// URL.`);
  }
  if (isRemote && host !== undefined && (isLoopback(host) || host === '0.0.0.0' || host === '[::]')) {
    problems.push(`Other machines cannot reach this service at ${host}. Register the address of your machine.`);
  }
  return problems;
}

/** The key that was probably meant; `null` for one with a meaning, and for one that resembles none. */
function metadataKeyMeant(key: string): string | null {
  const isKnown = [...metadataKeys, ...Object.values(scrapeKeys)].some((known) => known === key);
  if (isKnown) return null;
  const lowered = key.toLowerCase();
  return aliases.get(lowered) ?? nearestName(lowered, metadataKeys, 1);
}
