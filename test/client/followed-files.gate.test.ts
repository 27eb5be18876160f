import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { followTokenOption } from '../../src/cli/options/connection-options.ts';
import { readCertificates, tokenFromEnvironment } from '../../src/client/environment-settings.ts';
import { issueClientPortCertificate } from '../../src/consensus/transport/tls/client-certificates.ts';
import { directoryWith } from '../agent/config/directories.ts';

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

const tokens = ['first-token-of-this-test', 'second-token-of-this-test'];
const certificates = ['a', 'b'].map((host) =>
  String(issueClientPortCertificate('a-secret-of-a-cluster-that-only-tests-know', [host]).cert),
);

function followVariable(file: string): () => string {
  vi.stubEnv('MANIFEST_AUTH_TOKEN', '').stubEnv('MANIFEST_AUTH_TOKEN_FILE', file);
  return tokenFromEnvironment() as () => string;
}

test.each([
  ['MANIFEST_AUTH_TOKEN_FILE', tokens, followVariable],
  ['--from-token-file', tokens, (file: string) => followTokenOption(file, '--from-token-file')],
  ['MANIFEST_CA_FILE', certificates, (file: string) => readCertificates(file, 'MANIFEST_CA_FILE')],
])('%s keeps its last value, and warns once each time that its file is lost', async (setting, values, follow) => {
  const file = join(directoryWith({}), 'file');
  writeFileSync(file, values[0] ?? '');
  let nowMs = 0;
  vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 1_000));
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  const current = await follow(file);
  for (const value of values) {
    writeFileSync(file, value);
    expect(current()).toBe(value);
    rmSync(file);
    expect([current(), current()]).toEqual([value, value]);
  }
  const warning = expect.stringMatching(`^${setting}.*ENOENT.*stays? in use`);
  expect(warned.mock.calls.map(([text]) => text).filter((text) => /ENOENT/.test(String(text)))).toEqual([
    warning,
    warning,
  ]);
});
