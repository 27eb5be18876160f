import { expect, test } from 'vitest';
import { ManifestClient } from '../../src/client/grpc/index.ts';
import { ManifestClient as RestClient } from '../../src/client/index.ts';

test.each([{ limit: 1 }, { offset: 1 }, { types: ['expired'] }, { from: 3 }])(
  'lists reject %j instead of ignoring it',
  async (filter: object) => {
    using client = new ManifestClient('127.0.0.1:1', { timeoutMs: 100 });
    const error = { code: 'invalid_parameter', field: Object.keys(filter)[0] };
    await expect(client.list(filter)).rejects.toMatchObject(error);
    await expect(client.catalog(filter)).rejects.toMatchObject(error);
    await expect(client.getInstances('web', filter)).rejects.toMatchObject(error);
    expect(() => client.follow(filter)).toThrow(error.field);
  },
);

test('watches and the history reject the parameters of each other', async () => {
  using client = new ManifestClient('127.0.0.1:1', { timeoutMs: 100 });
  await expect(client.watch({ types: ['expired'] } as object).next()).rejects.toMatchObject({ field: 'types' });
  await expect(client.history({ from: 3 } as object)).rejects.toMatchObject({ field: 'from' });
});

test('a Map is rejected as metadata, because it would count as empty', async () => {
  using client = new ManifestClient('127.0.0.1:1', { timeoutMs: 100 });
  const metadata = new Map([['zone', 'b']]) as never;
  await expect(client.list({ metadata })).rejects.toMatchObject({ field: 'metadata' });
  await expect(client.update({ name: 'web', id: 'web-1', metadata })).rejects.toMatchObject({ field: 'metadata' });
});

test('gRPC rejects half of an emoji as REST does, instead of sending other characters', async () => {
  using client = new ManifestClient('127.0.0.1:1', { timeoutMs: 100 });
  const half = '😀'.slice(0, 1);
  for (const metadata of [{ description: half }, { nested: [{ [half]: 1 }] }]) {
    const error = { code: 'validation_error', field: 'metadata' };
    await expect(client.update({ name: 'web', id: 'web-1', metadata })).rejects.toMatchObject(error);
  }
});

test.each([{ tag: 'canary' }, { region: 'eu-1' }, { owner: 'payments' }, '^2'])(
  'calls that choose one instance reject %j instead of returning any instance',
  async (given) => {
    using client = new ManifestClient('127.0.0.1:1', { timeoutMs: 100 });
    const filter = given as never;
    const error = { code: 'invalid_parameter' };
    await expect(client.getService('web', filter)).rejects.toMatchObject(error);
    await expect(client.resolve(['web'], filter)).rejects.toMatchObject(error);
    await expect(client.waitFor(['web'], filter)).rejects.toMatchObject(error);
    const view = client.follow();
    expect(() => view.pick('web', filter)).toThrow('has no filters');
    expect(() => view.get('web', filter)).toThrow('has no filters');
  },
);

test('the error for the filter "owner" shows how to filter by owner', async () => {
  using client = new ManifestClient('127.0.0.1:1', { timeoutMs: 100 });
  await expect(client.list({ owner: 'payments' } as object)).rejects.toThrow('Use { metadata: { owner: … } }.');
});

test('half of an emoji as a name is a mistake of the caller, not an internal error', async () => {
  using client = new RestClient('http://127.0.0.1:1', { timeoutMs: 100 });
  await expect(client.getInstances('😀'.slice(0, 1))).rejects.toMatchObject({ code: 'validation_error' });
});

test('an empty list of services matches no instance of a named service either', async () => {
  using client = new RestClient('http://127.0.0.1:1', { timeoutMs: 100 });
  expect(await client.getInstances('web', { services: [] })).toEqual([]);
});
