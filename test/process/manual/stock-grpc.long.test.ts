import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { Cluster, defaultLeases } from '../../harness/cluster.ts';
import { hasModules, howToInstallPackages, projectDirectory, python } from '../../harness/python.ts';
import { call, registration } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { isMissing, startProgram } from '../programs/program.ts';
import { buildGoExample, preparePython } from './stock-grpc.ts';

/** Continues the page's program. Any failed call ends it. */
const pythonLoop = `
import time
lease = registry.Register(pb.RegisterRequest(name="pdf", id="pdf-2", version="1.0.0", interfaces={"CLI": "pdf"}))
while True:
    registry.Heartbeat(pb.HeartbeatRequest(name="pdf", id="pdf-2", lease_id=lease.lease_id))
    found = registry.GetService(pb.GetServiceRequest(name="billing", filter={"status": "INSTANCE_STATUS_SERVING"}), metadata=own)
    print("billing is at [" + " ".join(each.interfaces["REST"] for each in found.instances) + "]", flush=True)
    time.sleep(0.1)
`;

function outputOf(child: ChildProcess) {
  const output = { child, stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const) {
    child[name]?.on('data', (text) => {
      output[name] += text;
    });
  }
  return output;
}

test('stock clients in Go and Python lose no call and no lease while members die, restart and hang', {
  skip: isMissing([toolPath('go')], 'Put go on the PATH.'),
  timeout: 900_000,
}, async ({ skip }) => {
  skip(!hasModules('grpc', 'grpc_tools'), howToInstallPackages);
  const goExample = await buildGoExample();
  const env = { ...defaultLeases, MANIFEST_HEARTBEAT_INTERVAL: '0.2', MANIFEST_TTL_MIN: '0.2' };
  const cluster = await Cluster.start({ hasDefaultTimers: true, env });
  onTestFinished(() => cluster.stop());
  let witness = 0;
  const send = (method: 'GET' | 'POST' | 'DELETE', path: string, body?: unknown) =>
    waitFor(
      async () => {
        const response = await call(cluster.url(witness), method, path, body);
        return response.status < 300 ? response : undefined;
      },
      { what: `${method} ${path}` },
    );
  const moveBilling = (id: string, REST: string, metadata = {}) =>
    send('POST', '/v1/services', registration('billing', id, { interfaces: { REST }, metadata, permanent: true }));
  const startGo = (MANIFEST_ENVIRONMENT: string) =>
    outputOf(
      startProgram(goExample, [], { env: { MANIFEST_ENDPOINTS: cluster.grpcAddresses.join(), MANIFEST_ENVIRONMENT } }),
    );
  const instances = async (): Promise<{ id: string; lease_id: number; status: string; last_heartbeat: string }[]> =>
    (await send('GET', '/v1/services?service=greeter&service=pdf')).body;

  await moveBilling('on-laptop', 'http://laptop', { environment: 'development' });
  await moveBilling('on-server', 'http://start');
  const prepared = await preparePython(cluster);
  const options = { cwd: projectDirectory, env: { ...process.env, ...prepared.env } };
  const grpcio = outputOf(startProgram(python, ['-c', prepared.program + pythonLoop], options));
  const [server, laptop] = [startGo(''), startGo('development')];
  const leases = await waitFor(
    async () => {
      const listed = (await instances()).filter(({ id }) => id !== 'pdf-1');
      return listed.length === 3 ? listed.map(({ id, lease_id }) => ({ id, lease_id, status: 'up' })) : undefined;
    },
    { what: 'three registrations' },
  );

  /** Four heartbeats of each client reach every member that it uses, because the client takes them in turn. */
  async function expectToWork(phase: string): Promise<void> {
    await moveBilling('on-server', `http://${phase}`);
    for (const client of [server, grpcio])
      await waitFor(() => client.stdout.endsWith(`billing is at [http://${phase}]\n`) || undefined, { what: phase });
    for (let round = 0; round < 4; round++) {
      const before = await instances();
      const isRenewed = ({ last_heartbeat }: (typeof before)[number], i: number) =>
        last_heartbeat !== before[i]?.last_heartbeat;
      await waitFor(async () => (await instances()).every(isRenewed) || undefined, { what: `heartbeats: ${phase}` });
    }
    expect(await instances()).toMatchObject(leases);
    expect([server.stderr, laptop.stderr, grpcio.child.exitCode]).toEqual(['', '', null]);
  }
  await expectToWork('healthy');

  const killed = await cluster.leader();
  witness = (killed + 1) % 3;
  await cluster.kill(killed);
  await expectToWork('without-first-leader');

  await Promise.all([0, 1, 2].map((i) => cluster.kill(i)));
  for (const i of [0, 1, 2]) cluster.startMember(i);
  await cluster.ready();
  await expectToWork('restarted');

  const frozen = await cluster.leader();
  witness = (frozen + 1) % 3;
  await cluster.kill(frozen, 'SIGSTOP');
  await expectToWork('with-hanging-member');
  await cluster.kill(frozen, 'SIGCONT');

  const { body: history } = await send('GET', '/v1/history?service=greeter&service=pdf&limit=1000');
  expect(JSON.stringify(history)).not.toMatch(/"status":"unhealthy"|"expired"/);
  const lookups = ({ stdout }: typeof server) => new Set(stdout.match(/(?<=billing is at \[).*(?=\])/g));
  expect(lookups(laptop)).toEqual(new Set(['http://laptop']));
  for (const client of [server, grpcio])
    expect([...lookups(client)].filter((found) => found === '' || found.includes('laptop'))).toEqual([]);

  // The Go example registers again after somebody has removed it, and deregisters when it stops.
  const id = /registered (\S+)/.exec(server.stdout)?.[1];
  await send('DELETE', `/v1/services/greeter/${id}`);
  await waitFor(() => server.stdout.split(`registered ${id}`).length === 3 || undefined, { what: 'a new lease' });
  for (const { child } of [server, laptop]) {
    child.kill('SIGTERM');
    expect(await once(child, 'close')).toEqual([0, null]);
  }
  expect(await instances()).toMatchObject([{ id: 'pdf-2' }]);
});
