/** No entry of a list or a table in a member's configuration is dropped in silence. */
import { Command } from 'commander';
import { expect, onTestFinished, test, vi } from 'vitest';
import { flagOf } from '../../../src/cli/options/member-flags.ts';
import { warningsOf } from '../../../src/server/config/describe-options.ts';
import { optionTable } from '../../../src/server/config/option-table.ts';
import { readOptions } from '../../../src/server/config/options.ts';
import { inNetworks } from '../../../src/shared/base/networks.ts';
import { saved } from '../security/jwt/issuer.ts';

const ofFile = (text: string) => readOptions({ flags: {}, environment: {}, configFile: saved(text) });
const ofFlag = (text: string) => readOptions({ flags: { 'jwt-issuers': text }, environment: {} });

const base = { issuer: 'https://issuer.test', audience: 'manifest', claims: { sub: 'a' } };
const yaml = 'jwt-issuers:\n  - issuer: https://issuer.test\n    audience: manifest\n    claims: &who { sub: a }\n';
const json = (more: string) => `[${JSON.stringify(base).slice(0, -1)},${more}}]`;

test('a field that is repeated with the same value, or in another rule, is accepted', () => {
  const second = '  - { issuer: "https://issuer.test", audience: other, claims: { sub: b } }\n';
  expect(JSON.parse(ofFile(`${yaml}    audience: "manifest"\n${second}`).jwtIssuers)).toHaveLength(2);
  expect(JSON.parse(ofFlag(json('"audience":"manifest"')).jwtIssuers)).toHaveLength(1);
});

const secondRule = '    issuer: https://issuer.test\n    audience: manifest\n    claims: { sub: b }\n';

test.each([
  ['a right', () => ofFile(`${yaml}    write: [a]\n    write: [b]\n`), { write: ['b'] }],
  ['the value of a claim', () => ofFlag(json('"claims":{"sub":"b","ref":"c"}')), { claims: { sub: 'b', ref: 'c' } }],
  ['a whole rule', () => ofFile(`${yaml}    write: [a]\n${secondRule}    write: [b]\n`), { write: ['b'] }],
])('a repeated field that replaces %s causes a warning', (_what, read, rule) => {
  expect(JSON.parse(read().jwtIssuers)).toMatchObject([rule]);
  expect(warningsOf(read())).toContainEqual(expect.stringContaining('occurs twice'));
});

test.each([
  ['YAML', () => ofFile(`${yaml}    claims: { group: b }\n`)],
  ['two rules without a "-" between them', () => ofFile(`${yaml}    admin: true\n${secondRule}`)],
  ['a JSON file', () => ofFile(`{\n\t"jwt-issuers": ${json('"claims":{"group":"b"}')}\n}`)],
  ['a text in a file', () => ofFile(JSON.stringify({ 'jwt-issuers': json('"claims":{"group":"b"}') }))],
  ['a flag', () => ofFlag(json('"claims":{"group":"b"}'))],
])('a repeated field that would admit other callers is refused in %s', (_where, read) => {
  expect(read).toThrow('"claims" occurs twice');
});

test('a rule that could mean the keys of several earlier rules causes a warning', () => {
  const rules = [{ ...base, keys: 'a.json' }, base, { ...base, keys: 'b.json' }, base];
  expect(warningsOf(ofFlag(JSON.stringify(rules)))).toEqual([expect.stringContaining('issuer 4, "keys"')]);
});

test('an alias of YAML stands for its value in a rule', () => {
  const { jwtIssuers } = ofFile(`${yaml}  - { issuer: "https://other.test", audience: manifest, claims: *who }\n`);
  expect(JSON.parse(jwtIssuers)[1].claims).toEqual({ sub: 'a' });
});

const files = { 'ca-file': 'ca.pem', 'token-file': 'token' };
const client = (file: string) => ({ 'client-id': 'ui', 'client-secret-file': file });

test.each<[object[], string[]]>([
  [[{ ...files, environments: ['staging'], write: ['a'] }], []],
  [[{ keys: 'keys.json', 'ca-file': 'ca.pem' }, client('a'), client('a')], []],
  [[{ environments: ['staging'], sources: ['a'] }], []],
  [
    [{ keys: 'keys.json' }, files],
    ['2, "token-file"', '2, "ca-file"'],
  ],
  [[client('a'), client('b')], ['2, "client-secret-file"']],
  [[{ write: ['a'] }, { environments: ['staging'] }], ['2, "environments"']],
])('the rules %j have these fields without an effect: %j', (rules, fields) => {
  const warnings = warningsOf(ofFlag(JSON.stringify(rules.map((rule) => ({ ...base, ...rule })))));
  expect(warnings).toEqual(fields.map((field) => expect.stringContaining(`issuer ${field}: has no effect`)));
});

test('a list that a repeated flag replaces causes a warning', () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warn.mockRestore());
  const command = new Command();
  for (const spec of optionTable) command.addOption(flagOf(spec));
  const flags = '--rest-port 1 --rest-port 2 --dns-allow ::1 --check-only 10.0.0.1 --check-only 10.0.0.2';
  expect(command.parse(flags.split(' '), { from: 'user' }).opts()).toMatchObject({ checkOnly: '10.0.0.2' });
  expect(warn.mock.calls.map(([text]) => text)).toEqual([expect.stringContaining('--check-only is given twice')]);
});

test.each([
  ['10.0.0.0/8', true],
  ['::/0', false],
  ['::ffff:10.0.0.5', true],
  ['::ffff:10.0.0.6', false],
  ['::ffff:10.0.0.0/120', true],
  ['::ffff:10.0.1.0/120', false],
])('the network %s includes 10.0.0.5: %s', (network, expected) => {
  expect(['10.0.0.5', '::ffff:10.0.0.5'].map(inNetworks([network]))).toEqual([expected, expected]);
});
