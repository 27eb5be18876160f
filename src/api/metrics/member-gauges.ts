/**
 * The help text of each gauge of a member, by its name without `manifest_`. The texts appear in `# HELP` lines and in
 * the table of docs/monitoring.md.
 */
export const memberGauges: Readonly<Record<string, string>> = {
  needs_attention: '1 while "chora-manifest status" has advice',
  raft_has_leader: '1 if this member knows a leader',
  raft_is_leader: '1 if this member is the leader',
  raft_term: 'Current term',
  raft_last_index: 'Last log entry that this member has',
  raft_commit_index: 'Last log entry that this member knows to be committed',
  raft_applied_index: 'Last log entry that this member has applied',
  raft_snapshot_index: 'Last log entry in the snapshot',
  feature_level: 'Feature level of the cluster',
  lease_clock_speed: 'Speed of the lease clock in the last second; 1 is real time',
  lease_clock_slow_since_seconds: 'Since when the lease clock is slow, in seconds since 1970; 0 if it is not',
  expiry_held_since_seconds: 'Since when expiry is held, in seconds since 1970; 0 if it is not',
  watchers: 'Open watches and long polls',
  clock_offset_seconds: 'How far the clock of this member is ahead of the others',
  registered_instances: 'Instances that count for the quota',
  max_instances: 'Quota for instances',
  registered_bytes: 'Estimated memory of the instances',
  max_state_bytes: 'Quota for the memory of the instances',
  stored_keys: "Keys of Consul's API",
  max_keys: 'Quota for the number of keys',
  stored_key_bytes: 'Estimated memory of the keys and their values',
  max_key_bytes: 'Quota for the memory of the keys and their values',
  disk_free_bytes: 'Free space for the data directory; 0 if fewer than 100 inodes are free',
  backup_age_seconds: 'Age of the newest scheduled backup; +Inf before the first one, NaN without --backup-dir',
  backup_interval_seconds: 'Value of --backup-every; NaN without --backup-dir',
  certificate_expires_at_seconds:
    'When the first certificate in the TLS chain expires, in seconds since 1970; NaN without TLS',
  certificate_expiring: '1 if a certificate in the TLS chain expires soon or has expired',
  tokens_expiring: 'Tokens in use that expire soon or have just expired',
  jwt_issuers_without_keys: 'Issuers in --jwt-issuers whose keys this member could not load',
};
