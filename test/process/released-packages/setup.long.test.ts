/** The `setup` of a release installs a member and a host, and both are then upgraded. */

import { randomInt } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { version } from '../../../src/shared/base/runtime/version.ts';
import { latestLevel, levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import { fastProgram } from '../../harness/cluster.ts';
import { latestRelease } from '../../harness/released-programs.ts';
import { call } from '../../harness/rest.ts';
import { canRunAsNobody, Machine } from '../setup/machine.ts';
import { until } from './load.ts';
import { buildPackage, programOf, releasesFrom } from './packages.ts';

const network = `127.${randomInt(1, 255)}.${randomInt(255)}.`;

function install(machine: Machine, program: string): void {
  machine.write('bin/chora-manifest', `#!/bin/sh\nexec '${process.execPath}' '${program}' "$@"\n`);
}

function machineWith(program: string): Machine {
  const machine = new Machine();
  onTestFinished(() => machine.close());
  install(machine, program);
  return machine;
}

async function run(machine: Machine, script: string): Promise<string> {
  const { code, out, err } = await machine.run(script);
  if (code !== 0) throw new Error(`"${script}" ended with ${code}: ${err}`);
  return out.trim();
}

function hostWith(program: string, number: number): Machine {
  const host = machineWith(program);
  const address = `${network}${number}`;
  const settings = { node_name: `db-${number}`, client_addr: address, advertise_addr: address };
  host.write('etc/consul.d/pg.json', JSON.stringify({ ...settings, service: { name: 'pg', port: 5432 } }));
  host.write('etc/machine-id', String(number).repeat(32));
  return host;
}

/** Registers a service at the agent of a host, and reads it back from the members. */
async function expectWriteAt(number: number, ID: string): Promise<void> {
  const url = `http://${network}${number}:8500`;
  await until(`the instance ${ID}`, async () => {
    await call(url, 'PUT', '/v1/agent/service/register', { Name: 'web', ID });
    return JSON.stringify((await call(url, 'GET', '/v1/catalog/service/web?consistent')).body).includes(`"${ID}"`);
  });
}

const testEachSetup = test.runIf(canRunAsNobody).each(releasesFrom(levelFor.nodeInvitations));

testEachSetup(
  'the files and the invitations of the setup of level %i keep working (needs root)',
  async (level, commit) => {
    const old = programOf(await buildPackage(commit));
    const [member, host] = [machineWith(old), hostWith(old, 7)];
    const found = `chora-manifest setup --host ${network}1`;
    const invite = "chora-manifest nodes invite 'db-*' --write pg,web --uses 2";
    const read = async (command: string) => JSON.parse(await run(member, `chora-manifest ${command} -o json`));
    await run(member, found);
    const enrol = await run(member, invite);
    await run(host, enrol);
    await expectWriteAt(7, 'before');
    const files = () => [member.read('etc/manifest/manifest.json'), host.read('etc/manifest-agent/token')];
    const [filesBefore, [{ id, lease_id }]] = [files(), await read('get pg')];

    install(member, fastProgram());
    await run(member, 'systemctl restart manifest');
    await until('the latest level', async () => (await read('status')).feature_level === latestLevel);
    // Only the agent of the latest release must work beside this build.
    const isLatest = commit === latestRelease;
    if (isLatest) await expectWriteAt(7, 'old-agent');

    const programs = { upgraded: fastProgram(), ...(isLatest && { back: old, again: fastProgram() }) };
    for (const [name, program] of Object.entries(programs)) {
      install(host, program);
      await run(host, 'systemctl restart chora-manifest-agent');
      await expectWriteAt(7, name);
      await expect.poll(() => read('get pg')).toMatchObject([{ id, lease_id, status: 'up' }]);
    }
    // The setup of 0.4.0 did not record the machine, so the agent does that.
    const recordedIn = level === 11 ? 'var/lib/chora-manifest-agent' : 'etc/manifest-agent';
    expect(host.has(`${recordedIn}/machine`)).toBe(true);

    // This build accepts the invitation that the release has printed, and the latest release accepts that of this build.
    await run(hostWith(fastProgram(), 8), enrol);
    await expectWriteAt(8, 'new-host');
    if (isLatest) {
      await run(hostWith(old, 9), await run(member, invite));
      await expectWriteAt(9, 'old-host');
    }

    // The restart has ended the invitations for members, so the founder prints new ones.
    const [join] = (await run(member, found)).split('\n');
    await run(machineWith(fastProgram()), `${join} --host ${network}2`);
    await expect.poll(async () => (await read('status')).members).toMatchObject([{ version }, { version }]);

    await run(host, enrol);
    expect(files()).toEqual(filesBefore);
  },
);
