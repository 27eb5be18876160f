import { expect, it } from 'vitest';
import type { InstanceRecord } from '../../src/shared/replicated/records.ts';
import { commandsFor } from '../../src/ui/pages/service/service-commands.ts';

it('uses an instance that is up for the MCP configuration', () => {
  const instances = ['unhealthy', 'up'].map(
    (status) => ({ status, interfaces: { MCP: `http://${status}.test` }, metadata: {} }) as unknown as InstanceRecord,
  );
  const mcpOf = (all: readonly InstanceRecord[]) => commandsFor('http://localhost:8500', 'tools', all).MCP;
  expect(mcpOf(instances)).toContain('http://up.test');
  expect(mcpOf(instances.slice(0, 1))).toBeUndefined();
});

it.each([
  [{ admin: 'http://a.test', REST: 'https://b.test' }, 'ServiceTransport(client))', '2_000 }'],
  [{ REST: 'a.test:80', 'a"b': 'http://a.test' }, 'interface="a\\"b"', 'interface: "a\\"b"'],
  [{ gRPC: 'http://a.test', MCP: 'http://a.test/mcp' }, 'get_service("web")', "getService('web')"],
])('calls by name only an interface of %j that serves plain HTTP', (interfaces, python, typeScript) => {
  const instance = { status: 'up', interfaces, metadata: {} } as unknown as InstanceRecord;
  const { Python, TypeScript } = commandsFor('http://localhost:8500', 'web', [instance]);
  expect(Python).toContain(python);
  expect(TypeScript).toContain(typeScript);
});
