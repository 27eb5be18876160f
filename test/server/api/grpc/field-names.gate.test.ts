import { expect, test } from 'vitest';
import { inTermsOfMessages } from '../../../../src/server/api/grpc/field-names.ts';
import { RegistryError } from '../../../../src/shared/replicated/errors.ts';
import { startGrpc } from '../servers.ts';
import { RawClient } from './grpc-calls.ts';

const longKey = `${'. Use '.repeat(10_000)}!`;

test('a long text of the caller in an error does not block the member', () => {
  const field = `metadata.${longKey.repeat(3)}`;
  const error = new RegistryError('invalid_parameter', `Unknown parameter ${field}. Use tag, owner.`, { field });
  const before = process.cpuUsage();
  expect(inTermsOfMessages(error).message.endsWith('. Use filter.tags, filter.metadata.owner.')).toBe(true);
  // It took more than 10 s.
  expect(process.cpuUsage(before).user).toBeLessThan(1_000_000);
});

test.each([
  ['ListServices', 'must have at most 512 characters.'],
  ['GetCatalog', 'Unknown parameter filter.metadata.. Use '],
])('%s rejects a long metadata key with a short error', async (method, message) => {
  const server = await startGrpc();
  const raw = new RawClient(server.address);
  try {
    const filter = { metadata: { [longKey]: 'x'.repeat(513) } };
    // Clients reject responses with long trailers.
    const { error } = (await raw.call(`manifest.v1.Registry/${method}`, { filter })) as { error?: RegistryError };
    expect(error).toMatchObject({ code: 'invalid_parameter', message: expect.stringContaining(message) });
  } finally {
    raw.close();
    await server.close();
  }
});
