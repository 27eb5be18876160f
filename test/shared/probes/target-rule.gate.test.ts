import { expect, test } from 'vitest';
import { TargetRule } from '../../../src/shared/probes/target-rule.ts';

// The rule only compares addresses: nothing here opens a connection.
const remote = { address: '10.0.0.5', isLocal: false };
const local = { address: '127.0.0.1', isLocal: true };

function judge(
  address: string,
  registrant: object,
  { allowed = [] as string[], only = [] as string[], host = address, membersOnPort = [] as string[] } = {},
) {
  const verdict = new TargetRule(allowed, only).judge({ host, address, membersOnPort }, { ...remote, ...registrant });
  return typeof verdict === 'string' ? verdict : verdict.refusal;
}

test.each([
  ...[
    '169.254.169.254',
    '::ffff:169.254.169.254',
    '::ffff:a9fe:a9fe',
    '::a9fe:a9fe',
    '64:ff9b::a9fe:a9fe',
    'FD00:EC2::254',
  ],
  ...[
    '100.100.100.200',
    '168.63.129.16',
    '0.0.0.0',
    '::',
    '::ffff:0:0',
    '224.0.0.1',
    '255.255.255.255',
    'fe80::1%eth0',
    'ff02::1',
  ],
  ...['fd00:c1::a9fe:a9fe', 'fd00:a9fe:a9fe::1', 'fd00:42::42'],
  ...['64:ff9b::100.100.100.200', '64:ff9b::168.63.129.16', '64:ff9b::192.0.0.192'],
])('%s is denied, whatever permits it otherwise', (address) => {
  const registrant = { address, hosts: [address], isLocal: true };
  expect(judge(address, registrant, { allowed: ['0.0.0.0/0', '::/0'] })).toMatch(/link-local, multicast/);
});

test('without a token, only the source and the networks of check-allow are allowed', () => {
  expect(judge('10.0.0.5', remote, { host: 'web' })).toBe('allowed');
  expect(judge('::ffff:10.0.0.5', remote)).toBe('allowed');
  expect(judge('10.0.0.6', remote)).toMatch(/has no token.*check-allow/);
  expect(judge('10.0.0.6', local)).toMatch(/check-allow/);
  expect(judge('10.0.0.6', remote, { allowed: ['10.0.0.0/24'] })).toBe('allowed');
  expect(judge('10.0.0.6', remote, { allowed: ['::/0'] })).toMatch(/check-allow/);
});

test('with a token, the hosts of the instance are allowed, too', () => {
  expect(judge('10.0.0.6', { hosts: ['db'] }, { host: 'db' })).toBe('allowed');
  expect(judge('10.0.0.6', { hosts: ['db'] }, { host: 'other' })).toMatch(
    /other is not a host in the instance's interfaces/,
  );
});

test.each(['127.0.0.1', '127.9.9.9', '::1', '::ffff:127.0.0.1'])(
  '%s is only for registrants on this machine',
  (address) => {
    expect(judge(address, local)).toBe('local');
    expect(judge(address, { hosts: ['db'] }, { host: 'db', allowed: ['0.0.0.0/0', '::/0'] })).toMatch(
      /loopback of a member/,
    );
  },
);

test('no port of a member is allowed', () => {
  expect(judge('127.0.0.2', local, { membersOnPort: [''] })).toMatch(/port of a member/);
  expect(judge('::1', local, { membersOnPort: ['127.0.0.1'] })).toMatch(/port of a member/);
  expect(judge('10.0.0.5', remote, { membersOnPort: ['::ffff:10.0.0.5'] })).toMatch(/port of a member/);
  expect(judge('10.0.0.5', remote, { membersOnPort: ['', '10.0.0.1'] })).toBe('allowed');
});

test.each([
  ['the sender', '10.0.0.5', remote],
  ['the sender in its IPv6 form', '::ffff:10.0.0.5', remote],
  ['a host of the instance', '10.0.0.6', { hosts: ['10.0.0.6'] }],
  ['a network of check-allow', '10.0.1.1', remote],
  ['the loopback', '127.0.0.1', local],
])('check-only limits %s', (_, address, registrant) => {
  const allowed = ['10.0.1.0/24'];
  expect(judge(address, registrant, { allowed, only: ['10.9.0.0/16', '::/0'] })).toMatch(/outside .* check-only/);
  expect(judge(address, registrant, { allowed, only: ['10.0.0.0/16', '127.0.0.1'] })).toMatch(/^(allowed|local)$/);
});

test('check-only allows nothing by itself', () => {
  expect(judge('10.0.0.6', remote, { only: ['10.0.0.0/8'] })).toMatch(/has no token/);
});
