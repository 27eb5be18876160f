import { execFile } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { consulProgram } from './real-consul.ts';

describe.skipIf(!consulProgram)('consul lock in a cluster of three members', () => {
  let cluster: Cluster;

  beforeAll(async () => {
    cluster = await Cluster.start();
  });

  afterAll(() => cluster?.stop());

  const read = async (path: string) => (await call(cluster.url(0), 'GET', `/v1/${path}`)).body;

  test.each([1, 2])('runs %i of three commands at a time', async (limit) => {
    const [log, go] = [join(cluster.directory, `log-${limit}`), join(cluster.directory, `go-${limit}`)];
    const lines = () => (existsSync(log) ? readFileSync(log, 'utf8').trim().split('\n') : []);
    // The command also ends when the cluster's directory is removed, so that a failed test leaves no process behind.
    const command = `echo start >> ${log}; while [ -e ${log} -a ! -e ${go} ]; do sleep 0.05; done; echo end >> ${log}`;
    const args = ['lock', ...(limit > 1 ? ['-n', String(limit)] : []), '-child-exit-code', `jobs/${limit}`, command];
    const runs = cluster.urls.map((url) =>
      promisify(execFile)(consulProgram, args, { env: { PATH: process.env.PATH, CONSUL_HTTP_ADDR: url } }),
    );
    const sessions = async () =>
      (await read('session/list')).filter(({ Name }: { Name: string }) => Name.includes(log));
    await expect.poll(sessions).toHaveLength(3);
    await expect.poll(lines).toEqual(Array(limit).fill('start'));
    writeFileSync(go, '');
    await Promise.all(runs);

    let running = 0;
    const counts = lines().map((line) => (line === 'start' ? ++running : --running));
    expect([counts.length, Math.max(...counts)]).toEqual([6, limit]);
  });
});
