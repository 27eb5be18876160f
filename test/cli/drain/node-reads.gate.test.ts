import { expect, onTestFinished, test, vi } from 'vitest';
import { CommandClient } from '../../../src/cli/options/command-client.ts';
import { ManifestClient } from '../../../src/client/index.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { call } from '../../harness/rest.ts';
import { run } from '../command-line.ts';

/** Starts a registry with the node `Db-1` at 10.0.0.1, and with an unrelated service elsewhere. */
async function startNode() {
  const registry = await startTestRegistry();
  const client = new ManifestClient(registry.url);
  onTestFinished(() => {
    vi.restoreAllMocks();
    client.close();
    return registry.close();
  });
  const node = { name: 'Db-1', address: '10.0.0.1', meta: {}, version: '0.3.0' };
  await call(registry.url, 'PUT', '/v1/agent/hosted', { node, claim: { id: 'boot1' }, service: null, checks: [] });
  const start = (name: string, id: string, host: string, metadata = {}) =>
    client.register({ name, id, version: '1.0.0', interfaces: { TCP: `${host}:80` }, metadata });
  await start('unrelated', 'a', '10.9.9.9');
  const drain = (name: string, environment = {}) =>
    run(['drain', '--node', name, '--url', registry.url], { environment });
  return { start, drain };
}

test.each([
  ['Db-1', {}],
  ['db-1', {}],
  ['db-1', { MANIFEST_ENVIRONMENT: 'staging' }],
])('the drain of the node %s with the variables %j downloads no unrelated service', async (name, variables) => {
  const { drain } = await startNode();
  const list = vi.spyOn(CommandClient.prototype, 'list');
  expect(await drain(name, variables)).toMatchObject({ code: 0, err: '' });
  const lists = await Promise.all(list.mock.results.map(({ value }) => value));
  expect(new Set(lists.flat().map((record) => record.name))).toEqual(new Set(['manifest-agent']));
});

test.each([
  ['10.0.0.1', 0],
  ['DB-1', 0],
  ['10.0.0.1', 100],
])('the drain of a node finds a program with a minimum at %s, beside %i similar addresses', async (host, others) => {
  const { start, drain } = await startNode();
  await Promise.all(Array.from({ length: others }, (_, at) => start('api', `api-${at}`, `10.0.0.${100 + at}`)));
  await start('web', 'here', host);
  await start('web', 'elsewhere', '10.0.0.2', { min_up: 2 });
  expect(await drain('db-1')).toMatchObject({ code: 9, err: expect.stringContaining('also runs web/here,') });
});
