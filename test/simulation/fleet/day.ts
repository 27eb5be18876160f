/**
 * A day is a text with a fleet and its events. A seed writes such a text, and a story stores one:
 *
 *     fleet members=3 hosts=4
 *     service web health=agent on=h1,h2,h3 min_up=2
 *     30s crash web h1 for=20
 *     90s end
 *
 * `events.ts` has the events. All times are in seconds.
 */

/**
 * How the registry learns whether a process works:
 * - `agent`: the service is in the files of the host agent, which probes it.
 * - `container`: the process runs in a labelled container. The engine probes it, and the host agent follows the engine.
 * - `heartbeats`: the process keeps itself registered from the moment at which it is ready.
 * - `probes`: the process registers once when it begins, and the members probe it.
 * - `both`: the process keeps itself registered from its beginning, and the members also probe it.
 * - `pods`: the process runs in a pod. Kubernetes probes it, and a sync copies the result into a source.
 */
export type Health = 'agent' | 'container' | 'heartbeats' | 'probes' | 'both' | 'pods';

/** A service in one environment. */
export interface Service {
  /** The name, or the name and the environment, as in `web.staging`. */
  readonly label: string;
  readonly name: string;
  readonly environment: 'production' | 'staging' | undefined;
  readonly port: number;
  readonly health: Health;
  /** Whether the host agent registers it. */
  readonly isHosted: boolean;
  /** The hosts on which it runs when the day begins. */
  readonly hosts: readonly string[];
  /** It is 0 for a service that declares no minimum. */
  readonly minUp: number;
  /** This field is also true for `min_up=0`, which switches the implied minimum off. */
  readonly declaresMinimum: boolean;
  readonly hasNewIds: boolean;
  /**
   * A program with this option registers through Consul's API with a new id at each start, and never deregisters. It has its
   * `own` check, a `default` check and minimum from its agent, or `none`. With `health=probes`, it registers at a member.
   */
  readonly unchanged: 'own' | 'default' | 'none' | undefined;
  /** Whether its agents have `one_id_per_address`. It is `one_id=yes` in the text. */
  readonly hasOneId: boolean;
  /** Whether the id of each process that has ended stays listed. */
  readonly keepsEarlierIds: boolean;
  readonly hasLeader: boolean;
  /** Whether a wrapper sends the heartbeats from the moment at which the process is ready. */
  readonly isWrapped: boolean;
  /** Whether its processes use `serve`, which marks their registrations. It is `serve=yes` in the text. */
  readonly usesServe: boolean;
  /** Each of its servers runs this many processes that use `serve` on one port, and each of them registers. */
  readonly workers: number;
  /** Whether the parent of the workers outlasts a restart, as PM2 does. It is `primary=stays` in the text. */
  readonly keepsPrimary: boolean;
  /** Whether all its processes register the address of one load balancer. It is `balancer=yes` in the text. */
  readonly isBalanced: boolean;
  /**
   * The label of a declared dependency that nobody calls by name, or `provider` for one that is not registered. While it
   * fails, the processes of this service fail every call, and pass their probes.
   */
  readonly uses: string | undefined;
  /** The label of a service without which the probes of this service fail. */
  readonly needs: string | undefined;
  /** The label of a service that its processes call by name. While all those calls fail, they answer 502, and pass their probes. */
  readonly calls: string | undefined;
  /** Whether it declares the service that it calls as a dependency. It is `declares=yes` in the text. */
  readonly declaresCalls: boolean;
  /** The pause between those calls, which is `every=` in the text. */
  readonly callEveryMs: number;
}

export interface Line {
  readonly words: readonly string[];
  readonly options: Readonly<Record<string, string | undefined>>;
}

export interface DayEvent extends Line {
  readonly atMs: number;
  readonly verb: string;
  readonly text: string;
}

export interface Day {
  readonly members: number;
  /** The greatest feature level that the members support, which is `level=` in the text. */
  readonly featureLevel: number | undefined;
  /** The members' option `mass-silence-grace`, which is `grace=` in the text. */
  readonly graceSeconds: number;
  /** The members write a snapshot after this many entries, which is `snapshots=` in the text. */
  readonly snapshotEveryEntries: number | undefined;
  readonly hosts: readonly string[];
  /** On each of these hosts, which may include `desk`, a program calls every service by name, and reports its failures. */
  readonly witnesses: readonly string[];
  readonly services: readonly Service[];
  readonly events: readonly DayEvent[];
  readonly endMs: number;
}

/** The manual states this default of `mass-silence-grace`. */
const defaultGraceSeconds = 600;

export function hostNames(count: number): string[] {
  return Array.from({ length: count }, (_, position) => `h${position + 1}`);
}

/** Returns the lines of a day in the order of their times. */
export function inOrder(lines: readonly string[]): string[] {
  const secondOf = (line: string) => Number.parseInt(line, 10) || 0;
  return lines.toSorted((one, other) => secondOf(one) - secondOf(other));
}

export function parseDay(text: string): Day {
  const services: Service[] = [];
  const events: DayEvent[] = [];
  let fleet: Line['options'] = {};
  for (const line of text.split('\n').filter((each) => each !== '' && !each.startsWith('#'))) {
    const [first = '', ...rest] = line.split(' ');
    const [subject = '', ...words] = rest.filter((word) => !word.includes('='));
    const options = Object.fromEntries(rest.filter((word) => word.includes('=')).map((word) => word.split('=')));
    const atMs = Number.parseInt(first, 10) * 1_000;
    if (first === 'fleet') fleet = options;
    else if (first === 'service') services.push(serviceOf(subject, options, 8_001 + services.length));
    else if (atMs >= 0) events.push({ atMs, verb: subject, words, options, text: rest.join(' ') });
    else throw new Error(`The line "${line}" must begin with "fleet", "service" or a time such as "30s".`);
  }
  const end = events.pop();
  if (end?.verb !== 'end') throw new Error('The last line of a day must be its end, such as "90s end".');
  return {
    members: Number(fleet.members),
    featureLevel: fleet.level ? Number(fleet.level) : undefined,
    graceSeconds: Number(fleet.grace ?? defaultGraceSeconds),
    snapshotEveryEntries: fleet.snapshots ? Number(fleet.snapshots) : undefined,
    hosts: hostNames(Number(fleet.hosts)),
    witnesses: fleet.witnesses?.split(',') ?? [],
    services,
    events,
    endMs: end.atMs,
  };
}

function serviceOf(label: string, options: Line['options'], port: number): Service {
  const [name = '', environment] = label.split('.');
  return {
    label,
    name,
    port,
    environment: environment as Service['environment'],
    health: options.health as Health,
    isHosted: options.health === 'agent' || options.health === 'container',
    hosts: options.on?.split(',') ?? [],
    minUp: Number(options.min_up ?? 0),
    declaresMinimum: options.min_up !== undefined,
    hasNewIds: options.ids === 'new' || options.unchanged !== undefined,
    unchanged: options.unchanged as Service['unchanged'],
    keepsEarlierIds: options.unchanged !== undefined && options.one_id !== 'yes',
    hasOneId: options.one_id === 'yes',
    hasLeader: options.leader === 'yes',
    isWrapped: options.wrapped === 'yes',
    usesServe: options.serve === 'yes' || options.workers !== undefined,
    workers: Number(options.workers ?? 1),
    keepsPrimary: options.primary === 'stays',
    isBalanced: options.balancer === 'yes',
    uses: options.uses,
    needs: options.needs,
    calls: options.calls,
    declaresCalls: options.declares === 'yes',
    callEveryMs: Number(options.every ?? 1) * 1_000,
  };
}
