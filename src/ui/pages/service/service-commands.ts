import { assumedEnvironment, type InstanceRecord } from '../../../model/records.ts';
import { imports } from '../../parts/client-imports.ts';
import { cliProgram, command } from '../cli-program.ts';

/** Returns example programs that look up a service, keyed by language. @param url the address of the registry */
export function commandsFor(
  url: string,
  service: string,
  instances: readonly InstanceRecord[],
): Readonly<Record<string, string>> {
  const servers = instances.filter(
    ({ status, interfaces }) => status === 'up' && /^https?:/.test(interfaces.MCP ?? ''),
  );
  // The MCP configuration contains one fixed address, so prefer an instance in production to one in staging.
  const server =
    servers.find(({ metadata }) => (metadata.environment ?? assumedEnvironment) === 'production') ?? servers[0];
  const mcp = server?.interfaces.MCP;
  return {
    curl: `# instances, with the healthy ones first
curl -s '${url}/v1/services/${service}/instances'
# changes as they happen
curl -sN '${url}/v1/watch?service=${service}'`,
    CLI: cliProgram(url, [command('get', [service]), command('watch', [service])]),
    Python: `${imports.Python}

client = ManifestClient("${url}")
service = client.get_service("${service}")
print(service["interfaces"])`,
    TypeScript: `${imports.TypeScript}

const client = new ManifestClient('${url}');
const { interfaces } = await client.getService('${service}');
console.log(interfaces);
client.close();`,
    ...(mcp && { MCP: JSON.stringify({ mcpServers: { [service]: { type: 'http', url: mcp } } }, null, 2) }),
  };
}
