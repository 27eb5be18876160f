import type { InstanceRecord } from '../../../model/records.ts';
import { imports } from '../../parts/client-imports.ts';

/** Commands of the CLI as a shell script. @param url of the registry */
export function cliProgram(url: string, commands: readonly string[]): string {
  return [imports.CLI, `export MANIFEST_URL=${url}`, ...commands.map((each) => `npx chora-manifest ${each}`)].join(
    '\n',
  );
}

/** A command of the CLI. Names and ids can begin with a hyphen, like options. */
export function command(verb: string, names: readonly string[], ...options: readonly string[]): string {
  const isAmbiguous = names.some((name) => name.startsWith('-'));
  return (isAmbiguous ? [verb, ...options, '--', ...names] : [verb, ...names, ...options]).join(' ');
}

/** How to use a service, by language. @param url of the registry */
export function commandsFor(
  url: string,
  service: string,
  instances: readonly InstanceRecord[],
): Readonly<Record<string, string>> {
  const servers = instances.filter(
    ({ status, interfaces }) => status === 'up' && /^https?:/.test(interfaces.MCP ?? ''),
  );
  // The configuration keeps this one address, so it must not be that of staging by chance.
  const server = servers.find(({ metadata }) => (metadata.environment ?? 'production') === 'production') ?? servers[0];
  const mcp = server?.interfaces.MCP;
  return {
    curl: `# instances that are up
curl -s '${url}/v1/services/${service}/instances?status=up'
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
