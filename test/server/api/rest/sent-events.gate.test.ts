import { once } from 'node:events';
import http2 from 'node:http2';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { WatchEvent } from '../../../../src/shared/model/results.ts';
import { isKept } from '../../../garbage.ts';
import { expectWithin } from '../../../harness/wait-for.ts';
import { FakeRegistry } from '../fake-registry.ts';
import { requestBeside } from '../grpc/grpc-calls.ts';
import { Conversation } from '../http/conversation.ts';
import { startGrpc, startInside } from '../servers.ts';

/** Each watch gets one event, and then waits. @returns whether this event has been freed */
function sendOneEvent(fake: FakeRegistry): () => boolean {
  let sent: WeakRef<object> | undefined;
  const event = (): WatchEvent => {
    const made = { type: 'progress', revision: 1 } as const;
    sent = new WeakRef(made);
    return made;
  };
  vi.spyOn(fake, 'watch').mockImplementation(async function* (_query, options) {
    yield event();
    await once(options?.signal as AbortSignal, 'abort');
  });
  return () => sent !== undefined && !isKept(sent);
}

test('a watch over REST does not keep an event in memory that it has sent', async () => {
  const server = await startInside();
  onTestFinished(() => server.close());
  const isFreed = sendOneEvent(server.fake);
  const watcher = await Conversation.with(server.url);
  onTestFinished(() => void watcher.hangUp());
  watcher.say('GET /v1/watch HTTP/1.1\r\nHost: localhost\r\n\r\n');
  await expectWithin(5_000, () => expect(isFreed()).toBe(true));
});

test('a watch over gRPC does not keep an event in memory that it has sent', async () => {
  const fake = new FakeRegistry();
  const isFreed = sendOneEvent(fake);
  const server = await startGrpc({}, fake);
  onTestFinished(() => server.close());
  const session = http2.connect(`http://${server.address}`);
  onTestFinished(() => session.destroy());
  requestBeside(session, 'manifest.v1.Registry/Watch', {}).end(Buffer.alloc(5));
  await expectWithin(5_000, () => expect(isFreed()).toBe(true));
});
