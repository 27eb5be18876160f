/** The scenarios run against Manifest, and against Consul as the control. Only the commands in this file differ. */

import { clusterSecret, fastProgram } from '../../harness/cluster.ts';
import { consulProgram } from '../consul/real-consul.ts';
import type { Daemon, Host } from './network.ts';

export interface Registry {
  readonly name: 'Consul' | 'Manifest';
  /** The server keeps its data in the directory `data` of its host. */
  startServer(host: Host, servers: readonly Host[]): Daemon;
  /** The agent reads the directory `consul.d` of its host. */
  startAgent(host: Host, servers: readonly Host[]): Daemon;
}

/** Both agents get this file, because a host that moves to Manifest keeps the files that Consul needed. */
export const agentSettings = (host: Host, servers: readonly Host[]) => `
data_dir = "${host.directory}/data"
retry_join = ${JSON.stringify(servers.map(({ address }) => address))}
retry_interval = "1s"
disable_update_check = true
`;

export const consul: Registry = {
  name: 'Consul',
  startServer(host, servers) {
    const role = `server = true, bootstrap_expect = ${servers.length}, performance { raft_multiplier = 2 }`;
    return host.start([consulProgram, 'agent', '-hcl', agentSettings(host, servers), '-hcl', role]);
  },
  startAgent: (host) => host.start([consulProgram, 'agent', '-config-dir', 'consul.d']),
};

export const manifestWith = (...serverFlags: readonly string[]): Registry => ({
  name: 'Manifest',
  startServer: (host, servers) =>
    host.start([process.execPath, fastProgram(), 'serve', '--data-dir', 'data', '--dns-port', '8600', ...serverFlags], {
      env: {
        MANIFEST_NODE_ID: host.name,
        MANIFEST_HOST: host.address,
        MANIFEST_SECURE: 'false',
        MANIFEST_CLUSTER_SECRET: clusterSecret,
        MANIFEST_PEERS: servers.map(({ name, address }) => `${name}=${address}:8503`).join(','),
      },
    }),
  startAgent: (host, servers) =>
    host.start([process.execPath, fastProgram(), 'agent', '--config-dir', 'consul.d', '--data-dir', 'agent-data'], {
      env: { MANIFEST_URL: servers.map(({ address }) => `http://${address}:8500`).join(',') },
    }),
});

export const manifest = manifestWith();

export const registries = [consul, manifest];
