/**
 * The machine of served programs loses its address. The registry, the machine and a caller are hosts in network namespaces,
 * which need root. The network 10.0.0.0/24 stands for a tunnel, and the caller has no other network.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import type { InstanceRecord } from '../../../../src/shared/replicated/records.ts';
import { fastProgram } from '../../../harness/cluster.ts';
import { canMakeHosts, type Host, Network } from '../../host-agent/network.ts';
import { until } from '../../released-packages/load.ts';
import { describeLaunch, plainServers } from '../services.ts';
import { type Case, runVariants } from '../trial.ts';

/** `serve` looks at its address every 5 s, so it notices an outage of this length. */
const outageMs = 7_000;

/** This is enough for a heartbeat or an update that was sent into the outage to time out, and to be repeated. */
const settlingMs = 45_000;

const gateway = '192.168.77.1';

interface Hosts {
  readonly registry: Host;
  readonly machine: Host;
}

function changeAddress(host: Host, change: 'add' | 'delete', address: string): Promise<unknown> {
  return host.run('ip', 'address', change, `${address}/24`, 'dev', 'eth0');
}

async function addDefaultRoute(machine: Host): Promise<void> {
  await changeAddress(machine, 'add', '192.168.77.5');
  await machine.run('ip', 'route', 'add', 'default', 'via', gateway);
}

async function interruptTunnel(machine: Host, durationMs: number): Promise<void> {
  await changeAddress(machine, 'delete', machine.address);
  await sleep(durationMs);
  await changeAddress(machine, 'add', machine.address);
}

function afterDisturbance(disturb: (hosts: Hosts) => Promise<unknown>): Case['run'] {
  return async (trial) => {
    const network = await Network.open(trial.hooks);
    const registry = await network.addHost('registry');
    const machine = await network.addHost('machine');
    const caller = await network.addHost('caller');
    const url = `http://${registry.address}:8500`;
    const addresses = ['--host', '0.0.0.0', '--rest-address', url, '--grpc-address', `${registry.address}:8502`];
    registry.start([process.execPath, fastProgram(), 'serve', '--data-dir', 'data', '--secure', 'false', ...addresses]);
    await until('the member', async () => (await caller.request('GET', `${url}/readyz`)).status === 200);

    const nameOf = (kind: string): string => kind.replace(/\W/, '-');
    const isReachable = async (kind: string): Promise<boolean> => {
      const listed = await caller.request('GET', `${url}/v1/services/${nameOf(kind)}/instances`);
      const [instance]: InstanceRecord[] = listed.status === 200 ? JSON.parse(listed.text) : [];
      if (instance?.status !== 'up') return false;
      return (await caller.request('GET', `${instance.interfaces.REST}/items/`)).status === 200;
    };
    for (const kind of plainServers) {
      const { command, env } = describeLaunch(
        { ...trial, registry: url },
        { name: nameOf(kind), kind, host: '0.0.0.0' },
      );
      machine.start(command, { env });
      await until(`${kind} to register`, () => isReachable(kind));
    }

    await disturb({ registry, machine });
    await sleep(settlingMs);
    return runVariants(plainServers, async (kind) => ({ unreachableInstances: Number(!(await isReachable(kind))) }));
  };
}

const cases: readonly Case[] = [
  {
    title: 'a tunnel is down for a moment, and the default route leads nowhere',
    run: afterDisturbance(async ({ machine }) => {
      await addDefaultRoute(machine);
      // With this entry, packets to the gateway are lost without an error.
      await machine.run('ip', 'neighbour', 'add', gateway, 'lladdr', '02:00:00:00:00:01', 'dev', 'eth0');
      await interruptTunnel(machine, outageMs);
    }),
  },
  {
    title: 'a tunnel is down for a while, and the default route leads only to the registry',
    run: afterDisturbance(async ({ registry, machine }) => {
      await addDefaultRoute(machine);
      await changeAddress(registry, 'add', gateway);
      await interruptTunnel(machine, 3 * outageMs);
    }),
  },
  {
    title: 'a machine really gets a new address',
    run: afterDisturbance(async ({ machine }) => {
      await changeAddress(machine, 'delete', machine.address);
      await changeAddress(machine, 'add', '10.0.0.21');
    }),
  },
];

export const routeCases: readonly Case[] = cases.map((each) => ({ ...each, isSkipped: !canMakeHosts }));
