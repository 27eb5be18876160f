import { EventEmitter } from 'node:events';
import { expect, onTestFinished, test, vi } from 'vitest';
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

test('status and graph say so if the variable hides something, which a flag does on purpose', async () => {
  await using registry = await startTestRegistry();
  using client = new ManifestClient(registry.url);
  const notesIn = async (own: string, ...flags: string[]) => {
    const notes: (string | undefined)[] = [];
    for (const command of ['status', 'graph']) {
      vi.stubEnv('MANIFEST_ENVIRONMENT', own);
      const { err } = await run([command, '--url', registry.url, '--json', ...flags]);
      notes.push(err.match(/^note: MANIFEST_ENVIRONMENT .*/m)?.[0]);
    }
    return notes;
  };
  await client.register({ ...web, id: 'live', metadata: { dependencies: ['fax'] } });
  await client.register({ ...web, id: 'preview', metadata: { environment: 'pr-1-on-staging' } });
  expect(await notesIn('production')).toEqual([undefined, undefined]);
  await client.register({ ...web, id: 'test', metadata: { environment: 'staging' } });
  await expect
    .poll(() => notesIn('production'))
    .toEqual([undefined, expect.stringMatching(/to production, .* services in staging\. Unset/)]);
  expect((await notesIn('staging'))[0]).toMatch(/to staging, .* problems in production\. Unset/);
  expect(await notesIn('staging', '--environment', 'staging')).toEqual([undefined, undefined]);
});
