import { expect, test } from 'vitest';
import { inNetworks } from '../../../src/shared/base/networks.ts';

test.each([
  '10.200.100.100',
  '::ffff:10.200.100.100',
  '::FFFF:ac8:6464',
  '0000:0000:0000:0000:0000:ffff:10.200.100.100%eth0',
])('%s is in the networks of its IPv4 address, and in no IPv6 network', (address) => {
  const networks = ['10.200.100.100', '::ffff:10.0.0.0/104', '11.0.0.0/8', '::/0'];
  expect(networks.map((network) => inNetworks([network])(address))).toEqual([true, true, false, false]);
});

test.each(['fe80::1', 'fe80::1%eth0', '::10.200.100.100'])('%s is only in IPv6 networks', (address) => {
  expect(['::/0', '0.0.0.0/0'].map((network) => inNetworks([network])(address))).toEqual([true, false]);
});

test('a text that is no address is in no network', () => {
  expect(['', 'localhost', '10.0.0.1%eth0'].filter(inNetworks(['0.0.0.0/0', '::/0']))).toEqual([]);
});
