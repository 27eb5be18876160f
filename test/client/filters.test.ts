import { expect, test } from 'vitest';
import { ManifestClient } from '../../src/client/grpc/index.ts';

test.each([{ limit: 1 }, { offset: 1 }, { types: ['expired'] }, { from: 3 }])(
  'lists reject %j instead of ignoring it',
  async (filter: object) => {
    using client = new ManifestClient('127.0.0.1:1', { timeoutMs: 100 });
    const error = { code: 'invalid_parameter', field: Object.keys(filter)[0] };
    await expect(client.list(filter)).rejects.toMatchObject(error);
    await expect(client.catalog(filter)).rejects.toMatchObject(error);
    await expect(client.getInstances('web', filter)).rejects.toMatchObject(error);
  },
);
