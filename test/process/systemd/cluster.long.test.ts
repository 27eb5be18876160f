/** These tests run the Debian package on four systems with a real systemd. Each builds on those before it. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildDebianPackage } from '../../../scripts/release/linux/packages.ts';
import { version } from '../../../src/shared/base/runtime/version.ts';
import { byHand, type Machines, withSetup } from './clusters.ts';
import { type System, Systems, whyNoSystems } from './systems.ts';

const obstacle = whyNoSystems();
if (obstacle && process.env.TEST_TOOLS_REQUIRED) throw new Error(obstacle);

const agent = 'chora-manifest-agent';
const curl = 'curl --silent --show-error --fail-with-body --max-time 20';
const lookUp = (service: string) => `${curl} 'localhost:8500/v1/health/service/${service}?passing&consistent'`;
const cli = (command: string) => `chora-manifest ${command}`;
const eventually = (system: System, script: string) =>
  expect.poll(async () => (await system.attempt(script)).output, { timeout: 60_000, interval: 500 });

let built = process.env.TEST_DEB ?? '';

beforeAll(async () => {
  if (obstacle || built) return;
  const directory = mkdtempSync(join(tmpdir(), 'manifest-systemd-'));
  built = await buildDebianPackage(directory, version);
  return () => rmSync(directory, { recursive: true });
}, 1_800_000);

describe.skipIf(obstacle).each([
  ['in nine commands', withSetup],
  ['by hand', byHand],
])('a cluster that is set up %s (needs root, systemd-nspawn and debootstrap)', (_way, setUp) => {
  let systems: Systems;
  let members: Machines['members'];
  let host: System;
  let deb = '';

  beforeAll(async () => {
    systems = await Systems.create();
    deb = systems.share(built);
    members = await Promise.all([systems.add('m1'), systems.add('m2'), systems.add('m3')]);
    host = await systems.add('db-1');
  }, 1_800_000);

  afterAll(() => systems?.close(), 600_000);

  const onAll = <T>(work: (system: System) => Promise<T>) => Promise.all([...members, host].map(work));
  const agentPid = () => host.run(`systemctl show --property MainPID --value ${agent}`);

  test('has three secured members and one agent', async () => {
    await onAll((system) => system.run(`apt install ${deb}`));
    await setUp({ members, host });
    await eventually(members[0], cli('status')).toMatch(/^3 of 3 members, leader \S+ one more failure tolerated/);
    await eventually(host, cli('nodes')).toMatch(/^db-1 /m);
    expect((await host.attempt(`${curl} --insecure https://10.0.0.1:8500/v1/services`)).output).toContain('401');

    await host.run(`echo 'service { name = "pg", port = 5432 }' > /etc/consul.d/pg.hcl; systemctl reload ${agent}`);
    await eventually(host, lookUp('pg')).toContain('"10.0.0.4"');
  });

  test('fails no call while its members restart in turn', async () => {
    const token = (await members[0].run(`${cli('token create caller --write-keys calls/')} 2>/dev/null`)).trim();
    const write = `${curl} --request PUT --oauth2-bearer ${token} --data $RANDOM localhost:8500/v1/kv/calls/latest`;
    const calls = host.run(`until [ -e restarted ] || [ $SECONDS -gt 240 ]; do
      if result=$(${lookUp('pg')} && ${write}); then echo ok; else echo "failed: $result"; fi; sleep 0.05
    done`);
    try {
      for (const member of members) {
        await member.run(`systemctl restart manifest; ${curl} --insecure https://${member.address}:8500/readyz`);
      }
    } finally {
      await host.run('touch restarted');
    }
    const results = (await calls).trim().split('\n');
    expect(results.filter((result) => result !== 'ok')).toEqual([]);
    expect(results.length).toBeGreaterThan(members.length);
  });

  test('fails the start of a member with an invalid option, and names it in the journal', async () => {
    const [, , member] = members;
    await member.run('echo MANIFEST_DNS_PORT=none > /etc/default/manifest');
    expect((await member.attempt('systemctl restart manifest')).code).toBe(1);
    await eventually(member, 'journalctl --unit manifest --priority err').toMatch(/dns.port/i);
    await member.run(': > /etc/default/manifest; systemctl restart manifest');
    expect(await member.run('journalctl --unit manifest --priority info..info --output cat')).toMatch(
      /^{.*"serving"}$/m,
    );
  });

  test('probes in the sandbox', async () => {
    const options = '--id probed-1 --version 1.0.0 --permanent --check tcp --check-interval 1s';
    await host.run('systemd-run --socket-property ListenStream=9000 --socket-property Accept=no sleep infinity');
    await members[0].run(cli(`register probed ${options} --interface REST=http://${host.address}:9000`));
    await eventually(members[0], cli('get probed')).toMatch(/probed-1 +up/);
  });

  test.each(['/home/backups', '/var/tmp/backups', '/usr/local/backups'])('saves backups to %s', async (folder) => {
    await members[1].run(`install -d -o manifest ${folder}
      printf 'MANIFEST_BACKUP_DIR=${folder}\\nMANIFEST_BACKUP_EVERY=2\\n' > /etc/default/manifest
      systemctl restart manifest; : > /etc/default/manifest`);
    await eventually(members[1], `ls ${folder}`).toMatch(/\.snapshot$/m);
  });

  test('serves DNS on port 53 with a drop-in', async () => {
    const settings =
      'AmbientCapabilities=CAP_NET_BIND_SERVICE\nEnvironment=MANIFEST_DNS_PORT=53 MANIFEST_DNS_ALLOW=10.0.0.0/24';
    await members[1].run(`cd /etc/systemd/system; mkdir -p manifest.service.d
      echo '[Service]\n${settings}' > manifest.service.d/dns.conf; systemctl daemon-reload; systemctl restart manifest`);
    await host.run(`echo nameserver ${members[1].address} > /etc/resolv.conf`);
    expect(await host.run('getent hosts pg.service.consul')).toMatch(/^10\.0\.0\.4 /);
  });

  test('fails a reload with a broken file, and names the file in the journal', async () => {
    const pid = await agentPid();
    await host.run(`echo 'service { name = "web" port = ' > /etc/consul.d/web.hcl`);
    expect((await host.attempt(`systemctl reload ${agent}`)).code).toBe(1);
    await eventually(host, `journalctl --unit ${agent} --priority err`).toContain('/etc/consul.d/web.hcl');
    await host.run('rm /etc/consul.d/web.hcl');
    expect(await agentPid()).toBe(pid);
  });

  test('restarts the agent in an upgrade only if it can start again', async () => {
    const pid = await agentPid();
    await host.run(`umask 077; echo 'service { name = "web", port = 80 }' > /etc/consul.d/private.hcl`);
    expect(await host.run(`dpkg --install ${deb}`)).toMatch(/still runs the previous release.*private\.hcl/s);
    expect(await agentPid()).toBe(pid);
    expect(await host.run(lookUp('pg'))).toContain('"db-1"');

    await host.run('chown consul /etc/consul.d/private.hcl; dpkg-reconfigure chora-manifest');
    expect(await agentPid()).not.toBe(pid);
    await eventually(host, lookUp('web')).toContain('"db-1"');
  });

  test('survives a reboot of all systems, in which the first member has no majority', async () => {
    const unit = `[Unit]\nWants=${agent}.service\nAfter=${agent}.service\n[Install]\nWantedBy=multi-user.target
      [Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=${curl} localhost:8500/v1/agent/services`;
    await host.run(`echo '${unit}' > /etc/systemd/system/caller.service; systemctl enable caller`);
    await onAll((system) => system.powerOff());
    const [first, ...others] = members;
    await Promise.all([first.boot(), host.boot()]);
    expect(await host.run('systemctl is-active caller')).toBe('active\n');
    expect(await first.run('journalctl --boot --unit manifest --priority warning')).toContain('started, but not ready');

    await Promise.all(others.map((member) => member.boot()));
    // The reboot has ended the transient socket of the service `probed`.
    await eventually(first, cli('status')).toMatch(/^probed is down\..*\n3 of 3 members/s);
    await eventually(host, lookUp('pg')).toContain('"db-1"');
    expect(await first.run(cli('get probed'))).toContain('probed-1');
    for (const member of members)
      expect(await member.run('systemctl show -p NRestarts manifest')).toBe('NRestarts=0\n');
  });
});
