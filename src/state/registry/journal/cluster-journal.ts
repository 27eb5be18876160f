import { memoize } from '../../../shared/base/memoize.ts';
import {
  type ClusterEvent,
  type ClusterEventType,
  latestSilenceIn,
} from '../../../shared/replicated/causes/cluster-events.ts';
import type {
  ExpectCommand,
  NoteClusterCommand,
  NotedMember,
  OpenTermCommand,
  SilenceNote,
  Stamp,
  Tombstone,
} from '../../../shared/replicated/machine.ts';
import { Journal, type JournalEntry, type JournalLimits } from './journal.ts';

export const clusterJournalLimits: JournalLimits = { entriesPerType: 200, maxAgeMs: 90 * 86_400_000 };

/**
 * An event of the registry itself, as data. Its sentence is made when it is read, so that a release can reword it.
 * The event gets no revision of its own. It stores the revision of the latest change, which places it between two
 * changes in a watch and in the history.
 */
export interface StoredClusterEvent
  extends JournalEntry,
    Partial<Omit<SilenceNote, 'lasts'>>,
    Pick<ClusterEvent, 'service' | 'environment' | 'count' | 'actor'> {
  readonly type: ClusterEventType;
  readonly atMs: number;
  readonly revision: number;
  readonly sinceMs?: number;
  readonly member?: string;
  /** The member's role after a change of the members. */
  readonly role?: string;
  /** True if the member has come back with a new data directory. */
  readonly isRebuilt?: true;
  /** True if a time without a leader was so long that the instances became `unknown`. */
  readonly isCold?: true;
  /** The time of the last write in the backup that was restored. */
  readonly backupMs?: number;
  /** When the instance whose drain was dropped had been removed. Every token reads these events, so they name no instance. */
  readonly removedMs?: number;
}

export interface MassSilence extends Omit<SilenceNote, 'silentHosts'> {
  readonly sinceMs: number;
  readonly fromLeaseMs: number;
  /** It is infinite while the silence lasts. */
  readonly untilLeaseMs: number;
}

const massSilenceIn = memoize(
  new WeakMap<readonly StoredClusterEvent[], MassSilence | false>(),
  (events: readonly StoredClusterEvent[]): MassSilence | false => {
    const { begin, end } = latestSilenceIn(events) ?? {};
    if (!begin) return false;
    const { hosts = 0, graceMs = 0, atMs: sinceMs, atLeaseMs: fromLeaseMs } = begin;
    return {
      lasts: !end,
      hosts,
      graceMs,
      sinceMs,
      fromLeaseMs,
      untilLeaseMs: end?.atLeaseMs ?? Number.POSITIVE_INFINITY,
    };
  },
);

type Details = Partial<Omit<StoredClusterEvent, keyof JournalEntry | 'revision'>>;

/** The clocks and the revision of the state while a command is applied. */
type Now = Stamp & { readonly revision: number };

/** What the state was like before a leader opened its term. */
export interface BeforeTerm {
  readonly origin: 'founding' | 'backup' | 'earlier-term';
  /** The stamp of the previous command. */
  readonly lastWriteMs: number;
  /** Whether leaders wrote regularly, as they do while instances are listed. Only then does the last write date an outage. */
  readonly wasWriting: boolean;
}

/** Derives the events of the registry itself from the commands of its leaders. */
export class ClusterJournal {
  readonly events = new Journal<StoredClusterEvent>(clusterJournalLimits);
  /** The members as a leader last noted them; `undefined` before the first note. */
  members: readonly NotedMember[] | undefined;

  get massSilence(): MassSilence | null {
    return massSilenceIn(this.events.entries) || null;
  }

  termOpened(command: OpenTermCommand, before: BeforeTerm, now: Now): void {
    if (before.origin === 'earlier-term') this.#noteOutage(command, before, now);
    if (before.origin === 'backup') {
      this.#add('restored', now, { backupMs: before.lastWriteMs, sinceMs: Math.min(before.lastWriteMs, now.wallMs) });
      // The members in the backup belong to another cluster.
      this.members = undefined;
    }
    this.#add('leader_changed', now, command.leader ? { member: command.leader } : {});
    if (command.members) this.#noteMembers(command.members, now);
  }

  #noteOutage({ coldStart, leaderlessMs }: OpenTermCommand, { lastWriteMs, wasWriting }: BeforeTerm, now: Now): void {
    if (coldStart && !leaderlessMs) {
      this.#add('restarted', now, wasWriting && lastWriteMs < now.wallMs ? { sinceMs: lastWriteMs } : {});
    } else if (leaderlessMs) {
      // A later write proves that there was a leader which the voters of this election did not see. A write that seems
      // to lie in the future proves only that two clocks differ.
      const sinceMs = Math.max(now.wallMs - leaderlessMs, lastWriteMs < now.wallMs ? lastWriteMs : 0);
      this.#add('no_leader', now, { sinceMs, ...(coldStart && { isCold: true }) });
    }
  }

  noted({ members, slowClock, silence }: NoteClusterCommand, now: Now): void {
    if (members) this.#noteMembers(members, now);
    if (silence) this.#noteSilence(silence, now);
    if (!slowClock) return;
    const { sinceMs, untilMs, slowest } = slowClock;
    this.#add('lease_clock_slow', now, { atMs: untilMs, sinceMs, ...(slowest && { member: slowest }) });
  }

  #noteSilence({ lasts, hosts, silentHosts, graceMs }: SilenceNote, now: Now): void {
    const known = this.massSilence;
    if (lasts && !known?.lasts) this.#add('mass_silence', now, { hosts, silentHosts, graceMs });
    if (!lasts && known?.lasts)
      this.#add('mass_silence_ended', now, { hosts, silentHosts, sinceMs: Math.min(known.sinceMs, now.wallMs) });
  }

  expected({ name: service, environment, count, actor }: ExpectCommand, now: Now): void {
    this.#add('expected', now, { service, environment, count, ...(actor && { actor }) });
  }

  drainDropped({ atWallMs }: Tombstone, now: Now): void {
    this.#add('drain_dropped', now, { removedMs: atWallMs });
  }

  #noteMembers(members: readonly NotedMember[], now: Now): void {
    const earlier = this.members ?? members;
    this.members = members;
    for (const { id: member, role, generation } of members) {
      const before = earlier.find(({ id }) => id === member);
      if (!before) this.#add('member_added', now, { member, role });
      else if (before.generation !== generation) this.#add('member_changed', now, { member, role, isRebuilt: true });
      else if (before.role !== role) this.#add('member_changed', now, { member, role });
    }
    for (const { id: member } of earlier) {
      if (!members.some(({ id }) => id === member)) this.#add('member_removed', now, { member });
    }
  }

  #add(type: ClusterEventType, { wallMs, leaseMs, revision }: Now, details: Details): void {
    this.events.add({ type, atMs: wallMs, atLeaseMs: leaseMs, revision, ...details });
  }
}
