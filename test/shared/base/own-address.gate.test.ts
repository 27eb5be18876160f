import { expect, test } from 'vitest';
import { bestSource, hostProblem, stableAddress } from '../../../src/shared/base/own-address.ts';

const temporary = 'fd00:5::a1b2:c3d4:e5f6:789';
const ipv6Table = () => `fd00000500000000a1b2c3d4e5f60789 02 40 00 01     eth0
fd000006000000000000000000000002 02 40 00 80     eth0
fd000005000000000000000000000003 02 40 00 a0     eth0
fd000005000000000000000000000004 03 40 00 80     eth1
fd000005000000000000000000000002 02 40 00 82     eth0
`;

test('only a temporary address is replaced, by a usable address of its interface and network', () => {
  expect(stableAddress(temporary, ipv6Table)).toBe('fd00:5::2');
  expect(stableAddress('fd00:5::3', ipv6Table)).toBe('fd00:5::3');
});

test.each([
  ['virbr0', '10.0.0.7'],
  ['br-0123456789ab', '10.0.0.7'],
  ['br0', '172.17.0.1'],
])('with one member behind %s, the source is %s', (name, best) => {
  expect(bestSource(['127.0.0.1', '172.17.0.1', '10.0.0.7'], [{ interface: name, address: '172.17.0.1' }])).toBe(best);
});

test.each([
  ['n1', ['127.0.1.1', '10.0.0.1'], 'loopback'],
  ['n1', [], 'unresolved'],
  ['n1', [temporary], 'temporary'],
  ['n1', ['172.17.0.1'], 'bridge'],
  ['n1', ['fd00:5::2'], undefined],
  ['localhost', ['127.0.0.1'], undefined],
])('the host %s at %j has the problem %s', async (host, addresses, kind) => {
  const bridgeOf = (address: string) => (address === '172.17.0.1' ? 'docker0' : undefined);
  expect((await hostProblem(host, { addressesOf: async () => addresses, ipv6Table, bridgeOf }))?.kind).toBe(kind);
});
