/** Runs Patroni on two machines, and PgBouncer with dnsmasq on a third. Each program knows only 127.0.0.1. */

import { chownSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { toolPath } from '../../harness/tools.ts';
import { patroni, postgresDirectory } from '../programs/patroni.ts';
import { manifest, registries } from './registries.ts';
import { cannotRun, keepLooking, type Machine, Site, stopwatch, until } from './site.ts';

/** PostgreSQL and PgBouncer refuse to run as root, so they run as `nobody`. */
const user = { uid: 65_534, gid: 65_534 };

function startPatroni({ host }: Machine) {
  const home = join(host.directory, 'postgres');
  mkdirSync(home);
  chownSync(home, user.uid, user.gid);
  const at = (port: number) => ({ listen: `0.0.0.0:${port}`, connect_address: `${host.address}:${port}` });
  const file = host.write('patroni.yml', {
    scope: 'db',
    name: host.name,
    consul: { host: '127.0.0.1:8500', register_service: true, service_check_interval: '1s' },
    restapi: at(8008),
    watchdog: { mode: 'off' },
    bootstrap: { dcs: { ttl: 30, loop_wait: 2, retry_timeout: 10 }, initdb: ['no-sync'] },
    postgresql: {
      ...at(5432),
      bin_dir: postgresDirectory,
      data_dir: join(home, 'data'),
      pgpass: join(home, 'pgpass'),
      pg_hba: ['host all all all trust', 'host replication all all trust'],
      authentication: { superuser: { username: 'postgres' }, replication: { username: 'postgres' } },
      parameters: { unix_socket_directories: '', fsync: 'off', dynamic_shared_memory_type: 'mmap' },
      basebackup: ['no-sync', { checkpoint: 'fast' }],
    },
  });
  host.start([patroni, file], { user, env: { HOME: home } });
  return async () => JSON.parse((await host.request('GET', 'http://127.0.0.1:8008/patroni')).text);
}

function startPgBouncer({ host }: Machine): void {
  const forwarding = ['--no-resolv', '--no-hosts', '--server=/consul/127.0.0.1#8600', '--listen-address=127.0.0.1'];
  host.start([toolPath('dnsmasq'), '--no-daemon', '--conf-file=/dev/null', ...forwarding]);
  const settings = [
    '[databases]',
    'postgres = host=primary.db.service.consul',
    '[pgbouncer]',
    'listen_addr = 127.0.0.1',
    'unix_socket_dir =',
    'auth_type = trust',
    `auth_file = ${host.write('users.txt', '"postgres" ""\n')}`,
    `resolv_conf = ${host.write('resolv.conf', 'nameserver 127.0.0.1\n')}`,
    ...['dns_max_ttl', 'dns_nxdomain_ttl', 'server_login_retry'].map((name) => `${name} = 1`),
    ...['server_connect_timeout', 'query_timeout', 'client_login_timeout'].map((name) => `${name} = 5`),
  ];
  host.start([toolPath('pgbouncer'), host.write('pgbouncer.ini', `${settings.join('\n')}\n`)], { user });
}

/** Returns the address of the PostgreSQL behind a local port if it accepts writes, and otherwise an empty text. */
function writerBehind({ host }: Machine, port: number): Promise<string> {
  const query = 'select host(inet_server_addr()) where not pg_is_in_recovery()';
  return host.run(`${postgresDirectory}/psql`, `postgresql://postgres@127.0.0.1:${port}`, '-XAtc', query).then(
    (output) => output.trim(),
    () => '',
  );
}

test.skipIf(cannotRun('patroni', 'pgbouncer', 'dnsmasq')).for(registries)(
  'with $name, Patroni keeps its primary while each server is killed, and replaces a primary that is cut off',
  { timeout: 900_000 },
  async (registry) => {
    const site = await Site.start(registry);
    const [primary, replica, app] = await Promise.all([
      site.addMachine('db-1', { 'exporter.hcl': 'service { name = "exporter", port = 9187 }' }),
      site.addMachine('db-2'),
      site.addMachine('app-1'),
    ]);
    const stateOfPrimary = startPatroni(primary);
    await app.resolves('primary.db.service.consul', primary);
    startPatroni(replica);
    startPgBouncer(app);
    const reaches = ({ host }: Machine) =>
      until(`PgBouncer to reach ${host.name}`, async () => (await writerBehind(app, 6432)) === host.address);
    await reaches(primary);
    await until('the replica to stream', async () => (await stateOfPrimary()).replication[0].state === 'streaming');
    const { ID: session } = await primary.api('PUT', 'session/create');
    const lock = await app.api('GET', 'kv/service/db/leader');

    const writers = keepLooking(() => writerBehind(app, 6432));
    for (const server of site.servers) {
      await site.killServers([server]);
      // Patroni records this time in each round in which it has reached the registry.
      const killedAt = Date.now() / 1_000;
      await until('Patroni to go on', async () => (await stateOfPrimary()).dcs_last_seen > killedAt + 4);
      await site.startServers([server]);
    }
    await writers.stop();
    expect(new Set(writers.results)).toEqual(new Set([primary.host.address]));
    expect(await app.api('GET', 'kv/service/db/leader')).toEqual(lock);
    expect(await app.api('GET', `session/info/${session}`)).toMatchObject([{ Node: 'db-1' }]);
    expect(await app.dig('exporter.service.consul')).toEqual([primary.host.address]);

    await site.network.cut(primary.host);
    const secondsUntil = stopwatch();
    const names = ['exporter.service.consul', 'primary.db.service.consul'];
    const isUnlisted = async () =>
      !(await Promise.all(names.map((name) => app.dig(name)))).flat().includes(primary.host.address);
    const hasEnded = async () => (await app.api('GET', `session/info/${session}`)).length === 0;
    const [leavesDns, sessionEnds, primaryStops, replicaBegins, pgBouncerFollows] = await Promise.all([
      secondsUntil(until('the services to leave DNS', isUnlisted)),
      secondsUntil(until('the default session to end', hasEnded)),
      secondsUntil(until('the primary to stop', async () => (await writerBehind(primary, 5432)) === '')),
      secondsUntil(until('the replica to be promoted', async () => (await writerBehind(replica, 5432)) !== '')),
      secondsUntil(reaches(replica)),
    ]);
    const seconds = { leavesDns, sessionEnds, primaryStops, replicaBegins, pgBouncerFollows };
    console.log(`${registry.name}, seconds after the cut:`, seconds);
    expect(leavesDns).toBeLessThan(20);
    if (registry === manifest) expect(primaryStops).toBeLessThan(replicaBegins);
  },
);
