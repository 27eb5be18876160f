import { z } from 'zod';
import { memberRoles } from '../../shared/model/member-role.ts';
import { discoveryOptions } from './discovery-options.ts';
import * as schema from './option-schemas.ts';
import type { OptionSpec } from './option-spec.ts';
import { peerList } from './peers.ts';
import { securityOptions } from './security/security-options.ts';
import { tuningOptions } from './tuning-options.ts';

export type { OptionSection, OptionSpec } from './option-spec.ts';

/** All options of `chora-manifest serve`. The parser, `--help` and `docs/configuration.md` use this table. */
export const optionTable = [
  {
    name: 'node-id',
    key: 'nodeId',
    inheritance: 'own',
    section: 'The member',
    schema: schema.nodeName,
    fallback: 'node-1',
    placeholder: 'NAME',
    description: 'unique name of this member; cannot be changed or reused',
  },
  {
    name: 'cluster-id',
    key: 'clusterId',
    inheritance: 'inherited',
    section: 'The member',
    schema: schema.clusterName,
    fallback: 'manifest',
    placeholder: 'NAME',
    description: 'name of the cluster; a member rejects members that have another cluster name',
  },
  {
    name: 'peers',
    key: 'peers',
    inheritance: 'own',
    section: 'The member',
    schema: peerList,
    fallback: '',
    placeholder: 'ID=HOST:PORT,…',
    description:
      'name and peer address of every member, including this member; give all members the same list. Default: a cluster with one member',
  },
  {
    name: 'join',
    key: 'joins',
    inheritance: 'own',
    section: 'The member',
    schema: schema.trueOrFalse,
    fallback: 'false',
    placeholder: 'true|false',
    description:
      'join the running cluster of the other peers, instead of founding a new cluster; needs a cluster secret',
  },
  {
    name: 'role',
    key: 'role',
    inheritance: 'own',
    section: 'The member',
    schema: schema.oneOf(memberRoles),
    fallback: 'voter',
    placeholder: 'ROLE',
    description:
      'role with which this member joins: a `voter`, a `standby` that takes the place of a lost voter, or a `replica` that never votes',
  },
  {
    name: 'replace-after',
    key: 'replaceAfterSeconds',
    inheritance: 'inherited',
    section: 'The member',
    schema: schema.seconds,
    fallback: '300',
    placeholder: 'SECONDS',
    description:
      "a standby takes the place of a voter that is silent or stores nothing for this long; the leader's value applies",
  },
  {
    name: 'rejoin',
    key: 'rejoins',
    inheritance: 'inherited',
    section: 'The member',
    schema: schema.trueOrFalse,
    fallback: 'false',
    placeholder: 'true|false',
    description:
      'if the data directory is empty or damaged, join the cluster again under the same name; needs a majority that works without this member',
  },
  {
    name: 'replaces',
    key: 'replaces',
    inheritance: 'own',
    section: 'The member',
    schema: schema.optionalNodeName,
    fallback: '',
    placeholder: 'NAME',
    description: 'with `--join`: the member that leaves the cluster when this member becomes a voter',
  },
  {
    name: 'data-dir',
    key: 'dataDir',
    inheritance: 'own',
    section: 'The member',
    schema: schema.nonEmpty('.manifest/data'),
    fallback: '.manifest/data',
    placeholder: 'DIR',
    description: "directory for this member's data; each member needs a separate directory",
  },
  {
    name: 'storage',
    key: 'storage',
    inheritance: 'own',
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
    inheritance: 'inherited',
    section: 'The member',
    schema: schema.oneOf(['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent']),
    fallback: 'info',
    placeholder: 'LEVEL',
    description: 'trace, debug, info, warn, error, fatal or silent',
  },
  {
    name: 'host',
    key: 'host',
    inheritance: 'own',
    section: 'Addresses',
    schema: schema.listenHost,
    fallback: '127.0.0.1',
    placeholder: 'ADDRESS',
    description: 'address to listen on; 0.0.0.0 accepts connections from other machines',
  },
  {
    name: 'rest-port',
    key: 'restPort',
    inheritance: 'own',
    section: 'Addresses',
    schema: schema.port,
    fallback: '8500',
    placeholder: 'PORT',
    description: 'REST port for clients',
  },
  {
    name: 'grpc-port',
    key: 'grpcPort',
    inheritance: 'own',
    section: 'Addresses',
    schema: schema.port,
    fallback: '8502',
    placeholder: 'PORT',
    description: 'gRPC port for clients',
  },
  {
    name: 'peer-port',
    key: 'peerPort',
    inheritance: 'own',
    section: 'Addresses',
    schema: schema.port,
    fallback: '8503',
    placeholder: 'PORT',
    description:
      'port for connections from other members; a single member opens this port only if it has a cluster secret',
  },
  {
    name: 'peer-host',
    key: 'peerHost',
    inheritance: 'own',
    section: 'Addresses',
    schema: schema.optionalListenHost,
    fallback: '',
    placeholder: 'ADDRESS',
    description: 'address on which this member listens for other members. Default: the value of `--host`',
  },
  {
    name: 'rest-address',
    key: 'restAddress',
    inheritance: 'own',
    section: 'Addresses',
    schema: schema.optionalUrl,
    fallback: '',
    placeholder: 'URL',
    description: 'REST address that this member advertises to clients. Default: from `--host` and `--rest-port`',
  },
  {
    name: 'grpc-address',
    key: 'grpcAddress',
    inheritance: 'own',
    section: 'Addresses',
    schema: schema.optionalHostAndPort,
    fallback: '',
    placeholder: 'HOST:PORT',
    description: 'gRPC address that this member advertises to clients. Default: from `--host` and `--grpc-port`',
  },
  ...securityOptions,
  {
    name: 'heartbeat-interval',
    key: 'heartbeatIntervalSeconds',
    inheritance: 'inherited',
    section: 'Health',
    schema: schema.seconds,
    fallback: '10',
    placeholder: 'SECONDS',
    description: 'default time between two heartbeats of an instance',
  },
  {
    name: 'unhealthy-after',
    key: 'unhealthyAfterSeconds',
    inheritance: 'inherited',
    section: 'Health',
    schema: schema.seconds,
    fallback: '30',
    placeholder: 'SECONDS',
    description: 'default time without a heartbeat after which an instance is unhealthy',
  },
  {
    name: 'remove-after',
    key: 'removeAfterSeconds',
    inheritance: 'inherited',
    section: 'Health',
    schema: schema.seconds,
    fallback: '60',
    placeholder: 'SECONDS',
    description: 'default time without a heartbeat after which an instance is removed',
  },
  {
    name: 'mass-silence-grace',
    key: 'massSilenceGraceSeconds',
    inheritance: 'inherited',
    section: 'Health',
    schema: schema.wholeNumber({ unit: 'seconds', minimum: 0, maximum: 86_400 }),
    fallback: '600',
    placeholder: 'SECONDS',
    description:
      'time for which DNS and xDS keep the last addresses of a name when most hosts stop sending heartbeats together; 0 turns this off',
  },
  {
    name: 'ttl-min',
    key: 'ttlMinSeconds',
    inheritance: 'inherited',
    section: 'Health',
    schema: schema.seconds,
    fallback: '1',
    placeholder: 'SECONDS',
    description: 'shortest heartbeat interval or lease time that a registration may request',
  },
  {
    name: 'ttl-max',
    key: 'ttlMaxSeconds',
    inheritance: 'inherited',
    section: 'Health',
    schema: schema.seconds,
    fallback: '86400',
    placeholder: 'SECONDS',
    description: 'longest heartbeat interval or lease time that a registration may request',
  },
  {
    name: 'validate-dependencies',
    key: 'validateDependencies',
    inheritance: 'inherited',
    section: 'Health',
    schema: schema.trueOrFalse,
    fallback: 'false',
    placeholder: 'true|false',
    description:
      'reject registrations and updates with a dependency that is not registered. Registrations with a `lease_id`, and updates that add no dependency, are not checked',
  },
  ...discoveryOptions,
  ...tuningOptions,
] as const satisfies readonly OptionSpec[];

type Specs = (typeof optionTable)[number];

export type OptionName = Specs['name'];

/** The parsed value of each option. */
export type OptionValues = { readonly [S in Specs as S['name']]: z.output<S['schema']> };

export const variableOf = (optionName: string) => `MANIFEST_${optionName.toUpperCase().replaceAll('-', '_')}`;

/** The variable that names the JSON file with options. */
export const configVariable = 'MANIFEST_CONFIG';

/** Clients and the gateway read these variables. Members ignore them, instead of reporting unknown options. */
export const variablesOfOthers: readonly string[] = [
  'MANIFEST_URL',
  'MANIFEST_ENDPOINTS',
  'MANIFEST_CA_FILE',
  'MANIFEST_ENVIRONMENT',
  'MANIFEST_ZONE',
  'MANIFEST_ADDRESS',
];
