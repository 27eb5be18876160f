import { expect, onTestFinished, test } from 'vitest';
import { ReplacementDetector } from '../../../src/member/status/replacement-detector.ts';
import { parseService } from '../../../src/shared/consul/definitions.ts';
import { toRegistration } from '../../../src/shared/consul/mapping.ts';
import type { Instance } from '../../../src/shared/replicated/machine.ts';
import { heapUsed } from '../../garbage.ts';
import { isLongRun } from '../../long-run.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

/** Registers one id with each of the addresses in turn, through changing members. */
async function afterRegistrations(agent: string, addresses: string) {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  await clock.during(cluster.start(), 'the start');
  onTestFinished(() => clock.during(cluster.stop(), 'the stop'));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  for (const [at, host] of [...addresses].entries()) {
    const service = parseService({ Name: 'billing', Address: `${host}.test`, Port: 80 }, agent, agent);
    const { body, compat } = toRegistration(service);
    const { registry } = cluster.member(ids[at % ids.length] ?? '');
    await clock.during(registry.compat.register(body, compat, {}), 'a registration');
  }
  const findings = async () => {
    const status = await clock.during(cluster.member(cluster.leading ?? '').cluster.status(), 'the status');
    return status.findings?.filter(({ code }) => code.startsWith('consul-id'));
  };
  return { cluster, findings };
}

test('replicas behind one address are reported until they stop replacing each other', async () => {
  const { cluster, findings } = await afterRegistrations('10.0.0.9', 'abab');
  const message = expect.stringMatching(/"billing" from 10.0.0.9 .* a.test:80 and b.test:80 .* X-Forwarded-For/);
  expect(await findings()).toMatchObject([{ code: 'consul-id-shared', message }]);
  for (const id of ids) cluster.clockAheadMs.set(id, 601_000);
  expect(await findings()).toEqual([]);
});

test('three replicas with an id that must be unique in the cluster are reported', async () => {
  const { findings } = await afterRegistrations('', 'abcab');
  expect(await findings()).toMatchObject([{ code: 'consul-id-reused' }]);
});

test.each([
  ['restarts at its address', 'aaaaaa'],
  ['gets a new address with each restart', 'abcdef'],
  ['is rolled back', 'aabbaa'],
])('an instance that %s is not reported', async (_, addresses) => {
  const { findings } = await afterRegistrations('10.0.0.9', addresses);
  expect(await findings()).toEqual([]);
});

test.runIf(isLongRun).each([
  { services: 10, characters: 25_000 },
  { services: 200, characters: 253 },
])('$services ids with ever new addresses of $characters characters take little memory', ({ services, characters }) => {
  const { body, compat } = toRegistration(parseService({ Name: 'billing', Port: 80 }, '10.0.0.9', '10.0.0.9'));
  const listed = (service: number, round: number) => {
    // As in a parsed request, the address shares no memory with other strings.
    const address = Buffer.from(`€${round}`.padEnd(characters, 'x')).toString();
    const registration = { ...body, id: `billing-${service}`, compat: { consul: { ...compat.consul, address } } };
    return { registration } as unknown as Instance;
  };
  const detector = new ReplacementDetector();
  const before = heapUsed();
  for (let service = 0; service < services; service++) {
    for (let round = 0; round < 64; round++) {
      const [previous, instance] = [listed(service, round), listed(service, round + 1)];
      detector.applied({ type: 'updated', revision: round, atMs: 0, previous, instance });
    }
  }
  expect(heapUsed() - before).toBeLessThan(4 * 2 ** 20);
  expect(detector.findingsAt(0)).toEqual([]);
});
