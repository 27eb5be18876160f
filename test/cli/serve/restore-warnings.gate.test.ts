import { expect, test } from 'vitest';
import { type Restored, restoreWarningsOf } from '../../../src/cli/serve/restore-warnings.ts';
import { readOptions } from '../../../src/server/config/options.ts';
import { recordedOptionsOf } from '../../../src/server/option-records.ts';

const [secret, otherSecret, token] = ['s'.repeat(32), 'o'.repeat(32), 'the-token-of-the-old-cluster'];
const flags = { 'cluster-secret': secret, 'auth-token': token, 'dns-port': '8600' };
const recorded = recordedOptionsOf(readOptions({ flags, environment: {} }));
const cluster = { clusterId: 'manifest', clusterIdentity: null };

const faithful: Restored = {
  origin: { ...cluster, ...recorded },
  fingerprints: recorded.fingerprints,
  stored: { 'dns-port': 8600 },
  file: 'options.json',
  hasConfig: false,
  clusterSecrets: [secret],
  authTokens: [token],
};

test('a backup records no secret', () => {
  expect(JSON.stringify(recorded)).not.toMatch(new RegExp(`${secret}|${token}`));
});

test.each<[string, Partial<Restored>, RegExp[]]>([
  ['the old secrets', {}, []],
  ['a secret that is being replaced', { clusterSecrets: [otherSecret, secret] }, []],
  ['another secret', { clusterSecrets: [otherSecret] }, [/^warning: this is not the cluster secret.*CA/]],
  ['no secret', { clusterSecrets: [] }, [/^warning: without the old cluster secret/]],
  ['no secret, like the old cluster', { clusterSecrets: [], fingerprints: { clusterSecrets: [], authTokens: [] } }, []],
  ['another token', { authTokens: ['another-token'] }, [/^warning: this is not the auth-token/]],
  ['a configuration without DNS', { hasConfig: true, stored: {} }, [/does not set: dns-port 8600\./]],
  [
    'the backup of an earlier release',
    { origin: { ...cluster, options: {} }, fingerprints: undefined, stored: {} },
    [/^note: the cluster secret was not compared/, /^note: the backup is from an earlier release.*serves no DNS/],
  ],
  ['a backup without options', { origin: cluster }, [/^warning: the backup does not have the options.*DNS/]],
  [
    'a cluster that rejoins',
    { origin: { ...cluster, hasAllOptions: true, options: { rejoin: true } } },
    [/--rejoin true/],
  ],
])('the warnings of a restore with %s', (_case, change, expected) => {
  expect(restoreWarningsOf({ ...faithful, ...change })).toEqual(expected.map((text) => expect.stringMatching(text)));
});

test.each<[Restored['stored'], boolean]>([
  [{ host: '10.0.0.1' }, false],
  [{ host: '0.0.0.0' }, false],
  [{ host: '10.0.0.1', anonymous: 'write' }, true],
  [{ host: '127.0.0.1' }, true],
  [{}, true],
])('a restore of a secured cluster with %j warns that secure is missing: %s', (stored, warns) => {
  const origin = { ...cluster, hasAllOptions: true, options: { secure: true } } as const;
  const warnings = restoreWarningsOf({ ...faithful, origin, hasConfig: true, stored });
  expect(warnings).toEqual(warns ? [expect.stringContaining('does not set: secure true.')] : []);
});

test.each<[Restored['stored'], boolean, string[]]>([
  [{ host: '10.0.0.1' }, false, ['"secure": false to options.json']],
  [{ host: '0.0.0.0' }, true, ['"secure": false to options.json']],
  [{ host: '10.0.0.1', secure: 'true' }, false, []],
  [{ host: '10.0.0.1', secure: false }, false, []],
  [{ host: '10.0.0.1', anonymous: 'write' }, false, []],
  [{}, false, []],
])(
  'a restore of an open cluster with %j and a shared token (%s) names the option that the start needs',
  (stored, hasToken, steps) => {
    const origin = { ...cluster, hasAllOptions: true, options: {}, hasToken } as const;
    expect(restoreWarningsOf({ ...faithful, origin, stored })).toEqual(
      steps.map((step) => expect.stringContaining(step)),
    );
  },
);

test.each<[Restored['stored'], string | null]>([
  [{ host: '10.0.0.2' }, null],
  [{ host: '0.0.0.0', 'rest-address': 'http://10.0.0.2:8500' }, null],
  [{ 'rest-port': 8510 }, null],
  [{ host: '10.0.0.9' }, '10.0.0.9:8500'],
  [{ host: '10.0.0.2', 'rest-port': 9500 }, '10.0.0.2:9500'],
  [{ host: '0.0.0.0', 'rest-address': 'http://10.0.0.9:8500' }, '10.0.0.9:8500'],
])('after a restore with %j, the address that host agents must learn is %s', (stored, address) => {
  const members = ['http://127.0.0.1:8510', 'https://10.0.0.2:8500'].map((rest, at) => ({ id: `node-${at}`, rest }));
  const warnings = restoreWarningsOf({ ...faithful, origin: { ...cluster, members }, stored });
  const expected = address ? [expect.stringMatching(`${address}.*MANIFEST_URL.*agent.env`)] : [];
  expect(warnings.filter((line) => line.includes('host agents'))).toEqual(expected);
});
