import { expect, test } from 'vitest';
import { withOrigin } from '../../../src/member/checks/check-origin.ts';
import { Probers } from '../../../src/member/checks/probers.ts';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import { parseRegistration } from '../../../src/shared/model/validation/instance-requests.ts';
import { Prober } from '../../../src/shared/probes/prober.ts';
import { testContext } from '../test-context.ts';

const leases = Array.from({ length: 3_000 }, (_, i) => 179_843_691_905_106 + i);
const remote = { address: '10.0.0.5' };
const pinned = { address: '127.0.0.1', member: 'a' };

const probersOf = (self: string, working: string, host = '10.0.0.1') =>
  new Probers(
    self,
    `${host}:8503`,
    [...working].map((id) => ({ id: id.toLowerCase(), drained: id < 'a' })),
  );

/** @param working members by one letter, a capital one if it is drained */
const ownersAmong = (working: string, origin = remote) =>
  leases.map((lease) => [...working.toLowerCase()].filter((id) => probersOf(id, working).isOwn(lease, origin)).join());

test('members share the instances evenly, and only those of a failed or drained member move', () => {
  const owners = ownersAmong('abc');
  for (const id of 'abc') expect(owners.filter((owner) => owner === id).length / leases.length).toBeCloseTo(1 / 3, 1);
  const later = ownersAmong('ab');
  expect(owners.filter((owner, i) => owner !== 'c' && later[i] !== owner)).toEqual([]);
  expect(ownersAmong('abC')).toEqual(later);
  expect(ownersAmong('ABC')).toEqual(owners);
});

test('only one member probes its loopback, unless all are on one machine', () => {
  expect(new Set(ownersAmong('Abc', pinned))).toEqual(new Set(['a']));
  expect(probersOf('a', 'abc').isAlone(pinned, 3)).toBe(true);
  expect(new Set(ownersAmong('bc', pinned))).toEqual(new Set(['b', 'c']));
  expect(probersOf('b', 'bc').canProbe(pinned)).toBe(false);
  expect(probersOf('b', 'bc', '127.0.0.1').confirmersOf(pinned)).toEqual(['c']);
});

test('loopback means the machine that registers', async () => {
  const context = testContext({ facilities: { probes: new Prober([]) } });
  const checks = [
    { type: 'http', target: 'http://localhost/health' },
    { type: 'grpc', target: '127.0.0.1:9/billing' },
  ];
  const body = { name: 'web', version: '1.0.0', interfaces: { REST: 'http://web' }, checks };
  const from = (address: string, isProxy = false) =>
    withOrigin(
      context,
      parseRegistration(body, defaultTtlPolicy, () => 'id'),
      { source: { address, isProxy, hasToken: false } },
    );
  expect(await from('fd00::5')).toMatchObject({
    checks: [{ target: 'http://[fd00::5]/health' }, { target: '[fd00::5]:9/billing' }],
    origin: { address: 'fd00::5', member: undefined },
  });
  expect(await from('127.0.0.1')).toMatchObject({ checks, origin: { member: context.settings.nodeId } });
  await expect(from('127.0.0.1', true)).rejects.toThrow(/loopback of a member.*trusted-proxies/);
});
