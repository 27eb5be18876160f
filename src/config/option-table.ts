import { z } from 'zod';
import { memberRoles } from '../model/member-role.ts';
import { anonymousRights } from '../model/tokens.ts';
import { jwtIssuers } from './jwt-issuers.ts';
import type { MemberOptions } from './member-options.ts';
import * as schema from './option-schemas.ts';
import { peerList } from './peers.ts';

export type OptionSection =
  | 'The member'
  | 'Addresses'
  | 'Security'
  | 'Health'
  | 'Consensus'
  | 'Snapshots'
  | 'History'
  | 'Backups'
  | 'Quotas'
  | 'Requests';

/** One option of a member. */
export interface OptionSpec {
  /** In kebab case. The command line has `--NAME`, the environment `MANIFEST_NAME`, the file `NAME`. */
  readonly name: string;
  /** Its field in `MemberOptions`; `null` if it sets the value of another option. */
  readonly key: keyof MemberOptions | null;
  readonly section: OptionSection;
  /** Parses the text. */
  readonly schema: z.ZodType<unknown, string>;
  /** The default, as text. */
  readonly fallback: string;
  /** Stands for the value in help texts. Times and sizes have their unit. */
  readonly placeholder: string;
  readonly description: string;
  /** Hidden in errors and logs. */
  readonly secret?: boolean;
}

/** All options of `chora-manifest serve`. The parser, `--help` and `docs/configuration.md` use this table. */
export const optionTable = [
  {
    name: 'node-id',
    key: 'nodeId',
    section: 'The member',
    schema: schema.nodeName,
    fallback: 'node-1',
    placeholder: 'NAME',
    description: 'unique name of this member; cannot be changed or reused',
  },
  {
    name: 'cluster-id',
    key: 'clusterId',
    section: 'The member',
    schema: schema.clusterName,
    fallback: 'manifest',
    placeholder: 'NAME',
    description: 'name of the cluster; members with another name are rejected',
  },
  {
    name: 'peers',
    key: 'peers',
    section: 'The member',
    schema: peerList,
    fallback: '',
    placeholder: 'ID=HOST:PORT,…',
    description:
      'peer addresses of all members, including this one; the same on every member. Default: a cluster with one member',
  },
  {
    name: 'join',
    key: 'joins',
    section: 'The member',
    schema: schema.trueOrFalse,
    fallback: 'false',
    placeholder: 'true|false',
    description: 'join the running cluster of the other peers, instead of founding a new one; needs a cluster secret',
  },
  {
    name: 'role',
    key: 'role',
    section: 'The member',
    schema: schema.oneOf(memberRoles),
    fallback: 'voter',
    placeholder: 'ROLE',
    description:
      'role with which this member joins: a `voter`, a `standby` that replaces a lost voter, or a `replica` that never votes',
  },
  {
    name: 'replace-after',
    key: 'replaceAfterSeconds',
    section: 'The member',
    schema: schema.seconds,
    fallback: '300',
    placeholder: 'SECONDS',
    description: 'a standby replaces a voter that has not responded for this time; the value of the leader counts',
  },
  {
    name: 'rejoin',
    key: 'rejoins',
    section: 'The member',
    schema: schema.trueOrFalse,
    fallback: 'false',
    placeholder: 'true|false',
    description:
      'with an empty or damaged data directory, join the cluster again under the same name if a majority works without this member',
  },
  {
    name: 'replaces',
    key: 'replaces',
    section: 'The member',
    schema: schema.optionalNodeName,
    fallback: '',
    placeholder: 'NAME',
    description: 'with join: the member that leaves the cluster when this one gets its vote',
  },
  {
    name: 'data-dir',
    key: 'dataDir',
    section: 'The member',
    schema: schema.nonEmpty('.manifest/data'),
    fallback: '.manifest/data',
    placeholder: 'DIR',
    description: 'directory for the data of this member; each member needs its own',
  },
  {
    name: 'storage',
    key: 'storage',
    section: 'The member',
    // `level` is the earlier name of `disk`.
    schema: z.preprocess((kind) => (kind === 'level' ? 'disk' : kind), schema.oneOf(['disk', 'memory'])),
    fallback: 'disk',
    placeholder: 'KIND',
    description:
      '`disk` keeps data in the data directory. `memory` loses all data when the member stops; use it only for tests',
  },
  {
    name: 'log-level',
    key: 'logLevel',
    section: 'The member',
    schema: schema.oneOf(['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent']),
    fallback: 'info',
    placeholder: 'LEVEL',
    description: 'trace, debug, info, warn, error, fatal or silent',
  },
  {
    name: 'host',
    key: 'host',
    section: 'Addresses',
    schema: schema.listenHost,
    fallback: '127.0.0.1',
    placeholder: 'ADDRESS',
    description: 'address to listen on; 0.0.0.0 accepts connections from other machines',
  },
  {
    name: 'rest-port',
    key: 'restPort',
    section: 'Addresses',
    schema: schema.port,
    fallback: '8500',
    placeholder: 'PORT',
    description: 'REST port for clients',
  },
  {
    name: 'grpc-port',
    key: 'grpcPort',
    section: 'Addresses',
    schema: schema.port,
    fallback: '8502',
    placeholder: 'PORT',
    description: 'gRPC port for clients',
  },
  {
    name: 'peer-port',
    key: 'peerPort',
    section: 'Addresses',
    schema: schema.port,
    fallback: '8503',
    placeholder: 'PORT',
    description: 'port for the other members; a single member opens it only if it has a cluster secret',
  },
  {
    name: 'peer-host',
    key: 'peerHost',
    section: 'Addresses',
    schema: schema.optionalListenHost,
    fallback: '',
    placeholder: 'ADDRESS',
    description: 'address to listen on for the other members. Default: same as host',
  },
  {
    name: 'rest-address',
    key: 'restAddress',
    section: 'Addresses',
    schema: schema.optionalUrl,
    fallback: '',
    placeholder: 'URL',
    description: 'REST address that clients use to reach this member. Default: host and rest-port',
  },
  {
    name: 'grpc-address',
    key: 'grpcAddress',
    section: 'Addresses',
    schema: schema.optionalHostAndPort,
    fallback: '',
    placeholder: 'HOST:PORT',
    description: 'gRPC address that clients use to reach this member. Default: host and grpc-port',
  },
  {
    name: 'secure',
    key: 'secure',
    section: 'Security',
    schema: schema.trueOrFalse,
    fallback: 'false',
    placeholder: 'true|false',
    description: 'TLS for clients, and no access without a token: short for tls `auto` and anonymous `none`',
  },
  {
    name: 'anonymous',
    key: 'anonymous',
    section: 'Security',
    schema: schema.optionalOneOf(anonymousRights),
    fallback: '',
    placeholder: 'none|read|write',
    description: 'what clients without a token may do. Default: `write`; `read` with auth-token; `none` with secure',
  },
  {
    name: 'tls',
    key: 'tls',
    section: 'Security',
    schema: schema.optionalOneOf(['auto', 'off']),
    fallback: '',
    placeholder: 'auto|off',
    description:
      '`auto`: TLS for clients, with a certificate from the CA that `chora-manifest ca` prints. Default: `auto` with secure',
  },
  {
    name: 'tls-cert',
    key: 'tlsCert',
    section: 'Security',
    schema: schema.path,
    fallback: '',
    placeholder: 'FILE',
    description: 'your own certificate for the client ports, with its chain, in PEM. It is read again when it changes',
  },
  {
    name: 'tls-key',
    key: 'tlsKey',
    section: 'Security',
    schema: schema.path,
    fallback: '',
    placeholder: 'FILE',
    description: 'private key of tls-cert, in PEM',
  },
  {
    name: 'allow-plaintext',
    key: 'allowsPlaintext',
    section: 'Security',
    schema: schema.trueOrFalse,
    fallback: 'false',
    placeholder: 'true|false',
    description: 'with TLS: also serve clients without it, while they switch',
  },
  {
    name: 'jwt-issuers',
    key: 'jwtIssuers',
    section: 'Security',
    schema: jwtIssuers,
    fallback: '',
    placeholder: 'JSON',
    description: 'platforms whose tokens (JWT) workloads can use, and their rights; see docs/access.md',
  },
  {
    name: 'auth-token',
    key: 'authTokens',
    section: 'Security',
    schema: schema.token,
    fallback: '',
    placeholder: 'TOKEN',
    description:
      'shared token that may write every service. Without it, secure or anonymous, anybody can write. Other users of this machine can see a token on the command line, so prefer auth-token-file',
    secret: true,
  },
  {
    name: 'auth-token-file',
    key: null,
    section: 'Security',
    schema: schema.path,
    fallback: '',
    placeholder: 'FILE',
    description: 'file that contains auth-token. To replace the token, add the new one as a second line',
  },
  {
    name: 'cluster-secret',
    key: 'clusterSecrets',
    section: 'Security',
    schema: schema.clusterSecret,
    fallback: '',
    placeholder: 'SECRET',
    description:
      'shared secret with which members authenticate each other. Required if members run on different machines. Create it with `chora-manifest secret`',
    secret: true,
  },
  {
    name: 'cluster-secret-file',
    key: null,
    section: 'Security',
    schema: schema.path,
    fallback: '',
    placeholder: 'FILE',
    description: 'file that contains cluster-secret. To replace the secret, add the new one as a second line',
  },
  {
    name: 'allowed-hosts',
    key: 'allowedHosts',
    section: 'Security',
    schema: schema.hostNames,
    fallback: '',
    placeholder: 'NAME,…',
    description:
      'other host names under which browsers reach this member. IP addresses, localhost and the addresses of this member always work',
  },
  {
    name: 'heartbeat-interval',
    key: 'heartbeatIntervalSeconds',
    section: 'Health',
    schema: schema.seconds,
    fallback: '10',
    placeholder: 'SECONDS',
    description: 'time between the heartbeats of an instance',
  },
  {
    name: 'unhealthy-after',
    key: 'unhealthyAfterSeconds',
    section: 'Health',
    schema: schema.seconds,
    fallback: '30',
    placeholder: 'SECONDS',
    description: 'an instance is unhealthy after this time without a heartbeat',
  },
  {
    name: 'remove-after',
    key: 'removeAfterSeconds',
    section: 'Health',
    schema: schema.seconds,
    fallback: '60',
    placeholder: 'SECONDS',
    description: 'an instance is removed after this time without a heartbeat',
  },
  {
    name: 'ttl-min',
    key: 'ttlMinSeconds',
    section: 'Health',
    schema: schema.seconds,
    fallback: '1',
    placeholder: 'SECONDS',
    description: 'shortest time that an instance can request for the three times above',
  },
  {
    name: 'ttl-max',
    key: 'ttlMaxSeconds',
    section: 'Health',
    schema: schema.seconds,
    fallback: '86400',
    placeholder: 'SECONDS',
    description: 'longest time that an instance can request for them',
  },
  {
    name: 'validate-dependencies',
    key: 'validateDependencies',
    section: 'Health',
    schema: schema.trueOrFalse,
    fallback: 'false',
    placeholder: 'true|false',
    description:
      'reject registrations and updates with a dependency that is not registered. Registrations with a `lease_id`, and updates that add no dependency, are not checked',
  },
  {
    name: 'tick-ms',
    key: 'tickMs',
    section: 'Consensus',
    // A much longer gap between two ticks counts as a pause, in which leases do not run (`maxTickCreditMs`).
    schema: schema.wholeNumber({ unit: 'milliseconds', minimum: 1, maximum: 100 }),
    fallback: '50',
    placeholder: 'MS',
    description: 'resolution of all Raft timers; at most 100',
  },
  {
    name: 'raft-heartbeat-ms',
    key: 'raftHeartbeatMs',
    section: 'Consensus',
    schema: schema.milliseconds,
    fallback: '100',
    placeholder: 'MS',
    description: 'time between the heartbeats of the leader to the other members',
  },
  {
    name: 'election-timeout-ms',
    key: 'electionTimeoutMs',
    section: 'Consensus',
    schema: schema.milliseconds,
    fallback: '500',
    placeholder: 'MS',
    description: 'a member starts an election after one to two times this time without a leader',
  },
  {
    name: 'snapshot-every-entries',
    key: 'snapshotEveryEntries',
    section: 'Snapshots',
    schema: schema.wholeNumber({ unit: 'log entries', minimum: 1, maximum: 1_000_000_000 }),
    fallback: '50000',
    placeholder: 'COUNT',
    description: 'take a snapshot after this many log entries, or after as many as there are instances if that is more',
  },
  {
    name: 'snapshot-every-bytes',
    key: 'snapshotEveryBytes',
    section: 'Snapshots',
    schema: schema.wholeNumber({ unit: 'bytes', minimum: 1, maximum: 1_000_000_000_000 }),
    fallback: '67108864',
    placeholder: 'BYTES',
    description: 'take a snapshot after this many bytes of log, or after the size of the last snapshot if that is more',
  },
  {
    name: 'keep-entries',
    key: 'keepEntries',
    section: 'Snapshots',
    schema: schema.wholeNumber({ unit: 'log entries', minimum: 1, maximum: 1_000_000_000 }),
    fallback: '5000',
    placeholder: 'COUNT',
    description: 'log entries to keep after a snapshot, so that a slow member does not need the whole snapshot',
  },
  {
    name: 'history-days',
    key: 'historyDays',
    section: 'History',
    schema: schema.wholeNumber({ unit: 'days', minimum: 1, maximum: 36_500 }),
    fallback: '30',
    placeholder: 'DAYS',
    description: 'how long this member keeps past changes on its disk',
  },
  {
    name: 'history-max-bytes',
    key: 'historyMaxBytes',
    section: 'History',
    schema: schema.wholeNumber({ unit: 'bytes', minimum: 16 * 1024 ** 2, maximum: 1_000_000_000_000 }),
    fallback: '1073741824',
    placeholder: 'BYTES',
    description: 'most disk space for past changes; the oldest ones are deleted first',
  },
  {
    name: 'backup-dir',
    key: 'backupDir',
    section: 'Backups',
    schema: schema.path,
    fallback: '',
    placeholder: 'DIR',
    description: 'directory for scheduled backups, on another disk than the data directory. Default: no backups',
  },
  {
    name: 'backup-every',
    key: 'backupEverySeconds',
    section: 'Backups',
    schema: schema.wholeNumber({ unit: 'seconds', minimum: 1, maximum: 31_536_000 }),
    fallback: '3600',
    placeholder: 'SECONDS',
    description: 'time between two scheduled backups',
  },
  {
    name: 'backup-keep',
    key: 'backupKeep',
    section: 'Backups',
    schema: schema.wholeNumber({ unit: 'backups', minimum: 1, maximum: 10_000 }),
    fallback: '24',
    placeholder: 'COUNT',
    description: 'scheduled backups to keep; this member deletes its older ones',
  },
  {
    name: 'max-instances',
    key: 'maxInstances',
    section: 'Quotas',
    schema: schema.wholeNumber({ unit: 'instances', minimum: 1, maximum: 1_000_000_000 }),
    fallback: '2000000',
    placeholder: 'COUNT',
    description: 'most instances in the cluster. Further registrations get 429. Use the same value on all members',
  },
  {
    name: 'max-state-bytes',
    key: 'maxStateBytes',
    section: 'Quotas',
    schema: schema.optionalWholeNumber({ unit: 'bytes', minimum: 1_000_000, maximum: 1_000_000_000_000 }),
    fallback: '',
    placeholder: 'BYTES',
    description:
      'most memory for registrations (estimated). Further registrations get 429. Default: a quarter of the smallest heap limit in the cluster',
  },
  {
    name: 'request-timeout-ms',
    key: 'requestTimeoutMs',
    section: 'Requests',
    schema: schema.milliseconds,
    fallback: '5000',
    placeholder: 'MS',
    description: 'time limit for a request',
  },
  {
    name: 'leader-wait-ms',
    key: 'leaderWaitMs',
    section: 'Requests',
    schema: schema.milliseconds,
    fallback: '1500',
    placeholder: 'MS',
    description: 'how long a request waits for a leader before it fails',
  },
  {
    name: 'shutdown-grace-ms',
    key: 'shutdownGraceMs',
    section: 'Requests',
    schema: schema.milliseconds,
    fallback: '10000',
    placeholder: 'MS',
    description: 'time limit for a clean shutdown; then the process ends at once',
  },
] as const satisfies readonly OptionSpec[];

type Specs = (typeof optionTable)[number];

export type OptionName = Specs['name'];

/** The parsed value of each option. */
export type OptionValues = { readonly [S in Specs as S['name']]: z.output<S['schema']> };

export const variableOf = (optionName: string) => `MANIFEST_${optionName.toUpperCase().replaceAll('-', '_')}`;

/** The variable that names the JSON file with options. */
export const configVariable = 'MANIFEST_CONFIG';

/** Variables of clients and of the gateway, which members ignore. */
export const variablesOfOthers: readonly string[] = ['MANIFEST_URL', 'MANIFEST_ENDPOINTS', 'MANIFEST_CA_FILE'];
