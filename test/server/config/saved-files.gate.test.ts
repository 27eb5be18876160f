import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { warningsOf } from '../../../src/server/config/describe-options.ts';
import { type MemberOptions, readOptions } from '../../../src/server/config/options.ts';

const directory = mkdtempSync(join(tmpdir(), 'manifest-saved-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

const token = 'abcdefghijklmnopqrst';

function saved(content: string | Buffer, name: string): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

const ofConfig = (content: string | Buffer, name = 'config') =>
  readOptions({ flags: {}, environment: {}, configFile: saved(content, name) });
const ofVariables = (environment: Record<string, string>) => readOptions({ flags: {}, environment });
const ofTokenFile = (content: string | Buffer) => ofVariables({ MANIFEST_AUTH_TOKEN_FILE: saved(content, 'token') });
const warned = (options: MemberOptions) => warningsOf(options);
const utf16 = (text: string) => Buffer.from(`\uFEFF${text}`, 'utf16le');

test.each<[string, (text: string) => string | Buffer]>([
  ['a byte order mark', (text) => `\uFEFF${text}`],
  ['CRLF', (text) => text.replaceAll('\n', '\r\n')],
  ['CR', (text) => text.replaceAll('\n', '\r')],
])('reads files with %s', (_, save) => {
  for (const text of ['{\n"data-dir": "/büro",\n"rest-port": 9500\n}\n', 'data-dir: /büro\nrest-port: 9500\n']) {
    expect(ofConfig(save(text))).toMatchObject({ dataDir: '/büro', restPort: 9500 });
  }
  expect(ofTokenFile(save('old\nnew\n')).authTokens).toEqual(['old', 'new']);
});

test.each([
  ['UTF-16LE', utf16('{}')],
  ['UTF-16BE', utf16('{}').swap16()],
  ['UTF-16 without a byte order mark', Buffer.from('{}', 'utf16le')],
  ['Latin-1', Buffer.from('{"data-dir": "/büro"}', 'latin1')],
])('refuses files in %s, and names the fix', (_, content) => {
  const message = 'the file is not UTF-8; save it as UTF-8 (in PowerShell: Set-Content -Encoding utf8)';
  expect(() => ofConfig(content)).toThrow(message);
  expect(() => ofTokenFile(content)).toThrow(message);
});

describe('a config file', () => {
  test.each<[string | Buffer, string]>([
    [' \n', 'the file is empty'],
    ['# nothing\n', 'only comments'],
    ['{\n"join": true\n"auth-token": "hush"}', 'look for missing quotes and commas (line 3, column 1)'],
    ['{"auth-token": "hush",\n}', 'remove the comma before the closing bracket (line 2, column 1)'],
    ['```json\n{}\n```\n', 'the fence of a Markdown code block'],
    ['// hush\n{}', 'JSON has no comments (line 1, column 1)'],
    ['{“auth-token”: “hush”}', 'straight double quotes'],
    [`{"peers": ${'['.repeat(100)}${'{"a":['.repeat(400)}`, 'nested too deeply'],
    ['{"data-dir": "C:\\data"}', 'write each backslash twice'],
    ['{"auth-token": 12345678901234567890123}', 'put it in quotes'],
    ['join: false\nauth-token: hush: x\n', 'not valid YAML at line 2'],
    ['auth-token: !hush\n', 'not valid YAML at line 1'],
    ['auth-token: #hush\n', 'it has no value'],
    ['auth-token: *hush\n', 'put a value that begins with * in single quotes'],
    ['join: false\n---\nauth-token: hush\n', 'remove the second document'],
    ['peers:\n  - a=b:1\n', 'one string with commas'],
  ])('%j is rejected with the cause, and without its values', (content, cause) => {
    expect(() => ofConfig(content)).toThrow(cause);
    expect(() => ofConfig(content)).not.toThrow('hush');
  });

  test('in YAML keeps values as they are written', () => {
    const text =
      '---\n# first\nnode-id: &id 007\ncluster-id: *id\nauth-token: 1e10 # short\nvalidate-dependencies: yes\n';
    const expected = { nodeId: '007', clusterId: '007', authTokens: ['1e10'], validateDependencies: true };
    expect(ofConfig(text)).toMatchObject(expected);
    expect(ofConfig('{rest-port: 9500}', 'config.yml').restPort).toBe(9500);
  });

  test.each(['{"rest-port": 1,\n"rest-port": 2}', 'rest-port: 1\nrest-port: 2'])(
    '%j uses the last value, and warns',
    (text) => {
      expect(ofConfig(text).restPort).toBe(2);
      expect(warned(ofConfig(text))).toEqual([expect.stringMatching(/"rest-port" occurs twice.*line 2/)]);
    },
  );
});

describe('text for a shell or a reader', () => {
  test.each([
    ['MANIFEST_AUTH_TOKEN', `"${token}"`, 'quotes'],
    ['MANIFEST_AUTH_TOKEN', '$(cat</run/secrets/token)', 'not replaced'],
    ['MANIFEST_CLUSTER_SECRET', `'${token}${token}'`, 'quotes'],
    ['MANIFEST_DATA_DIR', '"/srv/m"', 'quotes'],
    ['MANIFEST_DATA_DIR', '~/m', '"~"'],
    ['MANIFEST_DATA_DIR', '/srv/m # data', 'comment'],
    ['MANIFEST_BACKUP_DIR', '$HOME/backups', 'not replaced'],
    ['MANIFEST_REST_ADDRESS', 'http://undefined:8500', 'missing value'],
  ])('%s=%s causes a warning', (variable, value, cause) => {
    const warnings = warned(ofVariables({ [variable]: value }));
    expect(warnings).toEqual([expect.stringContaining(cause)]);
    expect(warnings.join()).not.toContain(token);
  });

  test('stays as it is, so that a running cluster keeps its token and data', () => {
    const options = ofVariables({ MANIFEST_AUTH_TOKEN: `"${token}"`, MANIFEST_DATA_DIR: '~/m' });
    expect(options).toMatchObject({ authTokens: [`"${token}"`], dataDir: '~/m' });
  });

  test.each([
    ['MANIFEST_REST_PORT', '"8500"', 'quotes'],
    ['MANIFEST_CONFIG', '~/missing.json', '"~"'],
    ['MANIFEST_AUTH_TOKEN_FILE', '"/run/token"', 'quotes'],
    ['MANIFEST_DATA_DIR', '/b\uFFFDro', 'not valid UTF-8'],
  ])('the error for %s=%s names the cause', (variable, value, cause) => {
    expect(() => ofVariables({ [variable]: value })).toThrow(cause);
  });

  test.each(['/srv/my data', "/home/o'neil/m", 'C:\\PROGRA~1\\m', '/srv/c#'])('the path %s is ordinary', (path) => {
    expect(warned(ofVariables({ MANIFEST_DATA_DIR: path }))).toEqual([]);
  });

  test.each(['#production', '//production', ';production'])('the line %s in a token file is no token', (comment) => {
    const options = ofTokenFile(`${comment}\n# from the vault\n\n${token}\n`);
    expect(options.authTokens).toEqual([token]);
    expect(warned(options)).toEqual([expect.stringContaining('line 1: ignored as a comment')]);
  });

  test('a token can begin like a comment', () => {
    expect(ofTokenFile(`#${token}\n`).authTokens).toEqual([`#${token}`]);
    expect(ofTokenFile(`${token}\n//${token}=\n`).authTokens).toEqual([token, `//${token}=`]);
    expect(() => ofTokenFile('# add the token\n')).toThrow('only comments');
  });
});
