import { defaultRegistryLimits } from '../../state/registry/memories.ts';
import type { OptionName, OptionValues } from './option-table.ts';
import { looksLikeFile } from './secret-files.ts';

const { requestMemoryMs } = defaultRegistryLimits;

/** A rule refuses values that are valid separately, but not together. */
export interface OptionRule {
  readonly involves: readonly OptionName[];
  readonly holds: (values: OptionValues) => boolean;
  /** The error message: what the rule requires, and why. */
  readonly reason: string;
}

export const optionRules: readonly OptionRule[] = [
  {
    involves: ['peers', 'node-id'],
    holds: (values) => values.peers.size === 0 || values.peers.has(values['node-id']),
    reason: 'the peers must name this member too, by its node-id',
  },
  {
    involves: ['join', 'peers'],
    holds: (values) => !values.join || values.peers.size > 1,
    reason:
      'to join a cluster, the peers must name a running member of it, and this member. If this is the only member, omit join',
  },
  {
    involves: ['role', 'join'],
    holds: (values) => values.role === 'voter' || values.join,
    reason: 'a standby or a replica joins a running cluster, so it needs join',
  },
  {
    involves: ['rejoin', 'peers'],
    holds: (values) => !values.rejoin || values.peers.size > 1,
    reason:
      'to rejoin a cluster, the peers must name its other members, and this member. If this is the only member, remove rejoin',
  },
  {
    involves: ['replaces', 'join', 'node-id'],
    holds: (values) => values.replaces === '' || (values.join && values.replaces !== values['node-id']),
    reason: 'a member that replaces another one needs join, and a new node-id',
  },
  {
    involves: ['rest-port', 'grpc-port'],
    holds: (values) => values['rest-port'] !== values['grpc-port'],
    reason: 'REST and gRPC need different ports',
  },
  {
    involves: ['rest-port', 'peer-port'],
    holds: (values) => values['rest-port'] !== values['peer-port'],
    reason: 'REST and the other members need different ports',
  },
  {
    involves: ['grpc-port', 'peer-port'],
    holds: (values) => values['grpc-port'] !== values['peer-port'],
    reason: 'gRPC for clients and the other members need different ports',
  },
  ...(['rest-port', 'grpc-port', 'peer-port'] as const).map(
    (name): OptionRule => ({
      involves: ['dns-port', name],
      holds: (values) => values['dns-port'] !== values[name],
      reason: 'DNS needs its own port',
    }),
  ),
  {
    involves: ['auth-token', 'auth-token-file'],
    holds: (values) => values['auth-token'] === null || values['auth-token-file'] === '',
    reason: 'give the token itself or a file with it, not both',
  },
  {
    involves: ['cluster-secret', 'cluster-secret-file'],
    holds: (values) => values['cluster-secret'] === null || values['cluster-secret-file'] === '',
    reason: 'give the secret itself or a file with it, not both',
  },
  {
    involves: ['tls-cert', 'tls-key'],
    holds: (values) => (values['tls-cert'] === '') === (values['tls-key'] === ''),
    reason: 'give both the certificate and its key',
  },
  {
    involves: ['tls', 'tls-cert'],
    holds: (values) => values.tls !== 'off' || values['tls-cert'] === '',
    reason: 'a certificate turns TLS on; omit either the certificate or tls off',
  },
  ...(['auth-token', 'cluster-secret'] as const).map(
    (name): OptionRule => ({
      involves: [name],
      holds: (values) => !values[name]?.some(looksLikeFile),
      reason: `this value is the name of a file, which others can guess; to use the content of the file, set ${name}-file instead`,
    }),
  ),
  {
    involves: ['heartbeat-interval', 'unhealthy-after'],
    holds: (values) => values['heartbeat-interval'] < values['unhealthy-after'],
    reason: 'heartbeat-interval must be less than unhealthy-after, or instances turn unhealthy between two heartbeats',
  },
  {
    involves: ['unhealthy-after', 'remove-after'],
    holds: (values) => values['unhealthy-after'] < values['remove-after'],
    reason: 'unhealthy-after must be less than remove-after, or instances are removed before they are unhealthy',
  },
  {
    involves: ['ttl-min', 'ttl-max'],
    holds: (values) => values['ttl-min'] <= values['ttl-max'],
    reason: 'ttl-min must not be greater than ttl-max, or no lease time is allowed',
  },
  {
    involves: ['ttl-min', 'heartbeat-interval'],
    holds: (values) => values['ttl-min'] <= values['heartbeat-interval'],
    reason: 'ttl-min must not be greater than heartbeat-interval, or the default lease is itself not allowed',
  },
  {
    involves: ['ttl-max', 'remove-after'],
    holds: (values) => values['remove-after'] <= values['ttl-max'],
    reason: 'ttl-max must not be less than remove-after, or the default lease is itself not allowed',
  },
  {
    involves: ['tick-ms', 'raft-heartbeat-ms'],
    holds: (values) => values['raft-heartbeat-ms'] % values['tick-ms'] === 0,
    reason: 'raft-heartbeat-ms must be a multiple of tick-ms, because timers advance in ticks',
  },
  {
    involves: ['tick-ms', 'election-timeout-ms'],
    holds: (values) => values['election-timeout-ms'] % values['tick-ms'] === 0,
    reason: 'election-timeout-ms must be a multiple of tick-ms, because timers advance in ticks',
  },
  {
    involves: ['raft-heartbeat-ms', 'election-timeout-ms'],
    holds: (values) => values['election-timeout-ms'] >= 3 * values['raft-heartbeat-ms'],
    reason:
      'election-timeout-ms must be at least three times raft-heartbeat-ms, or one lost message starts an election',
  },
  {
    involves: ['leader-wait-ms', 'request-timeout-ms'],
    holds: (values) => values['leader-wait-ms'] <= values['request-timeout-ms'],
    reason: 'leader-wait-ms must not be greater than request-timeout-ms, or requests fail before the wait is over',
  },
  {
    involves: ['request-timeout-ms', 'leader-wait-ms'],
    holds: (values) => values['request-timeout-ms'] + values['leader-wait-ms'] <= requestMemoryMs,
    reason:
      `request-timeout-ms and leader-wait-ms must not be greater than ${requestMemoryMs} together: the registry recognises a ` +
      'repeated write for this time, and would apply a later repetition twice',
  },
];
