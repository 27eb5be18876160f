import type { MemberRole } from '../model/member-role.ts';
import type { AnonymousRight } from '../model/tokens.ts';

/** The validated options of one member. Durations and sizes carry their unit in the name. */
export interface MemberOptions {
  readonly nodeId: string;
  readonly clusterId: string;
  /**
   * Peer address by member, this one included. Sets the members until the cluster is founded, and only their addresses
   * afterwards.
   */
  readonly peers: ReadonlyMap<string, string>;
  /** A new data directory joins the cluster of the other peers. */
  readonly joins: boolean;
  /** The role with which it joins. */
  readonly role: MemberRole;
  readonly replaceAfterSeconds: number;
  /** An empty or damaged data directory takes the place of the lost one. */
  readonly rejoins: boolean;
  /** The member that leaves the cluster when this one gets its vote; empty for none. */
  readonly replaces: string;
  readonly dataDir: string;
  readonly storage: 'disk' | 'memory';
  readonly logLevel: string;
  /** The address to listen on, without brackets when it is an IPv6 address; see `addressOf`. */
  readonly host: string;
  readonly restPort: number;
  readonly grpcPort: number;
  readonly peerPort: number;
  readonly peerHost: string;
  /** Told to clients. */
  readonly restAddress: string;
  readonly grpcAddress: string;
  /** `null`: no DNS. */
  readonly dnsPort: number | null;
  /** This and the next two are lists of networks, with commas between them. */
  readonly dnsAllow: string;
  readonly checkAllow: string;
  readonly trustedProxies: string;
  readonly datacenter: string;
  readonly consulIds: 'agent' | 'cluster';
  /** `security.ts` tells what this and the next three mean together. Empty: not given. */
  readonly secure: boolean;
  readonly anonymous: AnonymousRight | '';
  readonly tls: 'auto' | 'off' | '';
  readonly tlsCert: string;
  readonly tlsKey: string;
  readonly allowsPlaintext: boolean;
  /** A list of `JwtIssuer` in JSON; empty for none. */
  readonly jwtIssuers: string;
  /** They may write every service. */
  readonly authTokens: readonly string[] | null;
  /** This member's certificate is issued from the first, and all are trusted. `null`: peers use plaintext. */
  readonly clusterSecrets: readonly string[] | null;
  /** Host names that web pages may use, besides those in the addresses; see `hostNamesOf`. */
  readonly allowedHosts: readonly string[];
  readonly heartbeatIntervalSeconds: number;
  readonly unhealthyAfterSeconds: number;
  readonly removeAfterSeconds: number;
  readonly ttlMinSeconds: number;
  readonly ttlMaxSeconds: number;
  readonly validateDependencies: boolean;
  readonly tickMs: number;
  readonly raftHeartbeatMs: number;
  readonly electionTimeoutMs: number;
  readonly snapshotEveryEntries: number;
  readonly snapshotEveryBytes: number;
  readonly keepEntries: number;
  readonly historyDays: number;
  readonly historyMaxBytes: number;
  /** Empty: no scheduled backups. */
  readonly backupDir: string;
  readonly backupEverySeconds: number;
  readonly backupKeep: number;
  readonly maxInstances: number;
  /** `null`: a share of the smallest heap in the cluster. */
  readonly maxStateBytes: number | null;
  readonly requestTimeoutMs: number;
  readonly leaderWaitMs: number;
  readonly shutdownGraceMs: number;
  /** Likely mistakes in how the options were written; see `warningsOf`. */
  readonly inputWarnings?: readonly string[];
}
