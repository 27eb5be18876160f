import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { adminTokenOf } from '../../../src/server/api/access/secrets.ts';
import type { Cause, Explanation } from '../../../src/shared/model/causes/explanation.ts';
import { Cluster, clusterSecret, fastProgram, patientRequests } from '../../harness/cluster.ts';
import { call, registration } from '../../harness/rest.ts';
import { processPatienceMs, waitFor } from '../../harness/wait-for.ts';

const longLease = { heartbeat_interval: 100, unhealthy_after: 300, remove_after: 600 };

/** The cause of each incident by the name of its service, and words that the summary must have. */
const incidents: Readonly<Record<string, readonly [Cause, string]>> = {
  crashing: ['crash', 'crashed with exit code 7'],
  released: ['release', 'crashed with exit code 1. Version 2.0.0 was deployed'],
  checked: ['check', '503'],
  web: ['dependency', '(web → api → db): instance a crashed with signal SIGKILL'],
  drained: ['drain', 'drained by night-shift (127.0.0.1) with the reason "new disk"'],
  silent: ['heartbeats', 'sent no heartbeat'],
};

/** The incidents happen at once. In one environment, each would speak against the release and the dependency of the others. */
function environmentOf(name: string): string {
  if (name === 'released') return 'staging';
  return ['web', 'api', 'db'].includes(name) ? 'development' : 'production';
}

test('names the cause of six incidents, even after a later restart of all members', async () => {
  const cluster = await Cluster.start({ hasDefaultTimers: true, env: patientRequests });
  onTestFinished(() => cluster.stop());
  const failing = createServer((_request, response) => response.writeHead(503).end()).listen(0, '127.0.0.1');
  onTestFinished(() => void failing.close());
  await once(failing, 'listening');

  const send = async (method: 'POST' | 'PATCH' | 'DELETE', path: string, body?: object, token?: string) => {
    const headers = token ? { authorization: `Bearer ${token}` } : {};
    const answer = await call(cluster.url(0), method, path, body, { headers, timeoutMs: 30_000 });
    expect(answer.status, JSON.stringify(answer.body)).toBeLessThan(300);
    return answer.body;
  };
  const register = (name: string, more = {}, dependencies: string[] = []) =>
    send(
      'POST',
      '/v1/services',
      registration(name, 'a', {
        ttl: longLease,
        metadata: { environment: environmentOf(name), dependencies },
        ...more,
      }),
    );
  const runUntilExit = async (name: string, version: string, script: string) => {
    const flags = ['--id', 'a', '--version', version, '--interface', 'CLI=run', '--keep-alive'];
    flags.push('--environment', environmentOf(name));
    const env = { PATH: process.env.PATH ?? '', MANIFEST_URL: cluster.urls.join(',') };
    const command = [fastProgram(), 'register', name, ...flags, '--', 'sh', '-c', `read line; ${script}`];
    const wrapper = spawn(process.execPath, command, { stdio: ['pipe', 'ignore', 'pipe'], env });
    onTestFinished(() => void wrapper.stdin.destroy());
    let reports = '';
    wrapper.stderr.on('data', (text) => {
      reports += text;
    });
    // A member can list the instance before the wrapper has the response. A crash in that time counts as an early one.
    await waitFor(() => reports.includes(`registered ${name}/a`) || undefined, {
      timeoutMs: processPatienceMs,
      what: name,
    });
    wrapper.stdin.end();
    await once(wrapper, 'exit');
  };
  const why = async (name: string, member = 0): Promise<Explanation> =>
    (await call(cluster.url(member), 'GET', `/v1/why/${name}`)).body;
  const explained = (name: string) =>
    waitFor(async () => ((await why(name)).cause ? why(name) : undefined), {
      timeoutMs: 30_000,
      what: `an outage of ${name}`,
    });
  const restartAll = async () => {
    await Promise.all(cluster.members.map((_, member) => cluster.kill(member, 'SIGTERM')));
    for (const member of cluster.members.keys()) cluster.startMember(member);
    await cluster.ready();
  };

  const stages: Readonly<Record<string, () => Promise<unknown>>> = {
    crashing: () => runUntilExit('crashing', '1.0.0', 'exit 7'),
    async released() {
      await register('released');
      await runUntilExit('released', '2.0.0', 'exit 1');
    },
    checked() {
      const target = `http://127.0.0.1:${(failing.address() as AddressInfo).port}/health`;
      return register('checked', { checks: [{ type: 'http', target, interval: 1 }] });
    },
    async web() {
      await register('api', {}, ['db']);
      await register('web', {}, ['api']);
      await runUntilExit('db', '1.0.0', 'kill -9 $$');
      for (const name of ['api', 'web']) await send('DELETE', `/v1/services/${name}/a?reason=exit+code+1`);
    },
    async drained() {
      const rights = { name: 'night-shift', write: ['drained'] };
      const { token } = await send('POST', '/v1/tokens', rights, adminTokenOf(clusterSecret));
      await register('drained');
      await send('PATCH', '/v1/services/drained/a/maintenance', { draining: true, reason: 'new disk' }, token);
    },
    silent: () => register('silent', { ttl: { heartbeat_interval: 1, unhealthy_after: 2, remove_after: 600 } }),
  };
  await register('bystander');
  const found = new Map<string, Explanation>();
  await Promise.all(
    Object.entries(stages).map(async ([name, stage]) => {
      await stage();
      found.set(name, await explained(name));
    }),
  );
  // One member refuses the heartbeats, and another member knows that.
  const admin = adminTokenOf(clusterSecret);
  const { token: deleted } = await send('POST', '/v1/tokens', { name: 'old', write: ['refused'] }, admin);
  await send('DELETE', '/v1/tokens/old', undefined, admin);
  await register('refused', { ttl: { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 600 } });
  const headers = { authorization: `Bearer ${deleted}` };
  expect((await call(cluster.url(0), 'PUT', '/v1/services/refused/a/heartbeat', undefined, { headers })).status).toBe(
    401,
  );
  const namesRefusal = async () =>
    (await why('refused', 1)).summary.includes('refused heartbeats for instance a from 127.0.0.1');
  await waitFor(async () => (await namesRefusal()) || undefined, { timeoutMs: 30_000, what: 'the refused heartbeat' });

  await restartAll();
  expect((await why('bystander')).summary).toMatch(/^bystander is unknown since the registry restarted/);

  for (const [position, [name, [cause, words]]] of Object.entries(incidents).entries()) {
    const expected = { cause, summary: expect.stringContaining(words), began_at: found.get(name)?.began_at };
    expect(found.get(name)).toMatchObject(expected);
    expect(await why(name, position % cluster.members.length)).toMatchObject(expected);
  }
  expect((await why('db')).affected).toEqual(['api', 'web']);
}, 180_000);
