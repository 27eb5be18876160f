import { execFileSync } from 'node:child_process';
import { chownSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { freePorts } from '../../harness/cluster.ts';
import { toolPath } from '../../harness/tools.ts';
import { startProgram, temporaryDirectory } from './program.ts';

export const patroni = toolPath('patroni');
export const postgresDirectory = '/usr/lib/postgresql/15/bin';

export interface PatroniNode {
  readonly name: string;
  /** The position of the member that this node uses. */
  readonly member: number;
  readonly url: string;
  readonly postgresPort: number;
  /** Changes settings in the configuration file, and lets Patroni read the file again. */
  reload(settings: object): void;
}

/** @param shown settings from the manual, which replace those of a registry without TLS and tokens */
export async function startPatroni(
  name: string,
  member: number,
  memberUrl: string,
  shown: object = {},
): Promise<PatroniNode> {
  const [restPort = 0, postgresPort = 0] = await freePorts(2);
  const directory = temporaryDirectory();
  const at = (port: number) => ({ listen: `127.0.0.1:${port}`, connect_address: `127.0.0.1:${port}` });
  const configuration = {
    scope: 'db',
    name,
    consul: { host: new URL(memberUrl).host, register_service: true },
    restapi: at(restPort),
    watchdog: { mode: 'off' },
    bootstrap: {
      dcs: { ttl: 30, loop_wait: 2, retry_timeout: 10, postgresql: { use_pg_rewind: true } },
      initdb: ['no-sync', 'data-checksums', { auth: 'trust' }],
    },
    postgresql: {
      ...at(postgresPort),
      bin_dir: postgresDirectory,
      data_dir: join(directory, 'data'),
      pgpass: join(directory, 'pgpass'),
      authentication: { superuser: { username: 'postgres' }, replication: { username: 'postgres' } },
      parameters: { unix_socket_directories: '', fsync: 'off' },
      basebackup: ['no-sync', { checkpoint: 'fast' }],
    },
    ...shown,
  };
  const file = join(directory, 'patroni.yml');
  writeFileSync(file, JSON.stringify(configuration));
  const user = unprivilegedUser();
  if (user) chownSync(directory, user.uid, user.gid);
  const child = startProgram(patroni, [file], {
    ...user,
    cwd: directory,
    env: { PATH: '/usr/bin:/bin', HOME: directory },
  });
  const reload = (settings: object) => {
    writeFileSync(file, JSON.stringify({ ...configuration, ...settings }));
    child.kill('SIGHUP');
  };
  return { name, member, url: `http://127.0.0.1:${restPort}`, postgresPort, reload };
}

/** PostgreSQL refuses to run as root. */
function unprivilegedUser(): { uid: number; gid: number } | undefined {
  if (process.getuid?.() !== 0) return undefined;
  const idOf = (flag: string) => Number(execFileSync('id', [flag, 'nobody'], { encoding: 'utf8' }));
  return { uid: idOf('-u'), gid: idOf('-g') };
}

/**
 * Asks PostgreSQL itself, because Patroni may be wrong about it. The server reports `in_hot_standby` when a connection
 * starts, so no query is needed.
 */
export async function acceptsWrites({ postgresPort }: PatroniNode): Promise<boolean> {
  const startup = Buffer.from('\0\0\0\0\0\x03\0\0user\0postgres\0\0');
  startup.writeInt32BE(startup.length);
  const socket = connect(postgresPort, '127.0.0.1');
  socket.write(startup);
  let received = '';
  try {
    for await (const bytes of socket) {
      received += bytes;
      const [, isStandby] = /in_hot_standby\0(on|off)\0/.exec(received) ?? [];
      if (isStandby) return isStandby === 'off';
    }
  } catch {
    // A server that is down accepts no writes.
  }
  return false;
}
