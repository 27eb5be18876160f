import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { directoryWith } from '../../agent/config/directories.ts';
import { run } from '../../cli/command-line.ts';
import { call } from '../../harness/rest.ts';
import { startMember } from '../../server/api/dns/dns-member.ts';

let running: Awaited<ReturnType<typeof startMember>>;

beforeAll(async () => {
  running = await startMember();
});

afterAll(() => running.stop());

type Tagged = readonly [environment: string | undefined, ...tags: string[]];

/** The warning is the one for the last instance. */
const cases: Record<string, readonly [instances: readonly Tagged[], warning: string | null]> = {
  ordinary: [[[undefined, 'api', 'v2', 'production-eu']], null],
  repeated: [[['production', 'production']], null],
  'all-prod': [[['staging'], ['production', 'prod'], ['production', 'prod', 'eu']], null],
  'qa-in-staging': [[['staging'], ['staging', 'qa']], null],
  'only-tag': [[[undefined, 'staging']], 'The tag "staging" sets no environment'],
  'further-tag': [[[undefined, 'staging-qa']], 'Set its environment to staging-qa'],
  'test-in-production': [[['production', 'test']], 'The tag "test" is also a name of the environment staging'],
  canary: [
    [
      ['production', 'prod'],
      ['production', 'canary'],
    ],
    'Only some instances in the environment production',
  ],
  stable: [
    [
      ['production', 'canary'],
      ['production', 'prod'],
    ],
    'Only some instances in the environment production',
  ],
};

test('the registration and doctor warn of the same misleading tags, and of no others', async () => {
  for (const [name, [instances, warning]] of Object.entries(cases)) {
    let warnings: unknown;
    for (const [at, [environment, ...tags]] of instances.entries()) {
      const own = { id: `i${at}`, version: '1.0.0', interfaces: { TCP: `127.0.0.1:${80 + at}` }, permanent: true };
      ({ warnings } = (
        await call(running.url, 'POST', '/v1/services', { name, ...own, metadata: { environment, tags } })
      ).body);
    }
    expect(warnings ?? [], name).toEqual(
      warning ? [{ field: 'metadata.tags', message: expect.stringContaining(warning) }] : [],
    );
  }
  await running.putToConsul('service/register', { Name: 'of-consul', Port: 80, Tags: ['Staging'] });
  const { out } = await run(['doctor', '--url', running.url]);
  const lines = out.match(/^meta .*/gm) ?? [];
  for (const [name, [, warning]] of Object.entries({ ...cases, 'of-consul': [[], 'sets no environment'] as const })) {
    const own = lines.filter((line) => new RegExp(` ${name}(,|:| and )`).test(line));
    expect(own, name).toEqual(warning ? [expect.stringContaining(warning)] : []);
  }
});

test.each([
  ['', undefined, true],
  ['', 'staging', false],
  ['staging', 'staging', false],
  ['production', undefined, false],
])(
  'with MANIFEST_ENVIRONMENT=%s, register and apply warn of an instance in %s: %s',
  async (variable, environment, warns) => {
    const name = `web-${variable}-${environment}`;
    const entry = { name: `${name}-file`, interfaces: { CLI: 'web' }, metadata: { environment } };
    const flags = [
      '--version',
      '1.0.0',
      '--interface',
      'CLI=web',
      ...(environment ? ['--environment', environment] : []),
    ];
    for (const command of [
      ['register', name, ...flags],
      ['apply', `${directoryWith({ 'a.json': entry })}/a.json`],
    ]) {
      // `run` restores the variables.
      vi.stubEnv('MANIFEST_ENVIRONMENT', variable);
      const { code, err } = await run([...command, '--url', running.url]);
      expect([code, err.includes('MANIFEST_ENVIRONMENT')], err).toEqual([0, warns]);
    }
  },
);
