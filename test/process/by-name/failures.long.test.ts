import { once } from 'node:events';
import { expect, test } from 'vitest';
import { httpLibraries } from '../../harness/http-libraries.ts';
import { howToInstallPackages } from '../../harness/python.ts';
import { isMissing, startMembers } from '../programs/program.ts';
import { type Result, Scene } from './scene.ts';

const options = { skip: isMissing(httpLibraries, howToInstallPackages), timeout: 300_000 };
const isPost = ({ id }: Result): boolean => id.includes('POST');

test('failing instances and members cost each library only the POSTs that were open there', options, async () => {
  const cluster = await startMembers();
  const scene = new Scene(cluster.urls);
  const b = await scene.startInstance('b');
  let a = await scene.startInstance('a');
  scene.startCallers();
  await scene.untilUsed('a');

  const killedMs = Date.now();
  a.kill('SIGKILL');
  await once(a, 'exit');
  const deadMs = Date.now();
  await scene.calls(150);
  a = await scene.startInstance('a');
  await scene.untilUsed('a');

  // The instance first hangs, and then answers 503. After the hang, it reports the requests that have waited for it.
  const failingMs = Date.now();
  for (const [begin, end] of [
    ['SIGSTOP', 'SIGCONT'],
    ['SIGUSR2', 'SIGUSR2'],
  ] as const) {
    a.kill(begin);
    await scene.calls(300);
    a.kill(end);
    await scene.untilUsed('a');
  }
  const healedMs = Date.now();

  await scene.client.deregister({ name: 'billing', id: 'a' });
  await scene.calls(25);
  a.kill('SIGTERM');
  a = await scene.startInstance('a');
  await scene.untilUsed('a');

  for (const member of cluster.members.keys()) {
    await cluster.kill(member);
    await scene.calls(100);
    cluster.startMember(member);
    await cluster.ready();
  }

  const failed = scene.results.filter(({ status }) => status !== 200);
  const wasOpenAtA = (call: Result): boolean => {
    const overlaps = (fromMs: number, untilMs: number) => call.endedMs >= fromMs && Math.floor(call.beganMs) <= untilMs;
    const instances = scene.instancesOf(call).join();
    return overlaps(killedMs, deadMs) ? instances !== 'b' : overlaps(failingMs, healedMs) && instances === 'a';
  };
  console.log(`${failed.length} of ${scene.results.length} calls failed.`);
  expect.soft(failed.filter((call) => !(isPost(call) && wasOpenAtA(call)))).toEqual([]);

  for (const instance of [a, b]) instance.kill('SIGUSR2');
  for (const calls of await scene.calls(200, ({ status }) => status === 503)) {
    const requests = calls.flatMap((call) => scene.instancesOf(call)).length;
    console.log(`${calls.length} calls from ${calls[0]?.id} on caused ${requests} requests.`);
    expect(requests).toBeLessThanOrEqual(1.3 * calls.length);
  }
  expect(scene.results.filter((call) => isPost(call) && scene.instancesOf(call).length > 1)).toEqual([]);
});
