import { EventEmitter } from 'node:events';
import { expect, onTestFinished, test } from 'vitest';
import { createProgram } from '../../../../src/cli/program.ts';
import { ManifestClient } from '../../../../src/client/index.ts';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { run } from '../../command-line.ts';

/** These commands read no services, or they change the instance or the lock that their arguments name. */
const others =
  `dev apply update drain import sources regions nodes agent mcp xds-bootstrap doctor serve join gateway member
  snapshot recover secret token whoami audit ca completion sync setup previews`.split(/\s+/);

test('each command that reads services accepts --environment', async () => {
  const silent = { write() {}, writeError() {}, watchReader() {}, readInput: () => new Uint8Array() };
  const { commands } = await createProgram({
    ...silent,
    colour: false,
    isTerminal: false,
    signals: new EventEmitter(),
  });
  const lacking = commands
    .filter(({ options }) => !options.some(({ long }) => long === '--environment'))
    .map((command) => command.name());
  expect(lacking.filter((name) => !others.includes(name))).toEqual([]);
});

const web = { name: 'web', version: '1.0.0', interfaces: { REST: 'http://10.0.0.1:80' } };

test('get shows one environment, and the variable of the clients hides nothing from get', async () => {
  await using registry = await startTestRegistry();
  using client = new ManifestClient(registry.url);
  for (const environment of ['production', 'staging'] as const) {
    await client.register({ ...web, id: environment, metadata: { environment } });
  }
  const get = (...flags: string[]) => run(['get', 'web', '--url', registry.url, '-o', 'name', ...flags]);
  expect((await get('--environment', 'staging')).out).toBe('web/staging\n');
  expect((await get('--environment', 'development')).err).toContain("'web' is registered in development.");
  process.env.MANIFEST_ENVIRONMENT = 'development';
  onTestFinished(() => void delete process.env.MANIFEST_ENVIRONMENT);
  expect((await get()).out.trim().split('\n').sort()).toEqual(['web/production', 'web/staging']);
});
