import { RecentMap } from '../../base/recent-map.ts';
import type { CallFailure } from '../../model/causes/call-reports.ts';
import type { InstanceRecord } from '../../model/records.ts';
import { chosenRecords } from '../../model/traffic.ts';
import { zoneOf } from '../../model/zone.ts';
import type { Facilities } from '../calls/facilities.ts';
import { RetryBudget } from '../calls/retry-budget.ts';
import { Rotation } from '../discovery/rotation.ts';
import { Experience } from './experience.ts';

/** An instance that has this many more open calls than another instance is skipped, because it may hang. */
const mostLead = 2;

/** A balancer remembers at least half of this many MCP sessions, and forgets those that were not used for longest. */
const maxSessions = 20_000;

export interface BalancerSettings {
  /** The interface whose address is called. */
  readonly interface: string;
  readonly zone: string | undefined;
  readonly facilities: Pick<Facilities, 'monotonicMs' | 'random'>;
  readonly reporter?: AttemptListener | undefined;
}

export interface AttemptListener {
  /** @param failure `undefined` if the attempt has worked */
  note(balancer: Balancer, target: Target, failure: CallFailure | undefined): void;
}

/** An instance that has an HTTP address. */
export interface Target {
  readonly record: InstanceRecord;
  readonly address: string;
  readonly experience: Experience;
}

/** Chooses among the instances of one service, and avoids those that have just failed the calls of this process. */
export class Balancer {
  readonly name: string;
  readonly settings: BalancerSettings;
  readonly budget = new RetryBudget();
  /** The id of the instance that has issued each `Mcp-Session-Id`. */
  readonly #sessions = new RecentMap<string, string>(maxSessions);
  readonly #rotation: Rotation;
  /** A second rotation spreads the turns of avoided instances. With only one, the same neighbour would get them all. */
  readonly #substitutes: Rotation;
  #records: readonly InstanceRecord[] = [];
  #targets: ReadonlyMap<string, Target> = new Map();
  /** The instances that the traffic table allows. */
  #candidates: readonly InstanceRecord[] = [];
  /** The candidates that get the calls while none of them fails or is busy. */
  #usual: readonly InstanceRecord[] = [];

  constructor(name: string, settings: BalancerSettings) {
    this.name = name;
    this.settings = settings;
    this.#rotation = new Rotation(settings.facilities.random);
    this.#substitutes = new Rotation(settings.facilities.random);
  }

  /** Takes the current instances. This costs nothing if the list is the same object as before, as that of a view is. */
  update(records: readonly InstanceRecord[]): void {
    if (records === this.#records) return;
    const targets = new Map<string, Target>();
    for (const record of records) {
      const address = record.interfaces[this.settings.interface] ?? '';
      if (!/^https?:\/\//i.test(address)) continue;
      const known = this.#targets.get(record.id);
      // A process that registers again under the same id begins without a past.
      const isSame = known?.address === address && known.record.lease_id === record.lease_id;
      targets.set(record.id, { record, address, experience: isSame ? known.experience : new Experience() });
    }
    this.#records = records;
    this.#targets = targets;
    this.#candidates = chosenRecords(
      records.filter(({ id }) => targets.has(id)),
      'clients',
    );
    this.#usual = this.#inOwnZone(this.#candidates);
  }

  /**
   * Returns the best instance whose address is not in `tried`, or `undefined` if there is none. A process that restarts
   * with a new id leaves its old registrations at the same address.
   */
  choose(tried: readonly string[]): Target | undefined {
    const nowMs = this.settings.facilities.monotonicMs();
    // Usually the next instance in turn meets all preferences, so the cost does not grow with the number of instances.
    const next = tried.length === 0 ? this.#targetOf(this.#rotation.choose(this.#usual)) : undefined;
    const isAvailable = next?.experience.isAvailable(nowMs);
    if (next && isAvailable && next.experience.openCalls < mostLead) return next;
    const best = this.#best(isAvailable ? this.#usual : this.#candidates, tried, nowMs);
    return next && best.includes(next.record) ? next : this.#targetOf(this.#substitutes.choose(best));
  }

  /** Returns whether the same registration is still among the instances. */
  lists({ record, experience }: Target): boolean {
    return this.#targets.get(record.id)?.experience === experience;
  }

  /** Returns the instance that has issued a session, even if it drains. */
  ownerOf(session: string): Target | undefined {
    return this.#targets.get(this.#sessions.get(session) ?? '');
  }

  issued(session: string, { record }: Target): void {
    if (this.#sessions.get(session) !== record.id) this.#sessions.set(session, record.id);
  }

  /** Each preference applies only if it leaves an instance. So pauses never take a whole service away. */
  #best(records: readonly InstanceRecord[], tried: readonly string[], nowMs: number): readonly InstanceRecord[] {
    const of = (record: InstanceRecord): Experience => (this.#targetOf(record) as Target).experience;
    let left: readonly InstanceRecord[] = records.filter(
      (record) => !tried.includes((this.#targetOf(record) as Target).address),
    );
    // A call that has failed once has few attempts left, so it does not spend them on testing a doubted instance.
    if (tried.length > 0) left = preferred(left, (record) => !of(record).isDoubted);
    left = this.#inOwnZone(preferred(left, (record) => of(record).isAvailable(nowMs)));
    // Comparing the open calls of instances with different weights would give a canary more than its share.
    if (left.some(({ weight }) => weight !== left[0]?.weight)) return left;
    const fewest = left.reduce((least, record) => Math.min(least, of(record).openCalls), Number.POSITIVE_INFINITY);
    return left.filter((record) => of(record).openCalls < fewest + mostLead);
  }

  #inOwnZone(records: readonly InstanceRecord[]): readonly InstanceRecord[] {
    const { zone } = this.settings;
    return zone ? preferred(records, ({ metadata }) => zoneOf(metadata) === zone) : records;
  }

  #targetOf(record: InstanceRecord | null): Target | undefined {
    return record ? this.#targets.get(record.id) : undefined;
  }
}

function preferred(
  records: readonly InstanceRecord[],
  isBetter: (record: InstanceRecord) => boolean,
): readonly InstanceRecord[] {
  const better = records.filter(isBetter);
  return better.length > 0 ? better : records;
}
