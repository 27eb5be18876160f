import { expect, test } from 'vitest';
import { ManifestClient } from '../../../src/client/index.ts';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { call } from '../../harness/rest.ts';
import { run } from '../command-line.ts';

test("drain takes Consul's id of an instance on this machine, and never that of another machine", async () => {
  await using registry = await startTestRegistry();
  using client = new ManifestClient(registry.url);
  const register = (query: string, Port: number) =>
    call(registry.url, 'PUT', `/v1/agent/service/register${query}`, { Name: 'web', ID: 'web:80', Port });
  const drain = () => run(['drain', 'web', 'web:80', '--url', registry.url]);
  await register('?agent=10.0.0.9', 81);
  expect((await drain()).code).not.toBe(0);
  await register('', 80);
  expect(await drain()).toMatchObject({ code: 0, out: expect.stringMatching(/^web\/web-80-\w{12} is draining\n$/) });
  const drained = (await client.getInstances('web')).filter(({ draining }) => draining);
  expect(drained.map(({ interfaces }) => interfaces.TCP?.split(':')[1])).toEqual(['80']);
});

test.each([['update', '--tag', 'primary'], ['deregister']])(
  "%s names the listed ids if it gets Consul's id",
  async (verb, ...flags) => {
    await using registry = await startTestRegistry();
    await call(registry.url, 'PUT', '/v1/agent/service/register', { Name: 'pg', ID: 'pg1', Port: 5432 });
    expect(await run([verb, 'pg', 'pg1', ...flags, '--url', registry.url])).toMatchObject({
      code: 3,
      err: expect.stringMatching(/hint: the instances of pg are pg1-\w{12}\n$/),
    });
  },
);
