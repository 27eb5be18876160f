import { expect, it, onTestFinished, vi } from 'vitest';
import { ServerNames } from '../../../../src/consensus/transport/tls/server-names.ts';
import { clusterSecret } from '../../../harness/cluster.ts';
import { grpcWorld } from '../grpc/grpc-world.ts';
import { numbered } from '../recorder.ts';
import { PausableProxy } from '../tcp.ts';
import { connected, eventually, Members } from '../world.ts';

it('needs one TLS handshake for each channel after a reset, and still reports that a process has ended', async () => {
  const world = await grpcWorld({ stableMs: 0, handshakeTimeoutMs: 30_000 }, [clusterSecret]);
  const members = new Members(world);
  const proxy = new PausableProxy(world.portOf('b'));
  onTestFinished(async () => {
    vi.restoreAllMocks();
    await members.closeAll();
  });
  const b = await members.start('b');
  world.redirect('b', await proxy.listen());
  const a = await members.start('a');
  await connected(a, 'b', b);

  // Each handshake has its own server name.
  const names = vi.spyOn(ServerNames.prototype, 'create');
  proxy.resetAll();
  await eventually('the loss', () => a.heard.unreachablePeers.includes('b'));
  await eventually('a message on the next connection', () => {
    a.transport.send('b', numbered(1));
    return b.heard.numbers().includes(1);
  });
  expect(names.mock.calls.filter(([peer]) => peer === 'b').length).toBeLessThanOrEqual(2);
  expect(a.heard.exitedPeers).toStrictEqual([]);

  await proxy.close();
  await eventually('the report', () => a.heard.exitedPeers.includes('b'));
});
