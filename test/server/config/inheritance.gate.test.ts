import { expect, test } from 'vitest';
import { describeOptions } from '../../../src/server/config/describe-options.ts';
import { earlierReleaseNote, inheritedOptionsOf } from '../../../src/server/config/inheritance.ts';
import { type OptionSpec, optionTable } from '../../../src/server/config/option-table.ts';
import { readOptions } from '../../../src/server/config/options.ts';

type InheritedName = Extract<(typeof optionTable)[number], { inheritance: 'inherited' }>['name'];

/** The compiler requires a value for each inherited option, and the first test requires that it is not the default. */
const changed: Record<InheritedName, string> = {
  'cluster-id': 'other',
  'replace-after': '60',
  rejoin: 'true',
  'log-level': 'warn',
  secure: 'true',
  anonymous: 'read',
  tls: 'auto',
  'allow-plaintext': 'true',
  'jwt-issuers': '[{"issuer":"https://issuer.test","audience":"manifest","claims":{"sub":"a"}}]',
  'allowed-hosts': 'a.test,b.test',
  'heartbeat-interval': '2.5',
  'unhealthy-after': '8',
  'remove-after': '20',
  'mass-silence-grace': '0',
  'ttl-min': '0.5',
  'ttl-max': '600',
  'validate-dependencies': 'true',
  'check-allow': '10.1.0.0/16',
  'check-only': '10.0.0.0/8',
  'trusted-proxies': '10.2.0.0/16,10.3.0.1',
  'dns-port': '8653',
  'dns-allow': '10.0.0.0/8',
  datacenter: 'east',
  'default-environment': 'production',
  'consul-ids': 'cluster',
  'tick-ms': '20',
  'raft-heartbeat-ms': '200',
  'election-timeout-ms': '1000',
  'snapshot-every-entries': '100',
  'snapshot-every-bytes': '100000',
  'keep-entries': '10',
  'history-days': '7',
  'history-max-bytes': '20000000',
  'backup-dir': '/backups',
  'backup-every': '60',
  'backup-keep': '3',
  'max-instances': '1000',
  'max-state-bytes': '2000000',
  'max-keys': '200000',
  'request-timeout-ms': '9000',
  'leader-wait-ms': '3000',
  'max-disk-age': '0',
  'shutdown-grace-ms': '500',
};

const own = { peers: 'node-1=127.0.0.1:8503,node-2=127.0.0.1:8513', 'cluster-secret': 's'.repeat(32) };
const optionsWith = (flags: Record<string, string>) => readOptions({ flags: { ...own, ...flags }, environment: {} });

test('a member that gets the inherited options has the same value of each', () => {
  const first = optionsWith(changed);
  const inherited = inheritedOptionsOf(first);
  expect(Object.keys(inherited).sort()).toEqual(Object.keys(changed).sort());
  const second = optionsWith(Object.fromEntries(Object.entries(inherited).map(([name, value]) => [name, `${value}`])));
  expect(describeOptions(second)).toEqual(describeOptions(first));
});

test('defaults, secrets and the options of one member are not passed on', () => {
  const flags = { 'auth-token': 'a-token-of-this-test', 'rest-port': '9500', host: '127.0.0.2', 'data-dir': '/data' };
  expect(inheritedOptionsOf(optionsWith(flags))).toEqual({});
  const specs: readonly OptionSpec[] = optionTable;
  expect(specs.filter(({ secret, key, inheritance }) => (secret || !key) && inheritance === 'inherited')).toEqual([]);
});

test('the note about an earlier release states that DNS is off, unless the operator has set a port', () => {
  expect(earlierReleaseNote({}, 'f')).toContain('This member serves no DNS.');
  expect(earlierReleaseNote({ 'dns-port': 53 }, 'f')).not.toMatch(/dns/i);
  expect(earlierReleaseNote({ 'dns-port': 53, 'allowed-hosts': '' }, 'f')).toBeNull();
});
