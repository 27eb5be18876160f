# "npm run docs" generates this file from the table of options. templates/checks.yaml checks members.env with it.
ignored: "^MANIFEST_(\\w+_)?(SERVICE_(HOST|PORT(_\\w+)?)|PORT_\\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR))?)$"
variables:
  MANIFEST_NODE_ID: {}
  MANIFEST_CLUSTER_ID: {}
  MANIFEST_PEERS: {}
  MANIFEST_JOIN: {"pattern":"^(?i:true|false|yes|no|1|0)$","message":"must be true or false"}
  MANIFEST_ROLE: {"pattern":"^(voter|standby|replica)$","message":"must be one of voter, standby, replica"}
  MANIFEST_REPLACE_AFTER: {"pattern":"^([0-9]+([.][0-9]+)?|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[0.05,31536000],"message":"must be a number of seconds from 0.05 to 31536000; you can also write it with a unit, such as 10s"}
  MANIFEST_REJOIN: {"pattern":"^(?i:true|false|yes|no|1|0)$","message":"must be true or false"}
  MANIFEST_REPLACES: {}
  MANIFEST_DATA_DIR: {}
  MANIFEST_STORAGE: {"pattern":"^(disk|memory|level)$","message":"must be one of disk, memory"}
  MANIFEST_LOG_LEVEL: {"pattern":"^(trace|debug|info|warn|error|fatal|silent)$","message":"must be one of trace, debug, info, warn, error, fatal, silent"}
  MANIFEST_HOST: {}
  MANIFEST_REST_PORT: {"pattern":"^([0-9]+)$","range":[1,65535],"message":"must be a port number from 1 to 65535"}
  MANIFEST_GRPC_PORT: {"pattern":"^([0-9]+)$","range":[1,65535],"message":"must be a port number from 1 to 65535"}
  MANIFEST_PEER_PORT: {"pattern":"^([0-9]+)$","range":[1,65535],"message":"must be a port number from 1 to 65535"}
  MANIFEST_PEER_HOST: {}
  MANIFEST_REST_ADDRESS: {}
  MANIFEST_GRPC_ADDRESS: {}
  MANIFEST_SECURE: {"pattern":"^(?i:true|false|yes|no|1|0)$","message":"must be true or false"}
  MANIFEST_ANONYMOUS: {"pattern":"^(none|read|write)$","message":"must be one of none, read, write"}
  MANIFEST_TLS: {"pattern":"^(auto|off)$","message":"must be one of auto, off"}
  MANIFEST_TLS_CERT: {}
  MANIFEST_TLS_KEY: {}
  MANIFEST_ALLOW_PLAINTEXT: {"pattern":"^(?i:true|false|yes|no|1|0)$","message":"must be true or false"}
  MANIFEST_JWT_ISSUERS: {}
  MANIFEST_AUTH_TOKEN: {}
  MANIFEST_AUTH_TOKEN_FILE: {}
  MANIFEST_CLUSTER_SECRET: {}
  MANIFEST_CLUSTER_SECRET_FILE: {}
  MANIFEST_ALLOWED_HOSTS: {}
  MANIFEST_HEARTBEAT_INTERVAL: {"pattern":"^([0-9]+([.][0-9]+)?|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[0.05,31536000],"message":"must be a number of seconds from 0.05 to 31536000; you can also write it with a unit, such as 10s"}
  MANIFEST_UNHEALTHY_AFTER: {"pattern":"^([0-9]+([.][0-9]+)?|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[0.05,31536000],"message":"must be a number of seconds from 0.05 to 31536000; you can also write it with a unit, such as 10s"}
  MANIFEST_REMOVE_AFTER: {"pattern":"^([0-9]+([.][0-9]+)?|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[0.05,31536000],"message":"must be a number of seconds from 0.05 to 31536000; you can also write it with a unit, such as 10s"}
  MANIFEST_MASS_SILENCE_GRACE: {"pattern":"^([0-9]+|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[0,86400],"message":"must be a whole number of seconds from 0 to 86400; you can also write it with a unit, such as 10s"}
  MANIFEST_TTL_MIN: {"pattern":"^([0-9]+([.][0-9]+)?|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[0.05,31536000],"message":"must be a number of seconds from 0.05 to 31536000; you can also write it with a unit, such as 10s"}
  MANIFEST_TTL_MAX: {"pattern":"^([0-9]+([.][0-9]+)?|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[0.05,31536000],"message":"must be a number of seconds from 0.05 to 31536000; you can also write it with a unit, such as 10s"}
  MANIFEST_VALIDATE_DEPENDENCIES: {"pattern":"^(?i:true|false|yes|no|1|0)$","message":"must be true or false"}
  MANIFEST_CHECK_ALLOW: {}
  MANIFEST_CHECK_ONLY: {}
  MANIFEST_TRUSTED_PROXIES: {}
  MANIFEST_DNS_PORT: {"pattern":"^([0-9]+)$","range":[1,65535],"message":"must be a port number from 1 to 65535"}
  MANIFEST_DNS_ALLOW: {}
  MANIFEST_DATACENTER: {}
  MANIFEST_DEFAULT_ENVIRONMENT: {"pattern":"^(?i:development|dev|staging|stage|production|prod|(staging|development)-[a-z0-9]([a-z0-9-]*[a-z0-9])?|[a-z0-9]([a-z0-9-]*[a-z0-9])?-on-(staging|development)(-[a-z0-9]([a-z0-9-]*[a-z0-9])?)?)$","message":"must be \"development\", \"staging\", \"production\" or a further environment such as \"staging-qa\" or \"pr-12-on-staging\""}
  MANIFEST_CONSUL_IDS: {"pattern":"^(agent|cluster)$","message":"must be one of agent, cluster"}
  MANIFEST_TICK_MS: {"pattern":"^([0-9]+|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[1,100],"message":"must be a whole number of milliseconds from 1 to 100; you can also write it with a unit, such as 50ms"}
  MANIFEST_RAFT_HEARTBEAT_MS: {"pattern":"^([0-9]+|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[1,600000],"message":"must be a whole number of milliseconds from 1 to 600000; you can also write it with a unit, such as 50ms"}
  MANIFEST_ELECTION_TIMEOUT_MS: {"pattern":"^([0-9]+|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[1,600000],"message":"must be a whole number of milliseconds from 1 to 600000; you can also write it with a unit, such as 50ms"}
  MANIFEST_SNAPSHOT_EVERY_ENTRIES: {"pattern":"^([0-9]+)$","range":[1,1000000000],"message":"must be a whole number of log entries from 1 to 1000000000"}
  MANIFEST_SNAPSHOT_EVERY_BYTES: {"pattern":"^([0-9]+)$","range":[1,1000000000000],"message":"must be a whole number of bytes from 1 to 1000000000000"}
  MANIFEST_KEEP_ENTRIES: {"pattern":"^([0-9]+)$","range":[1,1000000000],"message":"must be a whole number of log entries from 1 to 1000000000"}
  MANIFEST_HISTORY_DAYS: {"pattern":"^([0-9]+|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[1,36500],"message":"must be a whole number of days from 1 to 36500; you can also write it with a unit, such as 7d"}
  MANIFEST_HISTORY_MAX_BYTES: {"pattern":"^([0-9]+)$","range":[16777216,1000000000000],"message":"must be a whole number of bytes from 16777216 to 1000000000000"}
  MANIFEST_BACKUP_DIR: {}
  MANIFEST_BACKUP_EVERY: {"pattern":"^([0-9]+|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[1,31536000],"message":"must be a whole number of seconds from 1 to 31536000; you can also write it with a unit, such as 10s"}
  MANIFEST_BACKUP_KEEP: {"pattern":"^([0-9]+)$","range":[1,10000],"message":"must be a whole number of backups from 1 to 10000"}
  MANIFEST_MAX_INSTANCES: {"pattern":"^([0-9]+)$","range":[1,1000000000],"message":"must be a whole number of instances from 1 to 1000000000"}
  MANIFEST_MAX_STATE_BYTES: {"pattern":"^([0-9]+)$","range":[1000000,1000000000000],"message":"must be a whole number of bytes from 1000000 to 1000000000000"}
  MANIFEST_MAX_KEYS: {"pattern":"^([0-9]+)$","range":[1,1000000],"message":"must be a whole number of keys from 1 to 1000000"}
  MANIFEST_REQUEST_TIMEOUT_MS: {"pattern":"^([0-9]+|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[1,600000],"message":"must be a whole number of milliseconds from 1 to 600000; you can also write it with a unit, such as 50ms"}
  MANIFEST_LEADER_WAIT_MS: {"pattern":"^([0-9]+|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[1,600000],"message":"must be a whole number of milliseconds from 1 to 600000; you can also write it with a unit, such as 50ms"}
  MANIFEST_MAX_DISK_AGE: {"pattern":"^([0-9]+|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[0,31536000],"message":"must be a whole number of seconds from 0 to 31536000; you can also write it with a unit, such as 10s"}
  MANIFEST_SHUTDOWN_GRACE_MS: {"pattern":"^([0-9]+|([0-9.]+(ns|us|µs|μs|ms|s|m|h|d))+)$","range":[1,600000],"message":"must be a whole number of milliseconds from 1 to 600000; you can also write it with a unit, such as 50ms"}
  MANIFEST_CONFIG: {}
  MANIFEST_URL: {}
  MANIFEST_ENDPOINTS: {}
  MANIFEST_CA_FILE: {}
  MANIFEST_ENVIRONMENT: {}
  MANIFEST_ZONE: {}
  MANIFEST_ADDRESS: {}
