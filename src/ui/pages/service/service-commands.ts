import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { withoutHiddenParts } from '../../../shared/replicated/secrets.ts';
import { imports, typeScriptImport } from '../../parts/client-imports.ts';
import { cliProgram, command } from '../cli-program.ts';

/**
 * Returns example programs that call or look up a service, keyed by language.
 * @param url the address of the registry
 * @param environment the environment of the instances, unless that is production
 */
export function commandsFor(
  url: string,
  service: string,
  instances: readonly InstanceRecord[],
  environment?: string,
): Readonly<Record<string, string>> {
  const server = instances.find(({ status, interfaces }) => status === 'up' && /^https?:/.test(interfaces.MCP ?? ''));
  const flags = environment ? [`--environment ${environment}`] : [];
  const mcp = server?.interfaces.MCP && withoutHiddenParts(server.interfaces.MCP);
  const called = calledInterface(instances);
  return {
    curl: `# the instances to call, with the healthy ones first
curl -s '${url}/v1/services/${service}?list=true${environment ? `&environment=${environment}` : ''}'
# changes as they happen
curl -sN '${url}/v1/watch?service=${service}${environment ? `&environment=${environment}` : ''}'`,
    CLI: cliProgram(url, [command('get', [service], ...flags), command('watch', [service], ...flags)]),
    ...(called === undefined ? lookups(url, service) : calls(url, service, called)),
    ...(mcp && { MCP: JSON.stringify({ mcpServers: { [service]: { type: 'http', url: mcp } } }, null, 2) }),
  };
}

/** Returns an interface that serves a plain GET. gRPC and MCP need clients of their own, even at an HTTP address. */
function calledInterface(instances: readonly InstanceRecord[]): string | undefined {
  const types = instances.flatMap(({ interfaces }) =>
    Object.keys(interfaces).filter((type) => /^https?:\/\//i.test(interfaces[type] ?? '')),
  );
  return types.includes('REST') ? 'REST' : types.find((type) => type !== 'gRPC' && type !== 'MCP');
}

function calls(url: string, service: string, type: string): Readonly<Record<string, string>> {
  const option = (separator: string) => (type === 'REST' ? '' : `, interface${separator}${JSON.stringify(type)}`);
  return {
    Python: `${imports.Python}
from chora_manifest_client.for_httpx import ServiceTransport
import httpx

client = ManifestClient("${url}")
http = httpx.Client(transport=ServiceTransport(client${option('=')}))
response = http.get("http://${service}/")
print(response.status_code, response.text)`,
    TypeScript: `${typeScriptImport('fetchByName', 'ManifestClient')}

const client = new ManifestClient('${url}');
const call = fetchByName(client, { attemptTimeoutMs: 2_000${option(': ')} });
const response = await call('http://${service}/');
console.log(response.status, await response.text());
client.close();`,
  };
}

function lookups(url: string, service: string): Readonly<Record<string, string>> {
  return {
    Python: `${imports.Python}

client = ManifestClient("${url}")
service = client.get_service("${service}")
print(service["interfaces"])`,
    TypeScript: `${imports.TypeScript}

const client = new ManifestClient('${url}');
const { interfaces } = await client.getService('${service}');
console.log(interfaces);
client.close();`,
  };
}
