import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { EnrolledMachine } from '../../src/agent/enrolled-machine.ts';
import { writeSecretFile } from '../../src/server/config/secret-writing.ts';
import { run } from '../cli/command-line.ts';
import { temporaryDirectory } from '../server/security/secured.ts';

/** Returns the files that `setup` of release 0.4.0 has written, after the first start of this release. */
function upgradedHost() {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  const at = (name: string) => join(path, name);
  for (const name of ['manifest-agent', 'data']) mkdirSync(at(name));
  const heading = '# Written by "chora-manifest setup". Put your own settings into /etc/default/chora-manifest-agent.';
  writeSecretFile(at('manifest-agent/agent.env'), [heading]);
  writeSecretFile(at('manifest-agent/token'), ['the-token-of-this-host']);
  writeFileSync(at('host.json'), '{"advertise_addr": "127.0.0.2"}');
  writeFileSync(at('machine-id'), '1'.repeat(32));
  EnrolledMachine.of(at('manifest-agent/token'), at('data'))?.learn(writeSecretFile, {
    warn: () => expect.unreachable(),
  });
  const files = [
    '--token-file',
    at('manifest-agent/token'),
    '--data-dir',
    at('data'),
    '--config-file',
    at('host.json'),
  ];
  return { at, dryRun: () => run(['agent', '--dry-run', ...files]) };
}

test('an installation learns its machine, and its copy is refused until the advice is followed', async () => {
  const { at, dryRun } = upgradedHost();
  expect(await dryRun()).toMatchObject({ code: 0 });
  writeFileSync(at('machine-id'), '2'.repeat(32));
  const { code, err } = await dryRun();
  expect([code, err]).toEqual([1, expect.stringContaining('if this machine is a clone')]);
  for (const file of /rm -f (.*);/.exec(err)?.[1]?.split(' ') ?? []) rmSync(file, { force: true });
  expect(await dryRun()).toMatchObject({ code: 0 });
});

test('a token that "setup" has not written works on any machine', async () => {
  const { at, dryRun } = upgradedHost();
  rmSync(at('manifest-agent/agent.env'));
  writeFileSync(at('machine-id'), '2'.repeat(32));
  expect(await dryRun()).toMatchObject({ code: 0 });
});
