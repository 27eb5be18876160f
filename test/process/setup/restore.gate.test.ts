/** Follows docs/recovery.md on machines that have their own networks. It needs root. */

import { expect, onTestFinished, test } from 'vitest';
import { waitFor } from '../../harness/wait-for.ts';
import { canMakeHosts, type Host, Network } from '../host-agent/network.ts';
import { blocksIn, sectionOf } from '../recipes/pages.ts';
import { canRunAsNobody, Machine } from './machine.ts';

const shown = (title: string): string => blocksIn(sectionOf('recovery.md', title), 'sh')[0]?.trim() ?? '';

/** Returns all output of a command. @throws if it fails */
async function succeeds(machine: Machine, command: string): Promise<string> {
  const local = command.replaceAll(/ \/(?=var|root)/g, ` ${machine.root}/`);
  const { code, out } = await machine.run(`exec 2>&1; ${local}`);
  if (code !== 0)
    throw new Error(`${command}: ${out}${machine.has('run/journal') ? machine.read('run/journal').slice(-2_000) : ''}`);
  return out;
}

const until = (what: string, look: () => Promise<unknown>) =>
  waitFor(async () => (await look()) || undefined, { timeoutMs: 90_000, everyMs: 1_000, what });

const admin = (machine: Machine, command: string) =>
  succeeds(machine, `chora-manifest ${command} --config etc/manifest/manifest.json`);

/** The real machines all have the same path for backups, which these directories cannot have. */
async function joinAll(output: string, machines: readonly Machine[]): Promise<string> {
  const commands = output.match(/^chora-manifest setup .*/gm) ?? [];
  expect(commands).toHaveLength(machines.length);
  let printed = '';
  for (const [at, machine] of machines.entries())
    printed += await succeeds(machine, `${commands[at]} --backup-dir /var/backups/manifest`);
  expect(printed).toContain('There are 3 voters.');
  return printed;
}

test.runIf(canMakeHosts && canRunAsNobody)(
  'one command for each member brings back a cluster that has lost all its members, and then two of three',
  async () => {
    const network = await Network.open();
    const hosts: Host[] = [];
    for (const name of ['m1', 'm2', 'm3', 'web-1', 'web-2', 'late']) hosts.push(await network.addHost(name));
    const newMachine = (at: number): Machine => {
      const machine = new Machine({ host: hosts[at] as Host });
      onTestFinished(() => machine.close());
      return machine;
    };
    const [first, second, third] = [newMachine(0), newMachine(1), newMachine(2)];
    await joinAll(await succeeds(first, 'chora-manifest setup --host 10.0.0.1'), [second, third]);
    const enrolHost = async (at: number, inviter = first): Promise<void> => {
      const invitation = await admin(inviter, `nodes invite ${hosts[at]?.name} --write web --write-keys app/`);
      const [enrol = ''] = /^chora-manifest setup .*/m.exec(invitation) ?? [];
      const machine = newMachine(at);
      machine.write('etc/consul.d/web.json', JSON.stringify({ service: { name: 'web', port: 80 } }));
      await succeeds(machine, enrol);
    };
    for (const at of [3, 4]) await enrolHost(at);
    const throughAgent = (at: number, method: 'GET' | 'PUT', path: string, body?: object) =>
      (hosts[at] as Host).request(method, `http://127.0.0.1:8500/v1/${path}`, body, 5);
    await throughAgent(3, 'PUT', 'kv/app/saved', { value: 1 });
    const [token = ''] = /^mft_\S+/m.exec(await admin(first, 'token create app --write app')) ?? [];
    const ca = await admin(first, 'ca');
    (hosts[4] as Host).start([
      ...[`${first.root}/bin/chora-manifest`, 'register', 'app', '--id', 'app-1', '--version', '1.0.0', '--keep-alive'],
      ...['--url', 'https://10.0.0.1:8500,https://10.0.0.2:8500', '--token', token, '--interface', 'CLI=app'],
      ...['--ca', (hosts[4] as Host).write('ca.pem', ca), '--', 'sleep', '3600'],
    ]);
    const expectAllBack = async (machine: Machine): Promise<void> => {
      for (const at of [3, 4]) {
        const read = async () => (await throughAgent(at, 'GET', 'kv/app/saved?raw&consistent')).text === '{"value":1}';
        await until(`the key on host ${at}`, read);
      }
      await until('three instances that are up', async () => {
        const listed: { name: string; status: string }[] = JSON.parse(await admin(machine, 'list -o json'));
        return listed.filter(({ name, status }) => ['web', 'app'].includes(name) && status === 'up').length >= 3;
      });
    };
    await expectAllBack(first);
    await admin(first, 'token create leaked --write app');
    await admin(first, 'token delete leaked');
    const findDeletion = `grep -l '"deleted","name":"leaked"' /var/backups/manifest/*_extra.snapshot`;
    await until('the extra backup', () => succeeds(first, findDeletion).catch(() => false));

    // All three disks are lost. The first machine is new, and the others start again without their data.
    const fresh = newMachine(0);
    await succeeds(
      fresh,
      `umask 022; mkdir -p /var/backups /root; cp -r '${first.root}/var/backups/manifest' /var/backups`,
    );
    const restoreAll = shown('Restore a backup');
    fresh.write('root/cluster-secret', 'another-secret-that-is-long-enough-to-be-valid', 0o600);
    await expect(succeeds(fresh, restoreAll)).rejects.toThrow('is not the cluster secret of the backup');
    fresh.write('root/cluster-secret', first.read('var/lib/manifest/cluster-secret'));
    await expect(succeeds(fresh, restoreAll)).rejects.toThrow('a cluster still serves through');
    expect(['etc/manifest', 'var/lib'].filter((path) => fresh.has(path))).toEqual([]);
    await succeeds(first, 'systemctl stop manifest; rm -r /var/backups/manifest');
    await until('a new leader', () => admin(second, 'token create later --write app').catch(() => false));
    await enrolHost(5, second);
    for (const machine of [second, third])
      await succeeds(machine, 'systemctl stop manifest; find var/lib/manifest -mindepth 1 -delete');
    for (const machine of [second, third]) await succeeds(machine, 'systemctl start manifest');
    const restored = await succeeds(fresh, restoreAll);
    expect(restored).toMatch(/What differs from before:\n- The data is from .*_extra.snapshot/);
    const repeated = await succeeds(fresh, restoreAll);
    expect(repeated).toContain('has been restored here already');
    await joinAll(repeated, [second, third]);
    await expectAllBack(fresh);
    expect(await admin(fresh, 'token list')).not.toMatch(/leaked|later/);
    expect([fresh.has('run/manifest.enabled'), fresh.access('var/backups/manifest')]).toEqual([true, 'service 700']);
    await until('the host that needs an invitation', async () => {
      const { out } = await fresh.run('chora-manifest doctor --config etc/manifest/manifest.json');
      return /with 401, most recently from 10\.0\.0\.6\./.test(out.replaceAll(/\s+/g, ' '));
    });

    // Two members are lost. One of their machines returns with its old data, and the other is new.
    await throughAgent(3, 'PUT', 'kv/app/newest', { value: 2 });
    await until('the key on the survivor', () => admin(second, 'token create newest --read'));
    for (const machine of [fresh, third]) await succeeds(machine, 'systemctl stop manifest');
    const advice = `run "chora-manifest setup --restore ${second.root}/var/lib/manifest"`;
    await until('the advice', async () => (await admin(second, 'member invite').catch(String)).includes(advice));
    const config = 'etc/manifest/manifest.json';
    third.write(config, JSON.stringify({ ...JSON.parse(third.read(config)), 'grpc-port': 8512 }));
    const recovered = await until('the recovery', () =>
      succeeds(second, shown('Recover from a lost majority')).catch((error: Error) => {
        if (!error.message.includes('a cluster still serves')) throw error;
      }),
    );
    expect(recovered).toContain(`The earlier data of this machine is now in ${second.root}/var/lib/manifest.old`);
    const joined = await joinAll(String(recovered), [newMachine(0), third]);
    expect(joined).toContain(`The earlier data of this machine is now in ${third.root}/var/lib/manifest.old`);
    expect(JSON.parse(third.read(config))).toMatchObject({ host: '10.0.0.3', 'grpc-port': '8512' });
    await expectAllBack(second);
    expect((await throughAgent(4, 'GET', 'kv/app/newest?raw&consistent')).text).toBe('{"value":2}');
  },
  600_000,
);
