import { expect } from 'vitest';
import { sameTargets } from '../../../src/shared/replicated/nodes/hosted-checks.ts';
import type { TestRegistry } from '../../../src/testing/index.ts';
import { call } from '../../harness/rest.ts';

async function sendAsAgent(url: string, body: object): Promise<void> {
  const node = { name: 'h1', address: '10.0.0.1', meta: {}, version: '0.8.0' };
  expect((await call(url, 'PUT', '/v1/agent/hosted', { node, ...body })).status).toBe(200);
}

/** Reports the result of a check for the generated id that `geo` took at one of its starts. */
export function reportGeo(url: string, start: number, Port: number, status: string, Meta = {}): Promise<void> {
  const ID = `geo-${start}7a35726-1acc-4278-800f-f485adace351`;
  const output = status === 'passing' ? '' : 'No response within 2 s';
  const check = { id: `service_defaults:${ID}`, name: '', notes: '', kind: 'h2ping', status, output, of_node: false };
  return sendAsAgent(url, { service: { Name: 'geo', ID, Port, Meta }, checks: [check], check_targets: sameTargets });
}

/**
 * Registers `geo` on the node `h1`. In production, the process on port 81 serves under three ids, and the process on port 82
 * hangs. In staging, where `search` needs `geo`, its only process hangs.
 */
export async function hostGeo({ url, advance }: Pick<TestRegistry, 'url' | 'advance'>): Promise<void> {
  const staging = { manifest_environment: 'staging' };
  await sendAsAgent(url, { service: null, checks: [] });
  await call(url, 'POST', '/v1/services', {
    name: 'search',
    version: '1.0.0',
    interfaces: { TCP: '10.0.0.2:80' },
    metadata: { environment: 'staging', dependencies: ['geo'] },
  });
  await reportGeo(url, 4, 82, 'passing');
  await reportGeo(url, 5, 83, 'passing', staging);
  for (const start of [1, 2, 3]) await reportGeo(url, start, 81, 'passing');
  await advance(5_000);
  await reportGeo(url, 4, 82, 'critical');
  await reportGeo(url, 5, 83, 'critical', staging);
}
