import { reasonOf } from '../../projections/history/change-reasons.ts';
import { isLocalEvent } from '../../projections/history/local-events.ts';
import { asReason } from '../../shared/replicated/causes/reasons.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { eventHeaderOf, serviceOf } from '../../state/registry/catalog/packed-events.ts';
import { type Change, StatusRun } from '../../state/registry/catalog/status-runs.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { Replica } from '../log/replica.ts';

const periodMs = 1_000;

/** A period with more changes than this gets a summary, and so does the period after it. */
const maxLinesPerPeriod = 20;

const maxServicesInSummary = 10;

/** The message of each kind of change. A summary has a count for each kind. */
const messages = {
  registered: 'instance registered',
  updated: 'instance has a new version',
  up: 'instance is up',
  unhealthy: 'instance is unhealthy',
  unknown: 'instance is unknown',
  expired: 'instance expired',
  deregistered: 'instance deregistered',
} as const;

type Kind = keyof typeof messages;

type Position = Pick<Replica, 'isLeader' | 'term' | 'caughtUpAtMs'>;

/**
 * Tells in the leader's log what happens to the instances of this region. Only a change that gets its own line has its
 * record parsed, so a flood of changes costs little more than their counting.
 */
export class ChangeLog {
  /** The term of the entries that the member is applying. */
  entryTerm = 0;
  readonly #context: MemberContext;
  readonly #position: Position;
  #periodEndsMs = 0;
  #changesInPeriod = 0;
  #linesLeft = maxLinesPerPeriod;
  #summary: { readonly counts: Partial<Record<Kind, number>>; readonly services: Set<string> } | null = null;

  constructor(context: MemberContext, position: Position) {
    this.#context = context;
    this.#position = position;
  }

  applied(changes: readonly Change[]): void {
    if (changes.length === 0 || !this.#position.isLeader) return;
    const isReplay = this.#position.caughtUpAtMs === null && this.entryTerm !== this.#position.term;
    if (isReplay || !this.#context.facilities.logger.isLevelEnabled('info')) return;
    for (const change of changes) {
      if (change instanceof StatusRun) this.#takeRun(change);
      else this.#take(change);
    }
  }

  tick(nowMs: number): void {
    if (nowMs < this.#periodEndsMs) return;
    this.#periodEndsMs = nowMs + periodMs;
    this.#linesLeft = this.#changesInPeriod > maxLinesPerPeriod ? 0 : maxLinesPerPeriod;
    this.#changesInPeriod = 0;
    this.flush();
  }

  /** Writes the summary of the changes that have not got a line. */
  flush(): void {
    if (!this.#summary) return;
    const { counts, services } = this.#summary;
    this.#summary = null;
    this.#context.facilities.logger.info(
      { ...counts, services: [...services] },
      'many instances changed; "chora-manifest history" lists each change',
    );
  }

  #take(event: RegistryEvent): void {
    const kind = kindOf(event);
    if (!kind) return;
    this.#changesInPeriod++;
    if (this.#linesLeft > 0) this.#write(kind, event);
    else this.#count(kind, serviceOf(event));
  }

  #takeRun(run: StatusRun): void {
    const { status } = run.after;
    this.#changesInPeriod += run.length;
    run.registrations.forEach(({ name }, position) => {
      if (this.#linesLeft > 0) this.#write(status, run.eventOf(run.firstRevision + position));
      else this.#count(status, name);
    });
  }

  #write(kind: Kind, event: RegistryEvent): void {
    this.#linesLeft--;
    const { instance, previous, actor } = eventHeaderOf(event);
    const { name, id, version, metadata } = instance.registration;
    const before = previous?.registration.version;
    const reason = reasonOf(event);
    this.#context.facilities.logger.info(
      {
        service: name,
        id,
        version,
        previousVersion: before === version ? undefined : before,
        environment: metadata.environment,
        // The output of a failed check can be long.
        reason: reason && asReason(reason),
        by: actor,
      },
      messages[kind],
    );
  }

  #count(kind: Kind, service: string): void {
    this.#summary ??= { counts: {}, services: new Set() };
    const { counts, services } = this.#summary;
    counts[kind] = (counts[kind] ?? 0) + 1;
    if (services.size < maxServicesInSummary) services.add(service);
  }
}

/** Returns `undefined` for a change that the log omits, such as a new weight. It parses no record. */
function kindOf(event: RegistryEvent): Kind | undefined {
  if (!isLocalEvent(event)) return undefined;
  const { type, instance, previous } = eventHeaderOf(event);
  if (type === 'expired' || type === 'deregistered') return type;
  if (previous?.leaseId !== instance.leaseId) return 'registered';
  if (previous.registration.version !== instance.registration.version) return 'updated';
  return previous.status === instance.status ? undefined : instance.status;
}
