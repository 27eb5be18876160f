import { createHash } from 'node:crypto';
import type { LazyList } from '../../shared/base/lazy-list.ts';
import { memoize } from '../../shared/base/memoize.ts';
import type { ReportGuard } from '../../shared/base/report-guard.ts';
import { inOneGo, longStep, type Sliced, slice } from '../../shared/base/slices.ts';
import type { StoredNodeInvitation } from '../../shared/replicated/access/node-invitations.ts';
import type { StoredToken } from '../../shared/replicated/access/tokens.ts';
import { clusterEventTypes } from '../../shared/replicated/causes/cluster-events.ts';
import { capabilitiesAt, firstLevel, latestLevel } from '../../shared/replicated/feature-levels.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { Instance, NotedMember, Tombstone } from '../../shared/replicated/machine.ts';
import type { Status } from '../../shared/replicated/records.ts';
import { BlockDecoder, beginsBlock } from '../instance-encoding/instance-blocks.ts';
import { parseInstanceLine } from '../instance-encoding/instance-lines.ts';
import { checkCounts, parsed } from '../instance-encoding/stored-values.ts';
import { beginsColumns, ColumnDecoder, linesOfColumns, verify } from './catalog/column-blocks.ts';
import { Rows, simplyUp } from './catalog/rows.ts';
import { parseDeparture } from './drains/departures.ts';
import { isAuditReport, type StoredAuditEntry } from './journal/audit-journal.ts';
import type { StoredClusterEvent } from './journal/cluster-journal.ts';
import { parseKeptName } from './kept-names.ts';
import { parseKeyDeletion, parseKeyEntry, parseLockDelay, storedEntryOf } from './keys/key-encoding.ts';
import type { StoredChanges } from './last-changes.ts';
import { encodeWithoutColumns } from './legacy/older-snapshots.ts';
import { checkLevel } from './levels.ts';
import { checkedVacancy, type LeaderVacancy } from './locks/elections.ts';
import { parseBareLease } from './locks/lease-encoding.ts';
import { parseLostLock } from './locks/lost-locks.ts';
import type { RememberedRequest } from './memories.ts';
import { parseProjectionLine } from './projection.ts';
import { checkRequest, parseRequestLine, takeUnparsedRequests, textOfRequest } from './request-lines.ts';
import { parseSourceLine } from './sources/stored-source.ts';
import type { TokenChange } from './token-table.ts';

/*
 * A snapshot is UTF-8 text in lines, and is cut into chunks at arbitrary bytes. The first line
 * is a header. It gives the number of instances that follow, and the number of lines in each of the `sections`. The
 * format is JSON because V8 parses it twice as fast as protobuf, and registrations are already kept as JSON text. The
 * instances have the form of `column-blocks.ts`. Below feature level 12 they have that of `instance-blocks.ts`, and below
 * level 10 that of `instance-lines.ts`.
 */

/** Chunks are measured in characters, so a chunk with text outside ASCII has more bytes than this. */
const defaultChunkBytes = 256 * 1024;

export interface CaptureHeader {
  /** The feature level of the state. A member that does not support this level cannot read the snapshot. */
  readonly format: number;
  readonly appliedIndex: number;
  readonly term: number;
  readonly revision: number;
  readonly foundingRevision: number;
  readonly nextLeaseId: number;
  readonly wallMs: number;
  readonly leaseMs: number;
  readonly fingerprint: number;
  /** The revisions of the last changes. They are present from feature level 8 on. */
  readonly changes?: StoredChanges | undefined;
  /** The members as a leader last noted them. They are present from feature level 9 on. */
  readonly members?: readonly NotedMember[] | undefined;
  /** The index of the last creation or end of a session. It is absent until the first session is created. */
  readonly sessionIndex?: number | undefined;
  /** How many of the snapshot's instances are copies from other regions. It is absent if there are none. */
  readonly copies?: number | undefined;
  /** The revisions of the last changes of copies from other regions. They are absent until the first such change. */
  readonly copyChanges?: StoredChanges | undefined;
  /** See `IndexOrigin.firstIndex`. */
  readonly firstIndex?: number | undefined;
  /** The index of the keys, which the restore of a backup must exceed. It is present together with `firstIndex`. */
  readonly keyIndex?: number | undefined;
}

/**
 * The lists that follow the instances, in their order in a snapshot. Each has one line for each item, with the oldest
 * first, except that keys are sorted by name. `read` decodes and validates a line. It throws for an invalid line, unless
 * the section only feeds reports. The header omits the count of an optional section that is empty. A new
 * section must be optional and come last, so that snapshots of lower feature levels keep their bytes.
 */
const sections = {
  tombstones: { read: parseTombstone, isOptional: false },
  requests: { read: parseRequestLine, isOptional: false },
  tokens: { read: parseWithRights<StoredToken>, isOptional: true },
  tokenChanges: { read: parseWithRights<TokenChange>, isOptional: true },
  clusterEvents: { read: tolerantly(parseClusterEvent), isOptional: true },
  audit: { read: tolerantly(parseAuditEntry), isOptional: true },
  keys: { read: parseKeyEntry, isOptional: true },
  keyDeletions: { read: parseKeyDeletion, isOptional: true },
  leases: { read: parseBareLease, isOptional: true },
  lockDelays: { read: parseLockDelay, isOptional: true },
  vacancies: { read: (line: string) => checkedVacancy(parsed<LeaderVacancy>(line)), isOptional: true },
  sources: { read: parseSourceLine, isOptional: true },
  nodeInvitations: { read: parseNodeInvitation, isOptional: true },
  lostLocks: { read: parseLostLock, isOptional: true },
  departures: { read: parseDeparture, isOptional: true },
  rosters: { read: parseProjectionLine, isOptional: true },
  keptNames: { read: parseKeptName, isOptional: true },
} satisfies Record<string, { readonly read: (line: string) => unknown; readonly isOptional: boolean }>;

/** Stands for a line of a journal that could not be read. */
class InvalidLine {
  readonly error: unknown;

  constructor(error: unknown) {
    this.error = error;
  }
}

function tolerantly<Item>(read: (line: string) => Item): (line: string) => Item | InvalidLine {
  return (line) => {
    try {
      return read(line);
    } catch (error) {
      return new InvalidLine(error);
    }
  };
}

/** Returns whether a line of a journal could be read, and otherwise passes its error to the guard. */
export function isValidLine<Item>(line: Item | InvalidLine, guard: ReportGuard): line is Item {
  if (line instanceof InvalidLine) guard.caught('journal', line.error);
  return !(line instanceof InvalidLine);
}

export type SectionName = keyof typeof sections;

export type Sections = { readonly [Name in SectionName]: readonly ReturnType<(typeof sections)[Name]['read']>[] };

export const sectionNames = Object.keys(sections) as readonly SectionName[];

/** Returns a new empty list for each section. */
export function emptySections(): Record<SectionName, never[]> {
  return Object.fromEntries(sectionNames.map((name) => [name, []])) as Record<SectionName, never[]>;
}

/** The contents of a snapshot in memory, as references to immutable values. */
export interface RegistryCapture extends Sections {
  readonly header: CaptureHeader;
  /** The local instances and the copies from other regions, together sorted by ascending lease id. */
  readonly instances: LazyList<InstanceHeader>;
}

export type SnapshotHeader = CaptureHeader & { readonly instances: number } & Partial<Record<SectionName, number>>;

const statuses: ReadonlySet<string> = new Set(['up', 'unhealthy', 'unknown'] satisfies Status[]);
const causes: ReadonlySet<string> = new Set(['deregistered', 'expired'] satisfies Tombstone['cause'][]);

/** Encodes a snapshot lazily, in chunks of about `chunkBytes`. The same state always gives the same bytes. */
export function* encodeCapture(
  capture: RegistryCapture,
  chunkBytes = defaultChunkBytes,
): Generator<Uint8Array, void, undefined> {
  let text = '';
  for (const line of linesOf(capture)) {
    text += line;
    if (text.length < chunkBytes) continue;
    yield Buffer.from(text);
    text = '';
  }
  if (text.length > 0) yield Buffer.from(text);
}

/**
 * Returns the SHA-256 hash of the snapshot's bytes in hexadecimal. The first slice of `capturing` runs at once, which
 * fixes the state that is hashed. Each further step waits for `pause`.
 */
export async function hashInSlices(capturing: Sliced<RegistryCapture>, pause: () => Promise<void>): Promise<string> {
  let capture = slice.run(capturing, null);
  for (; !capture.done; capture = slice.run(capturing, null)) await pause();
  const hash = createHash('sha256');
  const chunks = encodeCapture(replicatedPartOf(capture.value));
  for (;;) {
    await pause();
    const next = chunks.next();
    if (next.done) return hash.digest('hex');
    hash.update(next.value);
  }
}

/**
 * Returns what must be equal on all members. The rosters may differ: a member can begin them again on its own, and a
 * release may correct their rules. The `RosterAligner` ends such differences.
 */
export function replicatedPartOf(capture: RegistryCapture): RegistryCapture {
  return { ...capture, rosters: [] };
}

function* linesOf(capture: RegistryCapture): Generator<string, void, undefined> {
  const { header, instances } = capture;
  const counted = sectionNames.filter((name) => capture[name].length > 0 || !sections[name].isOptional);
  const counts = Object.fromEntries(counted.map((name) => [name, capture[name].length]));
  yield `${JSON.stringify({ ...header, instances: instances.length, ...counts })}\n`;
  const has = capabilitiesAt(header.format);
  yield* has.instanceColumns ? linesOfColumns(instances) : encodeWithoutColumns(instances, has);
  for (const name of counted) {
    if (name === 'keys') for (const entry of capture.keys) yield `${JSON.stringify(storedEntryOf(entry))}\n`;
    else if (name === 'requests') for (const request of capture.requests) yield `${textOfRequest(request)}\n`;
    else for (const item of capture[name]) yield `${JSON.stringify(item)}\n`;
  }
}

/**
 * Reads the header from the first chunk of a snapshot.
 * @throws Error if this release cannot read the snapshot
 */
export function headerOf(chunk: Uint8Array, supportedLevel = latestLevel): SnapshotHeader {
  const bytes = Buffer.from(chunk);
  return parseHeader(bytes.toString('utf8', 0, bytes.indexOf('\n')), supportedLevel);
}

/** Returns a copy of a snapshot's first chunk in which the given fields of the header are replaced. */
export function withHeader(chunk: Uint8Array, changes: Partial<CaptureHeader>): Uint8Array {
  const header = JSON.stringify({ ...headerOf(chunk), ...changes });
  return Buffer.concat([Buffer.from(header), chunk.subarray(chunk.indexOf(0x0a))]);
}

/** Decodes the chunks of a snapshot, in order, into the capture that `RegistryState.restoring` takes. */
export class CaptureDecoder {
  /** The incomplete line at the end of the previous chunk. */
  #rest: Uint8Array = new Uint8Array();
  #header: SnapshotHeader | null = null;
  /** A snapshot has its instances either in one of the older forms, or in columns. */
  readonly #instances: Instance[] = [];
  #rows = new Rows();
  #lastLeaseId = 0;
  readonly #sections: Record<SectionName, unknown[]> = emptySections();
  /** How many items `checking` has dropped from the lists above. */
  readonly #dropped: Partial<Record<SectionName | 'instances', number>> = {};
  readonly #idsOf = memoize(new Map<string, Set<string>>(), () => new Set<string>());
  readonly #blocks = new BlockDecoder();
  readonly #columns = new ColumnDecoder();
  readonly #supportedLevel: number;
  readonly #isOwn: boolean;

  /**
   * @param origin `own` is a snapshot that this member has written or verified before, and whose checksums hold. Its texts
   *   stay unparsed. Any other snapshot is verified completely, because it is about to replace data.
   */
  constructor(supportedLevel = latestLevel, origin: 'own' | 'foreign' = 'foreign') {
    this.#isOwn = origin === 'own';
    this.#supportedLevel = supportedLevel;
  }

  /** Does the same as `push`, in slices. Run the generator to its end before you pass the next chunk. */
  *pushing(chunk: Uint8Array): Sliced<void> {
    // The chunks of an own snapshot never change, and each usually begins with a new line, so they need no copy.
    const isWhole = this.#isOwn && this.#rest.length === 0 && Buffer.isBuffer(chunk);
    const bytes = isWhole ? chunk : Buffer.concat([this.#rest, chunk]);
    let begin = 0;
    for (;;) {
      if (slice.isOver(this.#columns.isInBlock ? longStep : 1)) yield;
      // `#take` reads the first request, and so decides where their section begins.
      const { requests } = this.#sections;
      const known = requests.length;
      const dropped = this.#dropped.requests ?? 0;
      if (known + dropped > 0)
        begin = takeUnparsedRequests(bytes, begin, requests, (this.#header?.requests ?? 0) - dropped);
      if (!this.#isOwn) for (const request of requests.slice(known)) checkRequest(request as RememberedRequest);
      const end = bytes.indexOf(0x0a, begin);
      if (end < 0) break;
      this.#take(bytes.toString('utf8', begin, end));
      begin = end + 1;
    }
    this.#rest = bytes.subarray(begin);
  }

  /** @throws Error if the bytes are damaged, or are not a snapshot that this release can read */
  push(chunk: Uint8Array): void {
    inOneGo(this.pushing(chunk));
  }

  /** Does the same as `pushing`, but keeps no items, and so needs little memory. End with `checkComplete`. */
  *checking(chunk: Uint8Array): Sliced<void> {
    yield* this.pushing(chunk);
    this.#dropped.instances = this.#count;
    this.#instances.length = 0;
    this.#rows = new Rows();
    for (const name of sectionNames)
      this.#dropped[name] = (this.#dropped[name] ?? 0) + this.#sections[name].splice(0).length;
  }

  /** @throws Error if the snapshot is incomplete */
  checkComplete(): SnapshotHeader {
    const header = this.#header;
    if (!header || this.#rest.length > 0 || header.instances !== this.#count || this.#nextSection(header)) {
      throw new Error('The snapshot is incomplete.');
    }
    return header;
  }

  /** @throws Error if the snapshot is incomplete */
  finish(): RegistryCapture {
    const header = this.checkComplete();
    const instances = this.#rows.size > 0 ? this.#rows.all() : this.#instances;
    if (instances.length !== this.#count) throw new Error('The snapshot is damaged: its instances have several forms.');
    return { header, instances, ...(this.#sections as Sections) };
  }

  get #count(): number {
    return (this.#dropped.instances ?? 0) + this.#instances.length + this.#rows.size;
  }

  /** Returns the first section that has fewer items than the header announces. */
  #nextSection(header: SnapshotHeader): SectionName | undefined {
    return sectionNames.find((name) => (this.#dropped[name] ?? 0) + this.#sections[name].length < (header[name] ?? 0));
  }

  #take(line: string): void {
    const header = this.#header;
    if (!header) this.#header = parseHeader(line, this.#supportedLevel);
    else if (this.#blocks.isInBlock) this.#takeInstance(this.#blocks.read(line), header);
    else if (this.#columns.isInBlock) this.#takeRows(line, header);
    else if (this.#count < header.instances) {
      if (beginsColumns(line)) this.#columns.begin(line);
      else if (beginsBlock(line)) this.#blocks.begin(line);
      else this.#takeInstance(parseInstanceLine(line), header);
    } else {
      const name = this.#nextSection(header);
      if (!name) throw new Error('The snapshot has more lines than its header announces.');
      this.#sections[name].push(sections[name].read(line));
    }
  }

  #takeRows(texts: string, header: CaptureHeader): void {
    const rows = this.#rows;
    const first = rows.size;
    this.#columns.read(texts, rows);
    for (let slot = first; slot < rows.size; slot++) {
      const leaseId = rows.leaseIdAt(slot);
      const ascends = leaseId > this.#lastLeaseId && leaseId < header.nextLeaseId;
      // Most rows pass this test, and then need no header for the complete check.
      if (this.#isOwn && ascends && rows.stateAt(slot) === simplyUp) this.#lastLeaseId = leaseId;
      else this.#check(rows.at(slot), header);
      if (!this.#isOwn) verify(rows.registrationAt(slot));
    }
  }

  #takeInstance(instance: Instance, header: CaptureHeader): void {
    this.#check(instance, header);
    this.#instances.push(instance);
  }

  /** Checks what the catalog relies on: ascending lease ids, a known status and a unique id. */
  #check({ leaseId, status, registration: { name, id } }: InstanceHeader, { nextLeaseId }: CaptureHeader): void {
    const ascends = leaseId > this.#lastLeaseId && leaseId < nextLeaseId;
    // The catalog itself refuses a duplicate, which is early enough at a start.
    const ids = this.#isOwn ? null : this.#idsOf(name);
    if (!ascends || !statuses.has(status) || (ids && ids.size === ids.add(id).size)) {
      throw new Error(
        `The snapshot is damaged: lease ${leaseId} of '${name}/${id}', with the status '${status}', is a duplicate, is out of order, or has an unknown status.`,
      );
    }
    this.#lastLeaseId = leaseId;
  }
}

function parseHeader(line: string, supported: number): SnapshotHeader {
  const header = parsed<SnapshotHeader>(line);
  if (header.format === undefined) throw new Error('The snapshot does not begin with its header.');
  if (header.format < firstLevel) {
    throw new Error(`The snapshot has format ${header.format}; this version reads formats from ${firstLevel} on.`);
  }
  checkLevel(header.format, supported);
  const { format, appliedIndex, term, revision, foundingRevision, nextLeaseId, wallMs, leaseMs, fingerprint } = header;
  checkCounts(format, appliedIndex, term, revision, foundingRevision, nextLeaseId, wallMs, leaseMs, fingerprint);
  checkCounts(header.instances, header.sessionIndex ?? 0, header.copies ?? 0);
  checkCounts(header.firstIndex ?? 0, header.keyIndex ?? 0);
  for (const name of sectionNames) checkCounts(sections[name].isOptional ? (header[name] ?? 0) : header[name]);
  if (capabilitiesAt(format).lastChanges) checkChanges(header.changes);
  if (header.copyChanges !== undefined) checkChanges(header.copyChanges);
  return header;
}

/** Only the journal reads the noted members, so the decoder does not refuse a snapshot for them. */
export function checkedMembers({ members }: CaptureHeader): readonly NotedMember[] | undefined {
  if (members === undefined || (Array.isArray(members) && members.every((each) => each?.id))) return members;
  throw new Error('The snapshot is damaged: its list of members is not valid.');
}

function checkChanges(changes: StoredChanges | undefined): void {
  checkCounts(changes?.since, changes?.registrations, changes?.extinction, changes?.removals?.length);
}

function parseTombstone(line: string): Tombstone {
  const tombstone = parsed<Tombstone>(line);
  const { name, id, leaseId, cause, atWallMs, atLeaseMs } = tombstone;
  checkCounts(leaseId, atWallMs, atLeaseMs);
  if (typeof name !== 'string' || typeof id !== 'string' || !causes.has(cause)) {
    throw new Error(`The snapshot is damaged: a tombstone of '${name}/${id}' with the cause '${cause}' is not valid.`);
  }
  return tombstone;
}

function parseClusterEvent(line: string): StoredClusterEvent {
  const event = parsed<StoredClusterEvent>(line);
  checkCounts(event.number, event.atMs, event.atLeaseMs, event.revision, event.sinceMs ?? 0, event.backupMs ?? 0);
  if (clusterEventTypes.includes(event.type)) return event;
  throw new Error(`The snapshot is damaged: an event of the registry has the unknown type '${event.type}'.`);
}

function parseAuditEntry(line: string): StoredAuditEntry {
  const entry = parsed<StoredAuditEntry>(line);
  checkCounts(entry.number, entry.atLeaseMs);
  if (isAuditReport(entry) && typeof entry.type === 'string' && typeof entry.member === 'string') return entry;
  throw new Error(`The snapshot is damaged: entry ${entry.number} of the audit is not valid.`);
}

function parseWithRights<T extends StoredToken | TokenChange>(line: string): T {
  const value = parsed<T>(line);
  const { name, write, admin, environments = [], backup = false, read_keys = [], write_keys = [] } = value;
  const hasLists = [write, environments, read_keys, write_keys, value.sources ?? [], value.read_services ?? []].every(
    Array.isArray,
  );
  if (typeof name === 'string' && hasLists && typeof admin === 'boolean' && typeof backup === 'boolean') return value;
  throw new Error('The snapshot is damaged: a token has no name or no rights.');
}

function parseNodeInvitation(line: string): StoredNodeInvitation {
  const invitation = parsed<StoredNodeInvitation>(line);
  const { hash, nodes, write, secrets, uses, used, expiresAtMs } = invitation;
  checkCounts(uses, used, expiresAtMs);
  if (typeof hash === 'string' && typeof nodes === 'string' && [write, secrets].every(Array.isArray)) return invitation;
  throw new Error('The snapshot is damaged: an invitation for hosts is not valid.');
}
