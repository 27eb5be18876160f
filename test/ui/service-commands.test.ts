import { expect, it } from 'vitest';
import type { InstanceRecord } from '../../src/model/records.ts';
import { commandsFor } from '../../src/ui/pages/service/service-commands.ts';

it('uses an instance that is up and in production for the MCP configuration', () => {
  const instances = ['staging', 'production'].map(
    (environment) =>
      ({
        status: 'up',
        interfaces: { MCP: `http://${environment}.test` },
        metadata: { environment },
      }) as unknown as InstanceRecord,
  );
  const mcpOf = (all: readonly InstanceRecord[]) => commandsFor('http://localhost:8500', 'tools', all).MCP;
  expect(mcpOf(instances)).toContain('production.test');
  expect(mcpOf(instances.slice(0, 1))).toContain('staging.test');
  expect(mcpOf(instances.map((each) => ({ ...each, status: 'unhealthy' })))).toBeUndefined();
});
