import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import type { ApiOptions } from '../../../../src/server/api/api-options.ts';
import { serveXdsPort } from '../../../../src/server/gateway/xds/xds-port.ts';
import { run } from '../../../cli/command-line.ts';
import { startBackend } from '../../../process/xds/backend.ts';
import { type Caller, grpcJs } from '../../../process/xds/callers.ts';
import { reaches, timeoutMs } from '../../../process/xds/setting.ts';
import { temporaryDirectory } from '../../security/secured.ts';
import { startMember } from '../dns/dns-member.ts';
import { grpcInstance, serveXds } from './xds-client.ts';

const directory = temporaryDirectory();
let running: Awaited<ReturnType<typeof startMember>>;
let xds: Awaited<ReturnType<typeof serveXds>>;

beforeAll(async () => {
  running = await startMember();
  xds = await serveXds(running.member);
});

afterAll(async () => {
  await xds.close();
  await running.stop();
  directory.remove();
});

async function callerIn(zone: string, ...flags: readonly string[]): Promise<Caller> {
  const file = join(directory.path, `${zone}.json`);
  writeFileSync(file, (await run(['xds-bootstrap', ...flags], { environment: { MANIFEST_ZONE: zone } })).out);
  const caller = grpcJs.start(file);
  onTestFinished(() => caller.close());
  return caller;
}

test('the region counts before the zone, and a zone can be a number', async () => {
  const all = [{ zone: 1 }, { zone: '2' }, { zone: { toString: 1 } }, { zone: '1', region: 'us' }];
  for (const [at, metadata] of all.entries())
    await running.member.registry.register(grpcInstance('web', at + 1, { metadata }));
  const portsFor = async (zone: string) =>
    (
      await xds
        .open({ locality: { region: 'eu', zone } })
        .ask('assignment', ['web'])
        .nextPorts()
    ).web;
  expect(await portsFor('1')).toEqual([[1], [2, 3], [4]]);
  expect(await portsFor('2')).toEqual([[2], [1, 3], [4]]);
  for (const zone of ['', 'empty']) expect(await portsFor(zone)).toEqual([[1, 2, 3], [4]]);
});

test('a stock client stays in its zone until that drains or dies, even through a gateway', {
  timeout: 2 * timeoutMs,
}, async () => {
  const { registry } = running.member;
  const backends = [await startBackend('a'), await startBackend('b'), await startBackend('c')];
  for (const { id, address, kill } of backends) {
    onTestFinished(kill);
    await registry.register(grpcInstance('billing', 0, { id, interfaces: { gRPC: address }, metadata: { zone: id } }));
  }
  const member = `127.0.0.1:${xds.port}`;
  const api = { authToken: null, passTokenOn: true, logger: pino({ level: 'silent' }), budget: new Budget() };
  const gateway = await serveXdsPort({ endpoints: [member], host: '127.0.0.1', port: 0 }, api as ApiOptions);
  onTestFinished(() => gateway.close());
  const [inA, inB] = [await callerIn('a', '--server', member), await callerIn('b', '--gateway', String(gateway.port))];
  expect(new Set(await inA.call('billing', 40))).toEqual(new Set(['a']));
  expect(new Set(await inB.call('billing', 40))).toEqual(new Set(['b']));

  await registry.setMaintenance({ name: 'billing', id: 'a', draining: true });
  await reaches(inA, 'billing', ['b', 'c']);
  await registry.setMaintenance({ name: 'billing', id: 'a', draining: false });
  await reaches(inA, 'billing', ['a']);

  // The registry never learns of this death.
  backends[1]?.kill();
  await reaches(inB, 'billing', ['a', 'c'], true);
});
