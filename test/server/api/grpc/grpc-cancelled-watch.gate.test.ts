import { once } from 'node:events';
import http2 from 'node:http2';
import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test, vi } from 'vitest';
import { expectWithin } from '../../../harness/wait-for.ts';
import { FakeRegistry } from '../fake-registry.ts';
import { startGrpc } from '../servers.ts';
import { requestBeside } from './grpc-calls.ts';

test('a watch that is cancelled while its next event is prepared ends at once', async () => {
  const fake = new FakeRegistry();
  const ended = vi.fn();
  const watch = vi.spyOn(fake, 'watch').mockImplementation(async function* (_query, options) {
    try {
      await once(options?.signal as AbortSignal, 'abort');
      await setImmediate();
      yield { type: 'progress', revision: 1 };
    } finally {
      ended();
    }
  });
  const server = await startGrpc({}, fake);
  onTestFinished(() => server.close());
  const session = http2.connect(`http://${server.address}`);
  onTestFinished(() => session.destroy());
  const call = requestBeside(session, 'manifest.v1.Registry/Watch', {}).end(Buffer.alloc(5));
  await expect.poll(() => watch).toHaveBeenCalled();
  call.close(http2.constants.NGHTTP2_CANCEL);
  await expectWithin(9_000, () => expect(ended).toHaveBeenCalled());
});
