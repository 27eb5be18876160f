/** `expect` through each API of a real member. */

import { beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { ManifestClient as GrpcClient } from '../../../../src/client/grpc/index.ts';
import { ManifestClient } from '../../../../src/client/index.ts';
import { type MemberApis, startMemberApis } from './member-apis.ts';

let apis: MemberApis;
beforeAll(async () => {
  apis = await startMemberApis({
    'only-db': { write: ['db'] },
    'only-staging': { write: ['*'], environments: ['staging'] },
  });
  return () => apis.stop();
});

async function crashOnlyInstance(name: string, metadata = {}): Promise<void> {
  await apis.registry.register({ name, id: 'a', version: '1.0.0', interfaces: { CLI: name }, metadata });
  await apis.registry.deregister({ name, id: 'a', reason: 'exit code 7' });
}

describe.each(['rest', 'grpc', 'gateway'] as const)('through %s', (way) => {
  function connect(authToken = 'all-services') {
    const settings = { authToken, discover: false };
    const url = way === 'rest' ? apis.url : apis.gateway;
    const client = way === 'grpc' ? new GrpcClient(apis.grpcAddress, settings) : new ManifestClient(url, settings);
    onTestFinished(() => client.close());
    return client;
  }

  test('a retirement ends the alarm at once, and is in the history of its service once', async () => {
    const [client, name] = [connect(), `web-${way}`];
    await crashOnlyInstance(name);
    const verdict = async () => (await client.overview()).problems.find(({ service }) => service === name)?.verdict;
    const vacancies = [{ kind: 'failure', fate: 'crashed', count: 1, instance: 'a' }];
    expect(await verdict()).toMatchObject({ state: 'down', vacancies, ends_with_expect: true });
    const retire = () => client.calls.expect({ name, count: 0 }, { idempotencyKey: name });
    expect(await retire()).toEqual({ name, environment: 'production', count: 0, serving: 0 });
    expect(await verdict()).toBeUndefined();
    await retire();
    const { cluster_events } = await client.history({ services: [name], cluster_events: true });
    expect(cluster_events?.filter(({ type }) => type === 'expected')).toMatchObject([
      { service: name, environment: 'production', count: 0, actor: '127.0.0.1' },
    ]);
  });

  test('it needs the right for the service and its environment, a known service and a sensible count', async () => {
    const name = `shop-${way}`;
    await crashOnlyInstance(name, { environment: 'staging' });
    const stated = { name, count: 0, environment: 'staging' } as const;
    await expect(connect('only-db').expect(stated)).rejects.toMatchObject({ code: 'forbidden' });
    await expect(connect('only-staging').expect({ name, count: 0 })).rejects.toMatchObject({ code: 'forbidden' });
    const client = connect();
    await expect(client.expect({ name, count: 0 })).rejects.toThrow('only in staging');
    await expect(client.expect({ ...stated, name: `${name}x` })).rejects.toThrow(`Did you mean ${name}?`);
    for (const count of [-1, 0.5, 1_001, 2 ** 32, undefined as never])
      await expect(client.expect({ ...stated, count })).rejects.toMatchObject({
        code: 'validation_error',
        field: 'count',
      });
    expect(await connect('only-staging').expect(stated)).toMatchObject(stated);
  });
});
