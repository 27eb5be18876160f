import { expect, test } from 'vitest';
import { defaultTtlPolicy } from '../../../src/shared/model/lease-times.ts';
import { parseRegistration } from '../../../src/shared/model/validation/instance-requests.ts';
import type { NodeLimited } from '../../../src/shared/replicated/access/node-limits.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { Command } from '../../../src/shared/replicated/machine.ts';
import { fields, levelOfCheckField } from '../../../src/shared/replicated/stored/fields.ts';
import { codecOf, commandTypes } from '../../../src/state/registry/command-table.ts';
import { isIgnoredAt } from '../../../src/state/registry/legacy/ignored-commands.ts';
import { levelOf } from '../../../src/state/registry/levels.ts';
import { optionalSamples, plainSample } from '../../fields/samples.ts';

/**
 * What each feature level stores. Never change a level that is released: members of that release would stop at the new
 * command or field. Add a capability with a new level in `src/shared/replicated/feature-levels.ts`, and a row here.
 */
const contents: Readonly<Record<number, string>> = {
  4: `register heartbeats deregister expire open-term advance-clock raise-level .name .id .version .interfaces .metadata .ttl
      .status .last_heartbeat .registered_at .revision .lease_id`,
  5: 'set-maintenance .draining .weight',
  6: '',
  7: 'create-token delete-token note-token-use',
  8: `set-check report-checks .permanent .checks .origin .compat check.id check.type check.target check.interval check.timeout
      check.method check.headers check.body check.tls check.tls_skip_verify check.tls_server_name check.remove_after`,
  9: 'note-cluster record-audit transact-keys claim-lock release-claim revoke-lock create-session destroy-session resign open-source change-source delete-source .source .datacenter .distance .reported .maintenance .warning .candidate .confirms_handover .leader .leader_token check.disable_redirects check.failures_before_critical check.failures_before_warning check.success_before_passing',
  10: 'set-node-maintenance .presumed',
  11: 'update-token invite-nodes revoke-node-invitation enrol-node',
  12: 'expect',
  13: 'align-rosters .consul_name',
  14: '',
  15: '',
  16: '.claims .shared_with .caller',
  17: '.process',
};

test('every command and field has the feature level that introduced it (src/shared/replicated/feature-levels.ts)', () => {
  const declared = [
    ...commandTypes.map((type) => [type, codecOf(type).level]),
    ...Object.entries(fields).map(([name, { level }]) => [`.${name}`, level]),
    ...Object.entries(levelOfCheckField).map(([name, level]) => [`check.${name}`, level]),
  ];
  const known = Object.entries(contents).flatMap(([level, names]) =>
    (names.match(/\S+/g) ?? []).map((name) => [name, Number(level)]),
  );
  const advice = 'A new command or field needs a level that is not released yet, and an entry in this test';
  expect(Object.fromEntries(declared), advice).toEqual(Object.fromEntries(known));
  expect(latestLevel, 'levelFor must have the same levels as this test').toBe(Number(Object.keys(contents).at(-1)));
});

test('a registration needs the level of its newest field, and none for a field with its default', () => {
  const levelFor = (body: object) => {
    const registration = parseRegistration(body, defaultTtlPolicy, () => 'unused');
    return levelOf({ type: 'register', registration, validateDependencies: false });
  };
  expect(levelFor({ ...plainSample, permanent: false, checks: [] })).toBe(4);
  expect(levelFor({ ...plainSample, checks: [{ type: 'ttl' }] })).toBe(8);
  for (const [field, body] of optionalSamples) {
    expect(levelFor(body), field).toBeGreaterThanOrEqual(fields[field as keyof typeof fields].level);
  }
});

const rights = { hash: 'b', write: [], admin: false };
const update = { type: 'update-token', name: 'a', updates: 0, ...rights } as const;
const invitation = { type: 'invite-nodes', nodes: '*', validMs: 1, uses: 1, secrets: [], ...rights } as const;
const transaction = (count: number): Command => ({
  type: 'transact-keys',
  operations: Array(count).fill({ verb: 'delete', key: 'a' }),
  quota: { keys: 1, bytes: 1 },
});

test.each<readonly [number, Command & NodeLimited]>([
  [9, { type: 'note-cluster' }],
  [11, { type: 'note-cluster', silence: { lasts: true, hosts: 3, silentHosts: 3, graceMs: 1 } }],
  [9, transaction(64)],
  [10, transaction(65)],
  [11, { ...transaction(1), onNode: { node: 'db-1', isOfToken: true } }],
  ...[update, invitation].flatMap((command) => [
    [11, { ...command, environments: ['staging'] }] as const,
    [14, { ...command, environments: ['staging', 'pr-*-on-staging'] }] as const,
    [14, { ...command, read_services: ['billing'] }] as const,
  ]),
])('an old log ignores this command below level %i: %j', (level, command) => {
  expect([isIgnoredAt(level - 1, command), isIgnoredAt(level, command)]).toEqual([true, false]);
});
