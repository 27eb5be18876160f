import { randomInt } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { waitFor } from '../../harness/wait-for.ts';
import { canRunAsNobody, Machine } from './machine.ts';

const secret = 'a-secret-that-only-root-may-read-on-this-machine';
const naming = (option: string, file: string, config = 'own/options.json') =>
  `echo '{"${option}": "${file}"}' >${config}; chown nobody ${config}`;
const link = (target: string, path: string) => `ln -s ${target} ${path}; chown -h nobody ${path}`;
const restore = 'snapshot restore backup --data-dir new';
const recover = 'recover --from old --data-dir new';

describe.runIf(canRunAsNobody)("root's commands (needs root, and a checkout that every user can read)", () => {
  let machine: Machine;
  const succeeds = async (script: string): Promise<void> => {
    const { code, err } = await machine.run(script);
    expect(code, err).toBe(0);
  };

  // The member shows that root can still serve with the configuration of another user.
  beforeAll(async () => {
    machine = new Machine();
    const host = `127.${randomInt(1, 255)}.${randomInt(255)}.1`;
    machine.write('private/cluster-secret', secret, 0o600);
    machine.write('private/options.json', JSON.stringify({ 'cluster-secret': secret }), 0o600);
    machine.write('run/manifest.sh', `cd ..; exec chora-manifest serve --config served --data-dir data --host ${host}`);
    await succeeds(`${naming('cluster-secret-file', 'private/cluster-secret', 'served')}; systemctl start manifest`);
    const save = `chora-manifest snapshot save backup --url http://${host}:8500 --cluster-secret-file private/cluster-secret`;
    await waitFor(() => succeeds(save).then(() => true), { timeoutMs: 60_000, what: 'a backup' });
    await succeeds('systemctl stop manifest');
  }, 90_000);
  afterAll(() => machine.close());

  // As in the manual's recovery, only root can open `old`, whose files belong to the member's user.
  beforeEach(() => succeeds('rm -rf old own new; mkdir old own; cp -r data/* old; chown -R nobody old/* own'));

  const named = naming('cluster-secret-file', 'private/cluster-secret');
  const linked = link('../private/cluster-secret', 'old/cluster-secret');

  test.each([
    ['a named secret', named, 'ca --config own/options.json'],
    ['a named secret in a restore', named, `${restore} --config own/options.json`],
    ['a named token in a recovery', naming('auth-token-file', 'private/cluster-secret', 'old/options.json'), recover],
    ['the secret of a named directory', naming('data-dir', 'private'), 'ca --config own/options.json'],
    ['a link among the old data', linked, recover],
    ['a link that a flag names', linked, `${restore} --cluster-secret-file old/cluster-secret`],
    ['a link to a configuration', link('../private/options.json', 'old/options.json'), recover],
    ['a link to a directory', link('../private', 'own/data'), 'ca --cluster-secret-file own/data/cluster-secret'],
    ['a hard link', 'ln private/cluster-secret own/secret', 'ca --cluster-secret-file own/secret'],
    ["a file behind root's links", `${named}; ln -s ../own/options.json old/a; ln -s a old/b`, 'ca --config old/b'],
  ])("refuse %s, which the member's user has chosen but cannot read", async (_, preparation, command) => {
    await succeeds(preparation);
    const { code, out, err } = await machine.run(`chora-manifest ${command}`);
    expect(err).toContain('the user 65534 can choose this file');
    expect(out + err).not.toContain(secret);
    expect([code, machine.has('new')]).toEqual([2, false]);
  });

  test("recover with the user's own secret, and use it before the new files belong to that user", async () => {
    await succeeds('cp private/cluster-secret old; chown nobody old/cluster-secret');
    await succeeds(
      `${naming('data-dir', 'own', 'old/options.json')}; chora-manifest recover --from old --data-dir own`,
    );
    expect(machine.read('own/cluster-secret').trim()).toBe(secret);
    await succeeds('chora-manifest ca --config own/options.json');
  });

  test('read a file that a flag, a pipe or the caller of sudo names, or that the user can read', async () => {
    const ca = 'chora-manifest ca --config own/options.json';
    await succeeds(`${named}; ${ca} --cluster-secret-file private/cluster-secret; SUDO_UID=65534 ${ca}`);
    await succeeds('cat own/options.json | chora-manifest ca --config /dev/stdin');
    await succeeds(
      `install -m 640 -g 65534 private/cluster-secret shared; ${naming('cluster-secret-file', 'shared')}; ${ca}`,
    );
  });
});
