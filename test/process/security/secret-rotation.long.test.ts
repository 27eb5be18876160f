import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterEach, expect, test } from 'vitest';
import { clientOptions, peerTls } from '../../../src/consensus/transport/tls/peer-tls.ts';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import { type Cluster, clusterSecret, startCluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { HeartbeatingService } from '../heartbeats.ts';

let cluster: Cluster | undefined;
afterEach(() => cluster?.stop());

const nextSecret = 'the-secret-that-takes-the-place-of-the-first-one';

/** Whether the first member accepts a peer that has only this secret. */
function accepts({ members: [member] }: Cluster, secret: string): Promise<boolean> {
  const tls = peerTls([secret], 'test', 'node-2');
  if (!member || !tls) throw new Error('There is no member or no secret.');
  const options = { ...clientOptions(tls, member.id), rejectUnauthorized: false };
  const socket = connect({ host: '127.0.0.1', port: member.peer, ...options });
  return new Promise((resolve) => {
    const end = (isAccepted: boolean) => {
      socket.destroy();
      resolve(isAccepted);
    };
    // An HTTP/2 server sends its settings at once.
    socket
      .once('data', () => end(true))
      .once('error', () => end(false))
      .once('close', () => end(false));
  });
}

async function invite(url: string, secret: string): Promise<number> {
  const headers = { authorization: `Bearer ${adminTokenOf(secret)}`, 'content-type': 'application/json' };
  return (await fetch(`${url}/v1/cluster/invitations`, { method: 'POST', headers, body: '{}' })).status;
}

test('the cluster secret is replaced in three restarts of each member, while the cluster serves', async () => {
  const running = await startCluster({ hasDefaultTimers: true, manual: true, env: { MANIFEST_CLUSTER_SECRET: '' } });
  cluster = running;
  const start = (i: number, secrets: readonly string[]) => {
    const file = join(running.directory, `secret-${i}`);
    writeFileSync(file, `${secrets.join('\n')}\n`);
    running.startMember(i, { MANIFEST_CLUSTER_SECRET_FILE: file });
  };
  for (const i of [0, 1, 2]) start(i, [clusterSecret]);
  await running.ready(60_000);
  expect([await accepts(running, clusterSecret), await accepts(running, nextSecret)]).toEqual([true, false]);
  const service = new HeartbeatingService(running.urls, 'shop', 'one', 500);
  await service.start();

  const steps = [[clusterSecret, nextSecret], [nextSecret, clusterSecret], [nextSecret]];
  for (const [step, secrets] of steps.entries()) {
    for (const i of [0, 1, 2]) {
      await running.kill(i, 'SIGTERM');
      start(i, secrets);
      await waitFor(async () => (await call(running.url(i), 'GET', '/readyz')).status === 200 || undefined, {
        timeoutMs: 60_000,
        what: `member ${i} to be ready in step ${step + 1}`,
      });
    }
    // An invitation would give the new secret to somebody who has only the old one.
    expect(await invite(running.url(0), clusterSecret)).toBe(secrets.length > 1 ? 400 : 401);
  }
  expect(await invite(running.url(0), nextSecret)).toBe(201);
  await service.stop();
  expect(service.losses).toEqual([]);
  expect([await accepts(running, clusterSecret), await accepts(running, nextSecret)]).toEqual([false, true]);
});
