import type { Phrase } from '../base/text/phrases.ts';
import type { Environment, Status } from '../replicated/records.ts';
import type { ServiceFact } from './causes/service-facts.ts';
import type { NotChecked } from './checks/not-checked.ts';
import type { NodeProblem } from './nodes/node-problems.ts';
import type { DrainedInstance, Unserved, Verdict, VerdictState } from './verdict.ts';

export type { Unserved };

/**
 * The verdict decides whether a service has a problem. The kind says which of its instances are affected:
 *
 * - `missing`: it has no instance, and other services depend on it, or did until they expired.
 * - `down`: it has instances, but none is up.
 * - `unhealthy`: some of its instances are unhealthy.
 * - `expired`: in the last hour, instances crashed or were removed for missing heartbeats or a failing check, and
 *   were not replaced.
 * - `flapping`: its instances fail again and again, with 3 successive failures in 15 minutes.
 * - `unserved`: it has none of these problems, but an interface such as DNS returns no instance of it, for example
 *   because all instances are draining. This also applies if it has candidates, and none of them can lead.
 * - `below_minimum`: it has none of these problems, but fewer instances serve than its `min_up` asks for, or a restart is
 *   overdue.
 * - `failing_calls`: it has none of these problems, but callers report that calls to it, or its own calls, fail.
 */
export type ProblemKind =
  | 'missing'
  | 'down'
  | 'unhealthy'
  | 'expired'
  | 'flapping'
  | 'unserved'
  | 'below_minimum'
  | 'failing_calls';

/** The instance counts of a service in one environment. */
export interface EnvironmentCounts extends Pick<Problem, 'instances' | 'instances_up' | 'instances_expired'> {
  readonly environment: Environment;
}

/** A service that needs attention in the environment of its verdict. All counts and names are those in that environment. */
export interface Problem {
  readonly service: string;
  readonly kind: ProblemKind;
  /** Whether the service is up. */
  readonly verdict: Verdict;
  /** The current facts about the service. Only the 100 worst problems have them. */
  readonly facts?: readonly ServiceFact[] | undefined;
  readonly instances: number;
  readonly instances_up: number;
  /** Instances that crashed or expired in the last hour, and were not replaced. */
  readonly instances_expired: number;
  /**
   * The instance counts for the environment of the verdict and each of its others, with production first. Instances without an environment are not counted
   * here.
   */
  readonly environments: readonly EnvironmentCounts[];
  /** Ids of the instances with the problem, at most 10. */
  readonly affected: readonly string[];
  readonly affected_total: number;
  /**
   * Present if an interface such as DNS returns no instance of the service, although not all instances are unhealthy.
   */
  readonly unserved?: Unserved | undefined;
  /**
   * When the problem began: the time at which the first instance failed, or the last instance if none is up. It is
   * `null` if the history has no such change.
   */
  readonly since: string | null;
  /** When the next unhealthy instance will be removed unless it sends a heartbeat; `null` if there is none. */
  readonly removal_at: string | null;
  /**
   * At most 10 services that depend directly on this service. They are broken if it has no instance that is up, and
   * otherwise at risk. The list includes services whose last instances expired in the last hour, because this service
   * may have caused their failure.
   */
  readonly dependents: readonly string[];
  readonly dependents_total: number;
  /** The last instance that the service had, if it has none now; otherwise, or if that instance is unknown, `null`. */
  readonly last_seen: {
    readonly id: string;
    /** A name for people, such as "web on h1". Only the instance of a host agent has one. */
    readonly label?: string | undefined;
    readonly version: string;
    readonly at: string;
  } | null;
  /**
   * The number of instances that served over the last 30 minutes: the first value, and the latest 60 changes.
   */
  readonly up_history: readonly { readonly at: string; readonly up: number }[];
}

/** A region in which most instances have failed, across at least three services, while the other regions do better. */
export interface FailedRegion {
  /** The value of `metadata.region` in the instances. */
  readonly region: string;
  /** Instances that are unhealthy, or were removed in the last hour for missing heartbeats or a failing check, and were not replaced. */
  readonly instances: number;
  /** The number of instances in the region that have not failed. */
  readonly instances_left: number;
  /** Number of services that the failed instances belong to. */
  readonly services: number;
  /** When half of the failed instances had become unhealthy; `null` if that is unknown. */
  readonly since: string | null;
}

/** Says why a service is below its `min_up` in an environment, or that its minimum blocks every drain. */
export interface MinimumNote extends Phrase {
  readonly service: string;
  /** The field is absent if the service names no environment. */
  readonly environment?: Environment | undefined;
}

/** A node that is drained, or that its agent has put into maintenance. */
export interface DrainedNode extends Phrase {
  readonly node: string;
  /** Since when and why the node is drained, in words that follow its name. */
  readonly text: string;
}

/** Instances that fell silent together, and so probably have one cause. */
export interface Silence {
  /** What the instances share, and where to look, in a sentence for people. */
  readonly text: string;
  readonly since: string;
  readonly instances: number;
  /** The list has at most 100 of the affected services. */
  readonly services: readonly string[];
  /** The list has at most 100 of the nodes whose agents fell silent. The field is absent without any. */
  readonly silent_nodes?: readonly string[] | undefined;
}

/** States the count and the facts of a service that needs no attention, but has a large or repeated loss, a start or failing calls. */
export type ServiceNote = MinimumNote;

/** An environment or a preview that has an instance or a problem. */
export interface EnvironmentState {
  readonly environment: Environment;
  /** The number of its own services that are in trouble. */
  readonly problems: number;
}

/** What is registered, and what needs attention. The counts of instances count the ids of one process once. */
export interface Overview {
  /** The environment that the query has named. The field is absent if the overview covers all environments. */
  readonly environment?: Environment | undefined;
  /** The list has all environments, whatever the query has named, with production first. The field is absent without any. */
  readonly environments?: readonly EnvironmentState[] | undefined;
  /** Time of this overview, by the clock of the leader. */
  readonly at: string;
  readonly services: number;
  /** The number of services that have no instance, although other services depend on them or did until they expired. */
  readonly services_missing: number;
  readonly instances: number;
  readonly instances_up: number;
  readonly instances_unhealthy: number;
  readonly instances_unknown: number;
  /** The number of instances that are up or presumed up, and do not drain. */
  readonly instances_serving?: number | undefined;
  /** The list has at most 10 drained instances, without those that only drain with their node. This field and the total are absent without any. */
  readonly drained_instances?: readonly DrainedInstance[] | undefined;
  readonly drained_instances_total?: number | undefined;
  /** The list has at most 10 groups, with the largest first. A single silent node is in `node_problems`. The field is absent without any. */
  readonly silences?: readonly Silence[] | undefined;
  /** The list has at most 10 notes, sorted by service. This field and the total are absent without notes. */
  readonly service_notes?: readonly ServiceNote[] | undefined;
  readonly service_notes_total?: number | undefined;
  /** The list has at most 10 long-running services whose instances have all stopped cleanly. They raise no alarm. */
  readonly vanished_services?: readonly ServiceNote[] | undefined;
  readonly vanished_services_total?: number | undefined;
  /** The instances that the problems and the vanished services lack, and that `instances` omits because they are not listed. */
  readonly instances_lost?: number | undefined;
  /** The field is absent if every serving instance has heartbeats or a check of its own. */
  readonly not_checked?: NotChecked | undefined;
  /** The number of previews that have an instance. The field is absent without any. */
  readonly previews_total?: number | undefined;
  /** The list has at most 10 failed regions. The region with the most failed instances comes first. */
  readonly failed_regions: readonly FailedRegion[];
  /**
   * At most 10 nodes that need attention. The node on which the most services lost an instance comes first. This field
   * and the total are absent while no node needs attention.
   */
  readonly node_problems?: readonly NodeProblem[] | undefined;
  readonly node_problems_total?: number | undefined;
  /** The list has at most 10 drained nodes, with the oldest drain first. This field and the total are absent while no node is drained. */
  readonly drained_nodes?: readonly DrainedNode[] | undefined;
  readonly drained_nodes_total?: number | undefined;
  /** The list has at most 10 notes, with the services below their minimum first. This field and the total are absent without notes. */
  readonly minimum_notes?: readonly MinimumNote[] | undefined;
  readonly minimum_notes_total?: number | undefined;
  /**
   * At most 10,000 problems. The 100 worst come first, sorted by severity. The others have only their kind and their
   * counts.
   */
  readonly problems: readonly Problem[];
  readonly problems_total: number;
  /**
   * `problems` lacks instances that were removed before this time. It is `null` if the member knows the whole last
   * hour.
   */
  readonly failures_known_since: string | null;
}

/** One result of a text search. */
export interface SearchHit {
  readonly kind: 'service' | 'instance' | 'tag' | 'owner' | 'region';
  /** The service or the instance's service; absent for tags, owners and regions. */
  readonly service?: string | undefined;
  readonly instance?: string | undefined;
  /** The text that matches: a name, an id, an address, a version, a tag, an owner or a region. */
  readonly match: string;
  /** The status of the service or instance. It is absent for tags, owners, regions, and services without instances. */
  readonly status?: Status | undefined;
  /** Number of services with this tag, owner or region. */
  readonly services?: number | undefined;
}

export interface SearchQuery {
  /** The text to find in a name, id, address, version, tag, owner or region. */
  readonly text: string;
  /** The maximum number of hits, from 1 to 100. The default is 10. */
  readonly limit?: number | undefined;
}

/** A watch, long poll or xDS stream that includes a service. */
export interface WatcherRecord {
  /** The member that serves the watch or long poll. */
  readonly member: string;
  /** IPv4 address of the client, or the first 64 bits of its IPv6 address. */
  readonly client: string;
  /** When the watch or this long poll began. */
  readonly since: string;
  /** It is `xds` for a gRPC client that follows the service through xDS, and absent for a watch or a long poll. */
  readonly kind?: 'xds' | undefined;
  /** How an xDS client describes itself: its node id and its gRPC library, in at most 200 characters. */
  readonly agent?: string | undefined;
}

/** What the metrics report about a service in one environment. */
export interface ServiceState {
  readonly service: string;
  /** Instances without an environment count as production. */
  readonly environment: Environment;
  readonly state: VerdictState;
  readonly minUp: number | undefined;
  readonly instances: Readonly<Record<'serving' | 'draining' | 'starting' | 'unknown' | 'failed', number>>;
}

export interface NodeState {
  readonly node: string;
  readonly state: 'up' | 'unknown' | 'down';
  readonly isDraining: boolean;
}

export interface ServiceStates {
  readonly services: readonly ServiceState[];
  readonly nodes: readonly NodeState[];
}
