import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { status } from '@grpc/grpc-js';
import { expect, onTestFinished, test } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import { processPatienceMs } from '../../../harness/wait-for.ts';
import { isLongRun } from '../../../long-run.ts';
import { startBackend } from '../../../process/xds/backend.ts';
import { grpcio, grpcJs } from '../../../process/xds/callers.ts';
import { temporaryDirectory } from '../../security/secured.ts';
import { startMember } from '../dns/dns-member.ts';
import { grpcInstance, serveXds } from './xds-client.ts';

test.for(isLongRun ? [grpcJs, grpcio] : [grpcJs])(
  '$title moves from a full member to the next one of its list',
  async (client, { skip }) => {
    if (!client.isAvailable) skip();
    const running = await startMember();
    const full = await serveXds(running.member, { budget: new Budget({ watch: { places: 2, bytes: 800_000 } }) });
    const free = await serveXds(running.member, { budget: new Budget() });
    const backend = await startBackend('a');
    const directory = temporaryDirectory();
    onTestFinished(async () => {
      backend.kill();
      directory.remove();
      for (const xds of [full, free]) await xds.close();
      await running.stop();
    });
    await running.member.registry.register(grpcInstance('billing', 1, { interfaces: { gRPC: backend.address } }));
    await full.open().ask('cluster', ['billing']).next();
    expect(await full.open().ask('cluster', ['billing']).end()).toMatchObject({ code: status.RESOURCE_EXHAUSTED });
    // This connection stays open, because it carries another stream, as the connection of a gateway does.
    expect(full.session.closed).toBe(false);

    const file = join(directory.path, 'xds.json');
    const server_uri = `ipv4:127.0.0.1:${full.port},127.0.0.1:${free.port}`;
    const xds_servers = [{ server_uri, channel_creds: [{ type: 'insecure' }], server_features: ['xds_v3'] }];
    writeFileSync(file, JSON.stringify({ xds_servers, node: { id: 'orders-1', locality: {} } }));
    const caller = client.start(file);
    onTestFinished(caller.close);
    await expect.poll(() => caller.call('billing', 1), { timeout: processPatienceMs, interval: 200 }).toEqual(['a']);
  },
);

test('a client that cancels its stream does not end the connection that it shares with one other client', async () => {
  const running = await startMember();
  const xds = await serveXds(running.member);
  onTestFinished(async () => {
    await xds.close();
    await running.stop();
  });
  const [leaving, staying] = [xds.open().ask('cluster', ['billing']), xds.open().ask('cluster', ['billing'])];
  await Promise.all([leaving.next(), staying.next()]);
  leaving.stream.destroy(new Error('The client ends.'));
  await expect.poll(() => running.member.watchers).toBe(1);
  await staying.ask('assignment', ['billing']).next();
  expect(xds.session.closed).toBe(false);
});
