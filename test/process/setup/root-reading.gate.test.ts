import { randomInt } from 'node:crypto';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { waitFor } from '../../harness/wait-for.ts';
import { isLongRun } from '../../long-run.ts';
import { canRunAsNobody, Machine } from './machine.ts';

const secret = 'a-secret-that-only-root-may-read-on-this-machine';
const naming = (option: string, file: string, config = 'own/options.json') =>
  `echo '{"${option}": "${file}"}' >${config}; chown nobody ${config}`;
const configuring = (dataDir: string, file = 'private/cluster-secret') =>
  `echo '{"data-dir": "${dataDir}", "cluster-secret-file": "${file}"}' >own/options.json`;
const link = (target: string, path: string) => `ln -s ${target} ${path}; chown -h nobody ${path}`;
const withoutCapabilities = 'setpriv --bounding-set=-all --inh-caps=-all';
const restore = 'snapshot restore backup --data-dir new';
const recover = 'recover --from old --data-dir new';

/** Each variant starts the program at least once, so the gate tries only the first one. */
const someOf = <T>(variants: readonly T[]): readonly T[] => (isLongRun ? variants : variants.slice(0, 1));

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
    machine.write('private/other', `another-${secret}`, 0o600);
    machine.write('private/options.json', JSON.stringify({ 'cluster-secret': secret }), 0o600);
    machine.write('run/manifest.sh', `cd ..; exec chora-manifest serve --config served --data-dir data --host ${host}`);
    await succeeds(`${naming('cluster-secret-file', 'private/cluster-secret', 'served')}; systemctl start manifest`);
    const save = `chora-manifest snapshot save backup --url http://${host}:8500 --cluster-secret-file private/cluster-secret`;
    await waitFor(() => succeeds(save).then(() => true), { what: 'a backup' });
    await succeeds('systemctl stop manifest');
  });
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
    ['a link to recorded options', `rm old/restore.json; ${link('../data/restore.json', 'old/restore.json')}`, recover],
    ['a hard link to a secret among the old data', 'ln private/cluster-secret old', recover],
    ['a hard link to recorded options', 'ln -f data/restore.json old', recover],
    ['a hard link to a log', 'ln -f data/log/* old/log', recover],
    [
      "a file of which root's member uses only one line",
      `(cat private/other; echo; cat private/cluster-secret) >private/both; chmod 600 private/both; ${configuring('data', 'private/both')}`,
      'ca --config own/options.json',
    ],
    ['a link to a log', `rm -r old/log; ${link('../data/log', 'old/log')}`, recover],
    ["a secret that root's member does not use", configuring('data', 'private/other'), 'ca --config own/options.json'],
    ["a secret that only the user's own data records", configuring('old'), 'ca --config own/options.json'],
  ])("refuse %s, which the member's user has chosen but cannot read", async (_, preparation, command) => {
    await succeeds(preparation);
    const { code, out, err } = await machine.run(`chora-manifest ${command}`);
    expect(err).toContain('the user 65534 can choose this file');
    expect(out + err).not.toContain(secret);
    expect([code, machine.has('new')]).toEqual([2, false]);
  });

  test.each([
    ['a configuration', naming('data-dir', 'new/below'), '--config own/options.json'],
    ['a link', link('../new', 'own/data'), '--data-dir own/data/below'],
  ])('restore into no directory of root that the user has chosen with %s', async (_, preparation, flags) => {
    await succeeds(`mkdir new; ${preparation}`);
    const { code, err } = await machine.run(`chora-manifest snapshot restore backup ${flags}`);
    expect([code, machine.has('new/below')]).toEqual([2, false]);
    expect(err).toContain('give its real path with --data-dir');
  });

  /** The command reads its secret from a pipe after its first checks, and `change` runs at that moment. */
  const interrupted = (command: string, change: string) =>
    machine.run(
      `rm -f pipe; mkfifo pipe; (${change}; cat private/cluster-secret) >pipe & chora-manifest ${command} --cluster-secret-file pipe`,
    );

  test('recover no log to which the user links during the recovery', async () => {
    const { code, err } = await interrupted(recover, `rm -r old/log; ${link('../data/log', 'old/log')}`);
    expect([code, machine.has('new/snapshots')]).toEqual([1, false]);
    expect(err).toContain('the user 65534 can choose this file');
  });

  test("restore no backup of root to which the user's link leads", async () => {
    await succeeds(link('../backup', 'own/backup'));
    const { err } = await machine.run('chora-manifest snapshot restore own/backup --data-dir new');
    expect(err).toContain('the user 65534 can choose this file');
    expect(machine.has('new')).toBe(false);
  });

  test.each([
    ['snapshots', 'snapshot restore backup'],
    ['history', 'recover --from old'],
  ])("write nothing through the user's link in place of the folder %s", async (folder, command) => {
    await succeeds('mkdir -m 755 new');
    const { code, err } = await interrupted(`${command} --data-dir own`, link('../new', `own/${folder}`));
    expect([code, (await machine.run('ls -A new')).out]).toEqual([1, '']);
    expect(err).toContain(`${machine.root}/own/${folder}`);
    expect(err).toContain('with the rights of the user 65534');
  });

  test.each(
    someOf<[string, string, string, number]>([
      [
        "the user's directory inside a closed one",
        'mkdir -m 700 new; install -d -o nobody new/data',
        'new/data',
        65_534,
      ],
      ["root's directory inside the user's", 'mkdir -m 700 own/data', 'own/data', 0],
    ]),
  )('restore twice into %s, as its owner', async (_, preparation, target, uid) => {
    await succeeds(`${preparation}; chmod 700 old`);
    for (const source of ['backup', 'old'])
      await succeeds(`chora-manifest recover --from ${source} --data-dir ${target}`);
    expect((await machine.run(`find ${target} ! -uid ${uid}`)).out).toBe('');
  });

  test("restore into the user's own directory, which the user's configuration names", async () => {
    await succeeds(
      `${naming('data-dir', 'own/data')}; chora-manifest snapshot restore backup --config own/options.json`,
    );
    expect(machine.has('own/data/snapshots')).toBe(true);
  });

  test("recover with the user's own secret, and use it even if the new files belong to root", async () => {
    await succeeds('cp private/cluster-secret old; chown nobody old/cluster-secret');
    await succeeds(
      `${naming('data-dir', 'own', 'old/options.json')}; chora-manifest recover --from old --data-dir own`,
    );
    expect(machine.read('own/cluster-secret').trim()).toBe(secret);
    await succeeds('chown root own/*; chora-manifest ca --config own/options.json');
  });

  test.each(
    someOf<[string, object]>([
      [
        'a secret and a token elsewhere',
        { 'cluster-secret-file': 'private/cluster-secret', 'auth-token-file': 'private/other' },
      ],
      ['its secret in its data directory', { secure: true }],
      ['only a token', { 'auth-token-file': 'private/other' }],
    ]),
  )("work with a member that root runs with the user's configuration and %s", async (_, options) => {
    const host = `127.${randomInt(1, 255)}.${randomInt(255)}.2`;
    machine.write('own/config.json', JSON.stringify({ host, 'data-dir': 'new', ...options }));
    machine.write('run/manifest.sh', 'cd ..; exec chora-manifest serve --config own/config.json');
    await succeeds('systemctl start manifest');
    onTestFinished(() => succeeds('systemctl stop manifest'));
    const program = 'MANIFEST_CONFIG=own/config.json chora-manifest';
    await waitFor(() => succeeds(`${program} list`).then(() => true), { what: 'a list' });
    if ('secure' in options || 'cluster-secret-file' in options) await succeeds(`${program} snapshot save own/backup`);
    await succeeds(`systemctl stop manifest; rm -r old; mv new old; ${program} ${recover}`);
  });

  test("read the secret of root's member for no other user", async () => {
    const ca = 'chora-manifest ca --config own/options.json';
    await succeeds(`cp -r data new; ${configuring('new')}; ${ca}; chown 1234 own`);
    expect((await machine.run(ca)).err).toContain('the user 1234 can choose this file');
    machine.write(
      'new/restore.json',
      JSON.stringify({ ...JSON.parse(machine.read('new/restore.json')), asRoot: undefined }),
    );
    expect((await machine.run(ca)).err).toContain('the user 1234 can choose this file');
  });

  test('read without capabilities only what everybody can read', async () => {
    await succeeds('mkdir -m 755 new; install -m 444 private/cluster-secret new/secret');
    await succeeds(`${naming('cluster-secret-file', 'new/secret')}; chmod -R a+rX own`);
    const ca = `${withoutCapabilities} chora-manifest ca --config own/options.json`;
    await succeeds(ca);
    for (const closing of ['chmod 700 new', 'chmod 755 new; chmod 400 new/secret'])
      expect((await machine.run(`${closing}; ${ca}`)).err).toContain('the user 65534 can choose this file');
  });

  test('restore into no directory of the user without the capability to become that user', async () => {
    const { code, err } = await machine.run(
      `chmod 777 own; ${withoutCapabilities} chora-manifest snapshot restore backup --data-dir own`,
    );
    expect([code, (await machine.run('ls -A own')).out]).toEqual([1, '']);
    expect(err).toContain('Run this command as that user');
  });

  test("do not test the user's lock in its own folder if there is no temporary directory", async () => {
    const { code, err } = await machine.run(`rm old/history/LOG*; TMPDIR=missing chora-manifest ${recover}`);
    expect([code, machine.has('old/history/LOG')]).toEqual([1, false]);
    expect(err).toContain('set TMPDIR');
  });

  test.each(someOf(['1777', '777', '2775']))(
    "restore into and below root's directory with the mode %s",
    async (mode) => {
      await succeeds(`install -d -g 65534 -m ${mode} new; chora-manifest ${restore}/a/b; chora-manifest ${restore}`);
      expect([machine.access('new/snapshots'), machine.access('new/a/b')]).toEqual(['root 700', 'root 700']);
    },
  );

  describe('that write one file', () => {
    const host = `127.${randomInt(1, 255)}.${randomInt(255)}.3`;
    const flags = `--url http://${host}:8500 --cluster-secret-file private/cluster-secret`;
    const save = `chora-manifest snapshot save ${flags}`;
    const bundle = `chora-manifest doctor ${flags} --bundle`;

    beforeAll(async () => {
      machine.write(
        'run/manifest.sh',
        `cd ..; exec chora-manifest serve --config served --data-dir live --host ${host}`,
      );
      await succeeds('systemctl start manifest');
      await waitFor(() => succeeds(`${save} first`).then(() => true), { what: 'a backup' });
      return () => succeeds('systemctl stop manifest');
    });

    describe.each([
      ['snapshot save', save],
      ['secret', 'chora-manifest secret --file'],
      ['doctor', bundle],
    ])('%s', (name, command) => {
      // Each command checks the place with `creatingFile`. So the gate tries all places only with the cheapest command.
      const placesOf = (places: readonly [string, string][]) => (name === 'secret' ? places : someOf(places));

      test.each(
        placesOf([
          ["the user's directory", 'true'],
          ['a directory like /tmp', 'chown root own; chmod 1777 own'],
        ]),
      )("refuses the user's link from %s to a directory of root", async (_, preparation) => {
        await succeeds(`mkdir new; ${preparation}; ${link('../new', 'own/to')}`);
        const { code, err } = await machine.run(`${command} own/to/file`);
        expect([code === 0, machine.has('new/file')]).toEqual([false, false]);
        expect(err).toContain('the user 65534 can choose this place');
      });

      test("refuses the user's link to a link of root", async () => {
        await succeeds(`mkdir new; ln -s $PWD/new own/other; ${link('$PWD/own/other', 'own/to')}`);
        expect((await machine.run(`${command} own/to/file`)).err).toContain('the user 65534 can choose this place');
        expect(machine.has('new/file')).toBe(false);
      });

      const places = placesOf([
        ["the user's directory that root has linked", 'ln -s own new'],
        ["root's directory that root has linked", 'ln -s old new'],
        ["root's directory that root has linked from the user's", 'ln -s $PWD/old own/to; ln -s $PWD/own/to new'],
        ['a directory like /tmp', 'mkdir -m 1777 new'],
        ['the volume of a group', 'install -d -g 65534 -m 2777 new'],
      ]);

      test.each(places)('writes a file of root twice into %s', async (_, preparation) => {
        await succeeds(preparation);
        const { err } = await machine.run(`${command} new/file || true; ${command} new/file`);
        // On a busy machine, `doctor` can find problems.
        expect(err).not.toMatch(/error: (?!found \d)/);
        expect(machine.access('new/file')).toBe('root 600');
      });
    });

    test.each([
      ['link to a missing file', link('../new/missing', 'own/file')],
      ['link to an empty file', link('../new/empty', 'own/file')],
      ['hard link', 'ln new/empty own/file'],
    ])("write no bundle through the user's %s", async (_, preparation) => {
      await succeeds(`mkdir new; touch new/empty; ${preparation}`);
      const { code } = await machine.run(`${bundle} own/file`);
      expect([code, machine.has('new/missing'), machine.read('new/empty')]).toEqual([2, false, '']);
    });

    test('write a bundle to /dev/stdout', async () => {
      expect((await machine.run(`${bundle} /dev/stdout | cat`)).out).toContain('"created_at"');
    });
  });

  test("read a path that leaves the user's directory", async () => {
    await succeeds('cd own; chora-manifest ca --cluster-secret-file ../private/cluster-secret');
  });

  test('name the refused file, the path of the user and a safe remedy', async () => {
    const { err } = await machine.run(`${naming('data-dir', 'private')}; chora-manifest ca --config own/options.json`);
    expect(err).toContain(`does not read ${machine.root}/private/cluster-secret`);
    expect(err).toContain(`the owner of ${machine.root}/own,`);
    expect(err).not.toMatch(/--cluster-secret-file|let that user/);
    const ca = 'chora-manifest ca --cluster-secret-file';
    expect((await machine.run(`ln private/cluster-secret own/a; ${ca} own/a`)).err).toContain('use a copy');
    await succeeds(`cp own/a own/b; ${ca} own/b`);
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
