/** These tests follow docs/install.md in a root without Node.js. Each builds on those before it. */

import { type ChildProcess, execFile } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { packNpmPackages } from '../../../scripts/release/artifacts.ts';
import { buildLinuxPackages } from '../../../scripts/release/linux/packages.ts';
import { ownRuntime } from '../../../scripts/release/linux/runtime.ts';
import { writeInto } from '../../../scripts/release/linux/tree.ts';
import { DebianRoot, whyNoDebianRoot } from '../../harness/debian-root.ts';
import { projectDirectory } from '../../harness/python.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { adapted, blocksIn, sectionOf } from '../recipes/pages.ts';
import { expectWholeSbom, packagesInstalledIn } from './bill-of-materials.ts';

const obstacle = whyNoDebianRoot();
if (obstacle && process.env.TEST_TOOLS_REQUIRED) throw new Error(obstacle);

const read = (path: string) => readFileSync(join(projectDirectory, path), 'utf8');
const { version } = JSON.parse(read('package.json'));
const units = 'manifest.service chora-manifest-agent.service';
const program = '/usr/lib/chora-manifest';

describe.skipIf(obstacle)('the Linux packages (need root, debootstrap and lintian)', () => {
  let [directory, architecture, deb] = ['', '', ''];
  let root: DebianRoot;
  let [member, agent]: (ChildProcess | undefined)[] = [];

  const sbomName = () => deb.replace(/deb$/, 'cdx.json');

  /** Builds the packages, unless `npm run release` has built them. @returns their folder */
  async function packages(): Promise<string> {
    if (process.env.RELEASE_DIRECTORY) return process.env.RELEASE_DIRECTORY;
    await packNpmPackages(directory);
    expect((await buildLinuxPackages({ directory, version, compression: 'fast' })).problem).toBeNull();
    return directory;
  }

  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'manifest-linux-packages-'));
    ({ architecture } = ownRuntime());
    const folder = await packages();
    root = await DebianRoot.create(join(directory, 'root'));
    deb = `chora-manifest_${version}_${architecture}.deb`;
    for (const name of [deb, sbomName(), `chora-manifest-${version}-linux-${architecture}.tar.gz`]) {
      copyFileSync(join(folder, name), join(root.path, name));
    }
  }, 1_800_000);

  afterAll(async () => {
    await root?.close();
    rmSync(directory, { recursive: true, force: true });
  });

  const installation = (heading: string) =>
    adapted(blocksIn(sectionOf('install.md', heading), 'sh')[0] ?? '', { amd64: architecture });
  const cli = (command: string) => `chora-manifest ${command} --config /etc/manifest/manifest.json`;
  const untilPrinted = (script: string, expected: RegExp) =>
    waitFor(
      async () => {
        const output = await root.run(script);
        if (!expected.test(output)) throw new Error(output);
        return output;
      },
      { timeoutMs: 60_000, everyMs: 500, what: `${expected} from ${script}` },
    );
  const stop = (child?: ChildProcess) => child?.kill('SIGTERM') && once(child, 'exit');

  /** Runs a script while the root seems to have booted. @returns its output, and the calls of systemctl that change a unit */
  async function withRunningSystemd(script: string): Promise<{ output: string; changes: string[] }> {
    writeInto(root.path, 'usr/local/bin/systemctl', '#!/bin/sh\necho "$*" >> /calls\n', 0o755);
    const output = await root.run(`mkdir -p /run/systemd/system; : > /calls\n${script}`);
    const calls = await root.run('cat /calls; rm -r /usr/local/bin/systemctl /run/systemd/system');
    const changes = calls.match(/\b(try-restart|restart|start|stop|enable|disable) .*/g) ?? [];
    return { output, changes };
  }

  async function expectSbomOf(folder: string): Promise<void> {
    const node = (await root.run(`${folder}/runtime/bin/node --version`)).trim().replace('v', 'node ');
    const installed = packagesInstalledIn(join(root.path, folder));
    expect(installed.join()).toContain('classic-level');
    expect(expectWholeSbom(join(root.path, folder), [node, ...installed]).join()).not.toMatch(/darwin|musl/);
    await root.run(`cmp ${sbomName()} ${folder}/dist/sbom.cdx.json`);
  }

  test('the Debian package installs without Node.js, and enables nothing', async () => {
    // Consul's packages leave a directory that only their user can read.
    await root.run('useradd --system --user-group consul; install -d -m 750 -o consul -g consul /etc/consul.d');
    expect(await root.run(installation('The Debian package'))).toMatch(new RegExp(`\n${version}\n$`));
    expect(await root.run('command -v node nodejs || true')).toBe('');
    expect(await root.run(`systemctl is-enabled ${units} || true`)).toBe('disabled\ndisabled\n');
    expect(await root.run('stat -c "%a %U" /etc/default/*manifest*')).toBe('600 root\n600 root\n');
    expect(await root.run(`systemd-analyze verify ${units}`)).toBe('');
    await root.run('test -f /usr/share/doc/chora-manifest/manual/upgrade.html');
  });

  test('it has the licence of Node.js, and only what this platform runs', async () => {
    expect(await root.run(`head -1 ${program}/runtime/LICENSE`)).toContain('Node.js is licensed');
    const natives = (await root.run(`find ${program} -name '*.node'`)).trim().split('\n');
    expect(natives).toEqual([0, 1].map(() => expect.stringContaining(`linux-${process.arch}`)));
    expect(await root.run(`ls ${program}/node_modules`)).not.toMatch(/^(typescript|vite|vitest)$/m);
  });

  test('its bill of materials has all its packages and its Node.js', () => expectSbomOf(program));

  test('bash completes the commands', async () => {
    const script = `. /usr/share/bash-completion/completions/chora-manifest
      COMP_WORDS=(chora-manifest stat) COMP_CWORD=1; _chora_manifest; echo "$COMPREPLY"`;
    expect(await root.run(script)).toBe('status\n');
  });

  test('the unit of the member serves the registration and the call by name of the tutorial', async () => {
    const page = sectionOf('install.md', 'Without setup');
    const [prepare, start] = blocksIn(page, 'sh');
    await root.run(prepare);
    const options = { ...JSON.parse(blocksIn(page, 'json')[0] ?? ''), peers: 'node-1=10.0.0.1:8503' };
    writeInto(root.path, 'etc/manifest/manifest.json', JSON.stringify(options));
    await root.run(adapted(start ?? '', { ' --now': '' }));
    member = root.startUnit('manifest');
    await untilPrinted(cli('status'), /^1 of 1 member, leader node-1/);

    await root.run(`umask 027; cd /etc/consul.d
      ${cli('ca')} > manifest-ca.pem; ${cli('member token')} > manifest.token; chown consul: *`);
    const startService = (command: string) =>
      root.start(`export MANIFEST_ENDPOINTS=10.0.0.1:8502 MANIFEST_CA_FILE=/etc/consul.d/manifest-ca.pem
        export MANIFEST_AUTH_TOKEN=$(cat /etc/consul.d/manifest.token)
        exec ${program}/runtime/bin/node ${program}/examples/tutorial/${command}`);
    startService('billing.js billing-1 9001');
    await untilPrinted(cli('get billing'), /^billing +billing-1 +up +2\.1\.0 +REST=http:\/\/127\.0\.0\.1:9001/m);
    startService('shop.js 9002');
    const request = `exec 3<>/dev/tcp/127.0.0.1/9002; printf 'GET / HTTP/1.0\\r\\n\\r\\n' >&3; cat <&3`;
    await untilPrinted(request, /^shop got an invoice from billing-1$/m);
  });

  test('the member forks the process that runs its checks', async () => {
    root.start(`exec ${program}/runtime/bin/node --eval 'net.createServer((socket) => socket.destroy()).listen(9000)'`);
    await root.run(
      cli(
        'register probed --id probed-1 --version 1.0.0 --permanent --interface REST=http://10.0.0.1:9000 --check tcp --check-interval 1s',
      ),
    );
    await untilPrinted(cli('get probed'), /probed-1 +up/);
    const children = `grep -lsx 'PPid:.${member?.pid}' /proc/[0-9]*/status | sed s/status/cmdline/ | xargs cat`;
    expect(await root.run(children)).toContain('chora-manifest probes');
  });

  test('a command under a lock can call chora-manifest', async () => {
    expect(await root.run(`${cli('lock job')} -- chora-manifest --version`)).toContain(`${version}\n`);
  });

  test('the unit of the agent runs beside the member, runs a script check, and reloads', async () => {
    const section = sectionOf('install.md', 'Without setup');
    const variables = adapted(blocksIn(section, 'ini')[0] ?? '', {
      ',https://10.0.0.2:8500,https://10.0.0.3:8500': '',
    });
    const configure = (file: string, text: string) =>
      root.run(`cd /etc/consul.d; umask 027; echo '${text}' > ${file}; chown consul: ${file}`);
    await root.run(`echo '${variables}' >> /etc/default/chora-manifest-agent`);
    await configure('consul.hcl', 'node_name = "db-1"\nbind_addr = "10.0.0.1"\nenable_local_script_checks = true');
    const check = 'check { args = ["chora-manifest", "--version"], interval = "5s" }';
    await configure('pg.hcl', `service { name = "pg", port = 5432, ${check} }`);
    await root.run(adapted(`${/systemctl enable --now chora[\w-]+/.exec(section)}`, { ' --now': '' }));
    agent = root.startUnit('chora-manifest-agent');
    await untilPrinted(cli('get pg'), /^pg +\S+ +up /m);
    const request = `exec 3<>/dev/tcp/127.0.0.1/8500
      printf 'GET /v1/health/service/pg?passing HTTP/1.1\\r\\nHost: localhost\\r\\nConnection: close\\r\\n\\r\\n' >&3; cat <&3`;
    expect(await root.run(request)).toMatch(/^HTTP\/1.1 200.*"Node": ?"db-1"/s);

    await configure('exporter.hcl', 'service { name = "exporter", port = 9187 }');
    await root.reloadUnit('chora-manifest-agent', agent);
    await untilPrinted(cli('get exporter'), /^exporter +\S+ +up /m);
    expect(await stop(agent)).toEqual([0, null]);
  });

  test('an upgrade restarts only the agent, and keeps the changed files in /etc/default', async () => {
    await root.run('echo "# changed" >> /etc/default/manifest');
    const { output, changes } = await withRunningSystemd(`dpkg --install ${deb}`);
    expect(changes).toEqual(['try-restart chora-manifest-agent.service']);
    expect(output).toContain('systemctl restart manifest');
    expect(await root.run('tail -1 /etc/default/manifest')).toBe('# changed\n');
    expect(await stop(member)).toEqual([0, null]);
  });

  test('a purge stops the units and removes the program, but keeps the data and reports that', async () => {
    const data = () => root.run('find /var/lib/manifest /etc/manifest /etc/consul.d -type f -exec md5sum {} +');
    const before = await data();
    expect(before).toContain('/var/lib/manifest/');
    const { output, changes } = await withRunningSystemd('chora-manifest --version; dpkg --purge chora-manifest');
    expect(changes).toEqual(['stop', 'disable'].map((verb) => `${verb} chora-manifest-agent.service manifest.service`));
    expect(output).toContain('/var/lib/manifest was kept.');
    expect(await data()).toBe(before);
    expect(await root.run('find /usr /etc/default -name "*manifest*"')).toBe('');
  });

  test('a first installation starts nothing on a running system', async () => {
    expect((await withRunningSystemd(`dpkg --install ${deb}`)).changes).toEqual([]);
    await root.run('dpkg --purge chora-manifest; userdel consul');
  });

  test('the archive brings the same units, and its command works through a link', async () => {
    await root.run(`${installation('The archive')}id consul`);
    expect(await root.run(`systemd-analyze verify ${units}`)).toBe('');
    expect(await root.run('ln -s /usr/local/bin/chora-manifest /link; PATH= /link --version')).toBe(`${version}\n`);
    await expectSbomOf('/usr/local/lib/chora-manifest');
  });

  test('lintian finds no error and no warning', async () => {
    const options = ['--allow-root', '--profile', 'debian', '--fail-on', 'none', join(root.path, deb)];
    const { stdout } = await promisify(execFile)('lintian', options);
    expect(stdout.match(/^[EW]: .*/gm) ?? []).toEqual([]);
  }, 1_200_000);
});
