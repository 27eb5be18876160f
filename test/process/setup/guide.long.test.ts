/** Follows docs/linux.md on machines that have their own networks. It needs root. */

import { expect, onTestFinished, test, vi } from 'vitest';
import { projectDirectory } from '../../harness/python.ts';
import { toolPath } from '../../harness/tools.ts';
import { canMakeHosts, Network } from '../host-agent/network.ts';
import { adapted, blocksIn, sectionOf } from '../recipes/pages.ts';
import { canRunAsNobody, Machine } from './machine.ts';

const blocks = (heading: string, language: string): string[] => blocksIn(sectionOf('linux.md', heading), language);

/** Returns all output of a command. @throws if it fails */
async function succeeds(machine: Machine, command: string | undefined): Promise<string> {
  const { code, out } = await machine.run(`exec 2>&1; ${command ?? 'false'}`);
  if (code !== 0) throw new Error(`${command}: ${out}`);
  return out;
}

/** Repeats the command of a section until it prints what the guide shows, in which "…" stands for any text. */
async function expectShownOutput(machine: Machine, heading: string): Promise<void> {
  const [, command, shown = ''] = /^\$ (.*?)\n(.*)/s.exec(blocks(heading, 'console').join('')) ?? [];
  const evenly = (text: string) => text.replaceAll(/\s+/g, ' ').trim();
  const parts = shown.split('…').map((part) => evenly(part).replaceAll(/[^\w ]/g, '\\$&'));
  const compare = async () =>
    expect(evenly(await succeeds(machine, command))).toMatch(new RegExp(`^${parts.join('.*')}$`));
  await vi.waitFor(compare, { timeout: 60_000, interval: 1_000 });
}

const setupCommandsIn = (output: string): string[] => output.match(/^chora-manifest setup .*/gm) ?? [];

test.runIf(canMakeHosts && canRunAsNobody && toolPath('dig') !== '')(
  'the guide leads to a secured cluster, an application on two hosts and a tried backup',
  async () => {
    const network = await Network.open();
    const add = async (name: string): Promise<Machine> => {
      const machine = new Machine({ host: await network.addHost(name) });
      onTestFinished(() => machine.close());
      return machine;
    };
    const [member, ...others] = [await add('m1'), await add('m2'), await add('m3')] as const;
    const hosts = [await add('host-1'), await add('host-2')] as const;
    const spare = await add('spare');

    const joins = setupCommandsIn(await succeeds(member, blocks('2. Set up three members', 'sh')[0]));
    // Real machines all have the same path for backups, which these directories cannot have.
    for (const [at, other] of others.entries())
      await succeeds(other, `${joins[at]} --backup-dir ${other.root}/var/backups/manifest`);
    await expectShownOutput(member, '2. Set up three members');

    const [enrol] = setupCommandsIn(await succeeds(member, blocks('3. Add two hosts', 'sh')[0]));
    for (const host of hosts) await succeeds(host, enrol);
    await expectShownOutput(member, '3. Add two hosts');

    const application = '4. Register your application';
    for (const host of hosts) {
      host.write(
        'run/billing.sh',
        `exec '${process.execPath}' -e 'http.createServer((_, out) => out.end()).listen(9000)'`,
      );
      host.write('etc/consul.d/billing.hcl', blocks(application, 'hcl').join(''));
      await succeeds(host, `systemctl start billing; ${blocks(application, 'sh')[0]}`);
    }
    await expectShownOutput(hosts[0], application);

    await Promise.all(hosts.map((host) => succeeds(host, blocks('5. Restart it safely', 'sh')[0])));
    await succeeds(hosts[0], 'systemctl stop billing');
    await expectShownOutput(hosts[0], '5. Restart it safely');
    await succeeds(hosts[0], 'systemctl start billing');
    await expectShownOutput(hosts[0], application);

    const [files = '', gateway] = blocks('6. Turn on the alerts', 'sh');
    await succeeds(member, adapted(files, { '/usr/lib/chora-manifest': projectDirectory }));
    const scrape = 'curl -fsS --cacert manifest-ca.pem --oauth2-bearer "$(cat manifest.token)"';
    expect(await succeeds(member, `${scrape} https://10.0.0.2:8500/v1/metrics/services`)).toContain(
      'service="billing"',
    );

    const name = 'manifest.example.com';
    const selfSigned = `-x509 -newkey rsa:2048 -nodes -subj /CN=${name} -addext subjectAltName=DNS:${name}`;
    await succeeds(
      member,
      `openssl req ${selfSigned} -keyout ui.key -out ui.pem; exec >gateway.log 2>&1\n${gateway?.trim()} &`,
    );
    const browse = `curl -fsS --retry 60 --retry-delay 1 --retry-connrefused --cacert ui.pem --resolve ${name}:8443:10.0.0.1`;
    expect(await succeeds(member, `${browse} https://${name}:8443/ui/`)).toContain('<title>');
    expect(
      await succeeds(member, `${browse} --oauth2-bearer "$(cat manifest.token)" https://${name}:8443/v1/services`),
    ).toContain('"billing"');

    const [save, restore] = blocks('7. Try a backup', 'sh');
    await succeeds(member, save);
    await succeeds(spare, `cp ${member.root}/backup.snapshot .; ${restore}`);
    await expectShownOutput(spare, '7. Try a backup');
    expect(spare.read('trial.log')).not.toContain(`${member.root}/var/backups`);

    expect(await succeeds(member, blocks('8. Check the cluster', 'sh')[0])).not.toMatch(/^\S+ +(problem|error) /m);
  },
  400_000,
);
