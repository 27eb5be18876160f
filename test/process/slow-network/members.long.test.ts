/**
 * Runs three members with default timeouts in separate network namespaces. A round trip between two members takes 80 ms,
 * and 1 % of their packets are lost. Each member gets its requests on its own loopback.
 */

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import type { ClusterStatus } from '../../../src/shared/model/service.ts';
import { clusterSecret, fastProgram } from '../../harness/cluster.ts';
import { registration } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { canMakeHosts, type Host, Network } from '../host-agent/network.ts';
import { timeoutMs } from '../programs/program.ts';

const roundTripMs = 80;
const loss = 0.01;

// The test expects no election, so it must not share the machine with the other long checks by chance.
const isSkipped = process.env.TEST_SLOW_NETWORK !== 'true' || !canMakeHosts || !existsSync('/dev/net/tun');

async function startMembers() {
  const network = await Network.open();
  const hosts = [await network.addHost('a'), await network.addHost('b'), await network.addHost('c')];
  const numberOf = (host: Host) => hosts.indexOf(host) + 1;
  const addressOf = (host: Host) => `10.77.0.${numberOf(host)}`;
  const middle = await network.addHost('relay');
  const script = join(import.meta.dirname, 'relay.py');
  const relay = middle.start(['python3', script, String(roundTripMs / 2), String(loss)]);
  await waitFor(() => relay.output.includes('ready') || undefined, { timeoutMs, what: 'the relay' });
  for (const host of hosts) {
    const wire = `wire${numberOf(host)}`;
    // The relay's host sees none of the other processes, so `ip` enters only its network namespace.
    const move = [toolPath('ip'), 'link', 'set', 'dev', wire, 'netns', host.pid];
    await promisify(execFile)('nsenter', ['--net', '--target', middle.pid, ...move]);
    await host.run('sh', '-c', `ip address add ${addressOf(host)}/24 dev ${wire} && ip link set dev ${wire} up`);
  }
  const peers = hosts.map((host) => `${host.name}=${addressOf(host)}:8503`).join();
  for (const host of hosts) {
    const flags = ['--node-id', host.name, '--peer-host', addressOf(host), '--peers', peers, '--data-dir', 'data'];
    host.start([process.execPath, fastProgram(), 'serve', ...flags], {
      env: { MANIFEST_CLUSTER_SECRET: clusterSecret },
    });
  }
  for (const host of hosts) await untilItServes(host);
  /** Cuts the connections that one member opens to another. Without arguments, it ends the cut. */
  const cut = (...direction: [] | [from: Host, to: Host]) => {
    middle.write('cut', direction.map(numberOf).join(' '));
    relay.signal('SIGHUP');
  };
  return { hosts, relay, cut };
}

const get = (host: Host, path: string) => host.request('GET', `http://127.0.0.1:8500/v1${path}`);
const statusAt = async (host: Host): Promise<ClusterStatus> => JSON.parse((await get(host, '/cluster')).text);

async function untilItServes(host: Host): Promise<void> {
  const serves = async () => (await get(host, '/services')).status === 200 || undefined;
  await waitFor(serves, { timeoutMs, everyMs: 500, what: `${host.name} to serve a read` });
}

/** Registers instances, and remembers the status that each of them got. */
class Writes {
  readonly #statuses = new Map<string, number>();
  #count = 0;

  async at(host: Host): Promise<{ readonly status: number; readonly tookMs: number }> {
    const id = `web-${this.#count++}`;
    const body = JSON.stringify(registration('web', id, { permanent: true }));
    const flags = ['--silent', '--output', '/dev/null', '--write-out', '%{http_code} %{time_total}', '--json', body];
    const output = await host.run('curl', ...flags, 'http://127.0.0.1:8500/v1/services');
    const [status = 0, seconds = 0] = output.split(' ').map(Number);
    this.#statuses.set(id, status);
    return { status, tookMs: 1_000 * seconds };
  }

  idsWith(status: number): string[] {
    return [...this.#statuses].flatMap(([id, each]) => (each === status ? [id] : []));
  }
}

test.skipIf(isSkipped)('members keep their leader and their promises on slow links and in a one-way cut', async () => {
  const { hosts, relay, cut } = await startMembers();
  const { leader: leaderId, term } = await statusAt(hosts[0] as Host);
  const leader = hosts.find(({ name }) => name === leaderId) as Host;
  const [follower, other] = hosts.filter((host) => host !== leader) as [Host, Host];
  const writes = new Writes();

  for (let round = 0; round < 30; round++) {
    for (const { status, tookMs } of await Promise.all(hosts.map((host) => writes.at(host)))) {
      expect(status).toBe(201);
      expect(tookMs).toBeGreaterThanOrEqual(roundTripMs);
    }
  }
  expect(relay.output).toContain('lost');

  // The follower still hears the leader. Until its pings time out, it sends writes into a connection that seems to work.
  cut(follower, leader);
  const hasNoticed = async () => (await writes.at(follower)).status === 503 || undefined;
  await waitFor(hasNoticed, { timeoutMs: 60_000, what: 'a write that the follower knows to be unsent' });
  for (let round = 0; round < 2; round++) {
    const responses = await Promise.all([follower, follower, leader, other].map((host) => writes.at(host)));
    expect(responses.map(({ status }) => status)).toEqual([503, 503, 201, 201]);
  }
  expect((await statusAt(follower)).leader).toBe(leaderId);

  cut();
  await untilItServes(follower);
  expect((await writes.at(follower)).status).toBe(201);
  for (const host of hosts) {
    expect(await statusAt(host)).toMatchObject({ leader: leaderId, term });
    const listed: { id: string }[] = JSON.parse((await get(host, '/services?limit=1000')).text);
    // Only a write that got 504 may be there or not.
    const certain = listed
      .map(({ id }) => id)
      .filter((id) => id.startsWith('web-') && !writes.idsWith(504).includes(id));
    expect(certain.toSorted()).toEqual(writes.idsWith(201).toSorted());
  }
});
