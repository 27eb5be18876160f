/** What happens to machines months after their setup, under a real systemd. Each repair follows the printed advice. */

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { buildDebianPackage } from '../../../scripts/release/linux/packages.ts';
import { version } from '../../../src/shared/base/runtime/version.ts';
import { withSetup } from './clusters.ts';
import { type System, Systems, whyNoSystems } from './systems.ts';

const obstacle = whyNoSystems();
if (obstacle && process.env.TEST_TOOLS_REQUIRED) throw new Error(obstacle);

const eventually = (system: System, script: string) =>
  expect.poll(async () => (await system.attempt(script)).output, { timeout: 60_000, interval: 1_000 });

/** Waits until the journal of the unit advises a command, and returns that command. */
async function adviceOf(system: System, unit: string, command: RegExp): Promise<string> {
  const journal = `journalctl --boot --unit ${unit} --output cat`;
  await eventually(system, journal).toMatch(command);
  return command.exec(await system.run(journal))?.[0] ?? '';
}

test.skipIf(obstacle)(
  'a host is cloned, a name is reused, and a member moves (needs root, systemd-nspawn and debootstrap)',
  async () => {
    const directory = mkdtempSync(join(tmpdir(), 'manifest-systemd-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    const systems = await Systems.create();
    onTestFinished(() => systems.close(), 600_000);
    const deb = systems.share(process.env.TEST_DEB || (await buildDebianPackage(directory, version)));
    const installed = async (name: string) => {
      const system = await systems.add(name);
      await system.run(`dpkg --install ${deb}`);
      return system;
    };
    const [first, second, third, host, successor] = await Promise.all([
      installed('m1'),
      installed('m2'),
      installed('m3'),
      installed('db-1'),
      installed('successor'),
    ]);
    await withSetup({ members: [first, second, third], host });
    const enrol = await first.run(`chora-manifest nodes invite 'db-*' --write pg --uses 2 2>/dev/null`);
    const expectNode = (name: string, { address }: System) =>
      eventually(first, 'chora-manifest nodes').toMatch(new RegExp(`^${name} .*${address}\\b`, 'm'));

    // The clone boots while the original is off and its name is free.
    await host.run(
      `echo 'leave_on_terminate = true' > /etc/consul.d/leave.hcl; systemctl restart chora-manifest-agent`,
    );
    await host.powerOff();
    const clone = await systems.add('db-3', host);
    const forget = await adviceOf(clone, 'chora-manifest-agent', /systemctl stop .*/);
    expect(await first.run('chora-manifest nodes')).not.toMatch(/^db-1 /m);
    await clone.run(`${forget}\n${enrol}`);
    await expectNode('db-3', clone);
    await host.boot();
    await expectNode('db-1', host);

    // Another machine gets the name only after the original has gone.
    await successor.run(`mkdir -p /etc/consul.d; echo 'node_name = "db-1"' > /etc/consul.d/name.hcl`);
    expect((await successor.attempt(enrol)).output).toContain('is already registered');
    await host.powerOff();
    await successor.run(enrol);
    await expectNode('db-1', successor);

    // The founder returns with another address.
    await first.powerOff();
    await first.moveTo('10.0.0.21');
    await first.boot();
    const move = await adviceOf(first, 'manifest', /chora-manifest setup --host/);
    await first.run(`${move} ${first.address}`);
    await eventually(second, 'chora-manifest status').toMatch(/^3 of 3 members.*10\.0\.0\.21/s);
  },
  1_800_000,
);
