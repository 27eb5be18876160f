/** Unlike the machines of `setup.long.test.ts`, these hosts have addresses beyond loopback, and one has a container. */

import { expect, test } from 'vitest';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import { fastProgram } from '../../harness/cluster.ts';
import { latestRelease } from '../../harness/released-programs.ts';
import { type Host, Network } from '../host-agent/network.ts';
import { cannotRun, until } from '../host-agent/site.ts';
import { buildPackage, programOf } from './packages.ts';

test.skipIf(cannotRun())(
  'a secured cluster from the setup of the latest release upgrades without any step',
  async () => {
    const old = programOf(await buildPackage(latestRelease));
    const network = await Network.open();
    const members = [await network.addHost('a'), await network.addHost('b'), await network.addHost('c')] as const;
    const [host, container] = [await network.addHost('db-1'), await network.addHost('container')];
    const ip = (at: Host, command: string) => at.run('ip', ...command.split(' '));
    await ip(host, 'link add docker0 link eth0 up type macvlan');
    await ip(host, 'address add 172.17.0.1/16 dev docker0');
    await ip(container, 'address add 172.17.0.2/16 dev eth0');

    const command = async (at: Host, words: string, program = old) => {
      const args = words.replace(/^chora-manifest /, '').split(' ');
      return (await at.run('env', `CHORA_MANIFEST_ROOT=${at.directory}`, process.execPath, program, ...args)).trim();
    };
    /** Without systemd, `setup` prints the command line of the service. */
    const services = new Map<Host, string>();
    const start = (at: Host, program: string) =>
      at.start(['sh', '-c', `exec ${services.get(at)?.replace(old, program)}`]);
    const setUp = async (at: Host, words: string) => {
      services.set(at, await command(at, words));
      start(at, old);
    };
    const untilReady = (at: Host) =>
      until(at.name, async () => (await at.request('GET', `http://${at.address}:8500/readyz`)).status === 200);

    const [first, ...others] = members;
    const found = `setup --host ${first.address}`;
    await setUp(first, found);
    await untilReady(first);
    const invitations = (await command(first, found)).split('\n');
    for (const [i, member] of others.entries()) {
      await setUp(member, invitations[i] ?? '');
      await untilReady(member);
    }
    const status = async () => JSON.parse(await command(first, 'status -o json', fastProgram()));
    await until(
      'three voters',
      async () => (await status()).members.filter(({ voter }: { voter: boolean }) => voter).length === 3,
    );
    host.write('etc/consul.d/agent.json', { client_addr: '0.0.0.0', advertise_addr: host.address });
    host.write('etc/machine-id', '7'.repeat(32));
    await setUp(host, await command(first, 'nodes invite db-1 --write web'));

    const ids: string[] = [];
    const expectWrites = async (step: string) => {
      for (const [caller, address] of [
        [host, '127.0.0.1'],
        [container, '172.17.0.1'],
      ] as const) {
        const [agent, ID] = [`http://${address}:8500/v1`, `${caller.name}-${step}`];
        ids.push(ID);
        await until(`the instances up to ${ID}`, async () => {
          await caller.request('PUT', `${agent}/agent/service/register`, { Name: 'web', ID });
          const { text } = await caller.request('GET', `${agent}/catalog/service/web?consistent`);
          return ids.every((id) => text.includes(`"${id}"`));
        });
      }
    };
    await expectWrites('before');
    for (const upgraded of [...members, host]) {
      await upgraded.daemons.at(-1)?.stop();
      start(upgraded, fastProgram());
      await untilReady(upgraded);
      await expectWrites(upgraded.name);
    }
    await until('the latest level', async () => (await status()).feature_level === latestLevel);
    const anonymous = await container.run('curl', '-sk', `https://${first.address}:8500/v1/services`);
    expect(JSON.parse(anonymous).error).toBe('unauthorized');
  },
);
