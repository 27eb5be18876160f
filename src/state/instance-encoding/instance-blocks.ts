import type { InstanceHeader, RegistrationHeader } from '../../shared/replicated/instance-header.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import type { Registration, Status } from '../../shared/replicated/records.ts';
import {
  endOf,
  endOfText,
  registrationFromJson,
  registrationFromParts,
  registrationToJson,
  startOf,
} from '../../shared/replicated/stored/logged-registration.ts';
import type { End } from '../../shared/replicated/stored/metadata-interner.ts';
import { type Counts, type Extras, extrasOf, storedInstance } from './instance-lines.ts';
import { checkCounts, parsed, whole } from './stored-values.ts';

/*
 * Pages of the history from feature level 10 on, and snapshots of levels 10 and 11, store instances in blocks. The first line of a block is
 * one JSON array with the status, the form and the `Counts` of all its instances. Each count is the difference to the
 * instance before it. One line for each instance follows, with its registration and, after a tab, its `Additions`.
 *
 * The end of a registration has its metadata and its lease times, and is written only once in a snapshot or a page.
 * Later registrations with the same end have only their start. Because each registration has its own line, a search
 * parses only the registrations that it wants, and a reader can pause between any two of them.
 *
 * A block stores nothing that can be derived, such as estimates of memory, so a later release can derive it differently.
 */

const valuesPerInstance = 8;

/**
 * The form says what the line of an instance has. A form of 0 or more is the number of an end, and the line has only
 * the start of the registration.
 */
const forms = {
  whole: -1,
  /** The line has the whole registration, whose end gets the next number. */
  newEnd: -2,
  /** The line has no registration, because the instance before it has the same registration. */
  repeated: -3,
} as const;

/** `TextNumbers` forgets its texts when it knows this many, because a larger map blocks the event loop when it grows. */
const maxKnownTexts = 32_768;

/** Numbers the texts that a snapshot or a page writes only once, in the order of their first use. */
export class TextNumbers {
  readonly #known = new Map<string, number>();
  #count = 0;

  /** Returns the number of a text, or `undefined` if the text gets the next number now and so must be written. */
  take(text: string): number | undefined {
    const known = this.#known.get(text);
    if (known !== undefined) return known;
    if (this.#known.size === maxKnownTexts) this.#known.clear();
    this.#known.set(text, this.#count++);
    return undefined;
  }
}

/** The two parts of a registration's text. The end is empty if the registration shares none. */
export interface RegistrationTexts {
  readonly start: string;
  readonly end: string;
}

export function textsOfRegistration(registration: Registration): RegistrationTexts {
  const end = endOf(registration);
  return end ? { start: startOf(registration), end: end.text } : { start: registrationToJson(registration), end: '' };
}

export type Additions = Extras & { readonly set?: readonly [draining: 0 | 1, weight: number] };

export function additionsOf(instance: InstanceHeader): Additions | undefined {
  const { maintenance } = instance;
  const extras = extrasOf(instance);
  return maintenance ? { ...extras, set: [maintenance.draining ? 1 : 0, maintenance.weight] } : extras;
}

/** @throws Error as `storedInstance` */
export function withAdditions<Known extends RegistrationHeader>(
  registration: Known,
  status: Status,
  counts: Counts,
  additions: Additions | undefined,
): InstanceHeader<Known> {
  if (!additions) return storedInstance(registration, status, counts);
  const { set, ...extras } = additions;
  return storedInstance(registration, status, counts, extras, set?.[0], set?.[1]);
}

const zero: Counts = {
  leaseId: 0,
  registeredAtMs: 0,
  lastHeartbeatMs: 0,
  leaseRenewedAtMs: 0,
  lastHeartbeatIndex: 0,
  revision: 0,
};

/** Whether the line is the first of a block. A line of `instance-lines.ts` has a number after its bracket. */
export const beginsBlock = (line: string): boolean => line.startsWith('["');

/**
 * Encodes the blocks of one snapshot or page. The bytes depend only on the values of the instances, and never on which
 * objects they share, because members compare the hashes of their snapshots.
 */
export class BlockEncoder {
  readonly #ends = new TextNumbers();
  #values: (Status | number)[] = [];
  #lines: string[] = [];
  #last = zero;

  /** @param isRepeated whether the instance that was added before has the same registration */
  add(instance: Instance, isRepeated = false): void {
    this.addHeader(instance, isRepeated ? null : textsOfRegistration(instance.registration));
  }

  /** @param texts those of the registration, or `null` if the instance that was added before has the same registration */
  addHeader(instance: InstanceHeader, texts: RegistrationTexts | null): void {
    const form = !texts ? forms.repeated : texts.end ? (this.#ends.take(texts.end) ?? forms.newEnd) : forms.whole;
    const text = !texts ? '' : form < 0 ? texts.start + texts.end : texts.start;
    const additions = additionsOf(instance);
    // A registration that has a tab as white space also gets additions, so that the last tab always begins them.
    const hasTab = additions || (form < 0 && text.includes('\t'));
    this.#lines.push(hasTab ? `${text}\t${JSON.stringify(additions ?? {})}\n` : `${text}\n`);
    const last = this.#last;
    this.#values.push(
      instance.status,
      form,
      instance.leaseId - last.leaseId,
      instance.registeredAtMs - last.registeredAtMs,
      instance.lastHeartbeatMs - last.lastHeartbeatMs,
      instance.leaseRenewedAtMs - last.leaseRenewedAtMs,
      instance.lastHeartbeatIndex - last.lastHeartbeatIndex,
      instance.revision - last.revision,
    );
    this.#last = instance;
  }

  /** Ends the block of the instances that were added since the last call, and returns its lines with their newlines. */
  takeLines(): readonly string[] {
    const lines = this.#lines;
    if (lines.length > 0) lines.unshift(`${JSON.stringify(this.#values)}\n`);
    this.#values = [];
    this.#lines = [];
    return lines;
  }
}

/**
 * Decodes the blocks of one snapshot or page. It takes the lines in order, without their newlines. All methods throw an
 * `Error` if a line is damaged.
 */
export class BlockDecoder {
  /** The ends by their numbers. An end that nothing has needed yet is the unparsed line of its instance. */
  readonly #ends: (End | string)[] = [];
  #values: readonly (Status | number)[] = [];
  #position = 0;
  readonly #counts = { ...zero };
  #lastRegistration: Registration | undefined;

  /** Whether the next line belongs to an instance of the current block. */
  get isInBlock(): boolean {
    return this.#position < this.#values.length;
  }

  /** Takes the first line of a block. */
  begin(line: string): void {
    this.#values = parsed<(Status | number)[]>(line);
    this.#position = 0;
    if (this.#values.length % valuesPerInstance !== 0)
      throw new Error('The snapshot is damaged: a block has the wrong number of values.');
  }

  read(line: string): Instance {
    const status = this.#values[this.#position] as Status;
    const form = this.#advance();
    const { leaseId, registeredAtMs, lastHeartbeatMs, leaseRenewedAtMs, lastHeartbeatIndex, revision } = this.#counts;
    checkCounts(leaseId, registeredAtMs, lastHeartbeatMs, leaseRenewedAtMs, lastHeartbeatIndex, revision);
    const text = registrationTextIn(line);
    const registration = whole(() => this.#registrationIn(text, form));
    if (form === forms.newEnd) this.#ends.push(endOf(registration) ?? line);
    this.#lastRegistration = registration;
    const additions = text.length === line.length ? undefined : parsed<Additions>(line.slice(text.length + 1));
    return withAdditions(registration, status, this.#counts, additions);
  }

  /** Passes over an instance without parsing it. If the next instance repeats its registration, skip that one too. */
  skip(line: string): void {
    if (this.#advance() === forms.newEnd) this.#ends.push(line);
    this.#lastRegistration = undefined;
  }

  /** Moves the counts to the next instance, and returns its form. */
  #advance(): number {
    const values = this.#values as readonly number[];
    const counts = this.#counts;
    const at = this.#position;
    this.#position += valuesPerInstance;
    counts.leaseId += values[at + 2] as number;
    counts.registeredAtMs += values[at + 3] as number;
    counts.lastHeartbeatMs += values[at + 4] as number;
    counts.leaseRenewedAtMs += values[at + 5] as number;
    counts.lastHeartbeatIndex += values[at + 6] as number;
    counts.revision += values[at + 7] as number;
    return values[at + 1] as number;
  }

  #registrationIn(text: string, form: number): Registration {
    if (form === forms.whole || form === forms.newEnd) return registrationFromJson(text);
    if (form === forms.repeated && this.#lastRegistration) return this.#lastRegistration;
    const known = this.#ends[form];
    const end = typeof known === 'string' ? endOfText(registrationTextIn(known)) : known;
    if (!end) throw new Error('An instance refers to a registration that is missing.');
    this.#ends[form] = end;
    return registrationFromParts(text, end);
  }
}

function registrationTextIn(line: string): string {
  // The search from the start is much faster, and most lines have no tab.
  return line.includes('\t') ? line.slice(0, line.lastIndexOf('\t')) : line;
}
