import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { servingOptionsFrom } from '../../../src/cli/serve/client-token.ts';
import { newToken } from '../../../src/server/api/access/secrets.ts';

const directory = mkdtempSync(join(tmpdir(), 'manifest-client-token-'));
afterAll(() => rmSync(directory, { recursive: true }));

const shared = 'a-shared-token-of-this-test';
const secure = { secure: 'true', dataDir: directory };
const jwt = `e30.${Buffer.from('{"iss":"https://issuer.test"}').toString('base64url')}.c2ln`;

function fileWith(name: string, text: string): string {
  writeFileSync(join(directory, name), text);
  return join(directory, name);
}

test.each([
  ['a named token', newToken()],
  ['a JWT', jwt],
])('a member does not make %s from the variables of a client its shared token', (_kind, token) => {
  const config = fileWith('options.json', JSON.stringify({ 'auth-token-file': fileWith('shared', shared) }));
  for (const environment of [{ MANIFEST_AUTH_TOKEN: token }, { MANIFEST_AUTH_TOKEN_FILE: fileWith('own', token) }]) {
    expect(servingOptionsFrom(secure, environment)).toMatchObject({
      authTokens: null,
      inputWarnings: [expect.stringContaining(`${Object.keys(environment)[0]} is ignored`)],
    });
    expect(servingOptionsFrom({ config, dataDir: directory }, environment).authTokens).toEqual([shared]);
  }
});

test('a member takes any other token from the variables', () => {
  const options = servingOptionsFrom(secure, { MANIFEST_AUTH_TOKEN: shared });
  expect([options.authTokens, options.inputWarnings]).toEqual([[shared], undefined]);
});

test('a member keeps a named token, with a warning, if an option names it or nothing else protects the writes', () => {
  const token = newToken();
  const kept = { authTokens: [token], inputWarnings: [expect.stringMatching(/^auth-token: .* single client/)] };
  expect(servingOptionsFrom({ ...secure, authToken: token }, {})).toMatchObject(kept);
  expect(servingOptionsFrom({ dataDir: directory }, { MANIFEST_AUTH_TOKEN: token })).toMatchObject(kept);
});
