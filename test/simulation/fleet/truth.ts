/** What really happens in the fleet. The truth learns nothing from the registry, and imports nothing from the product. */

import { Attempts } from './attempts.ts';
import type { Service } from './day.ts';

/** While one of these lasts, no process answers at a place. A release that can never become ready is `broken`. */
export const deaths = [
  'starting',
  'broken',
  'crashed',
  'killed',
  'memory',
  'hung',
  'dependency',
  'stopped',
  'power',
] as const;

/** During these deaths, no process of the place listens on its port. */
export const refusals = ['starting', 'crashed', 'killed', 'memory', 'stopped', 'power'] as const;

/** The process answers, but the registry cannot learn that. */
export const silences = ['cut', 'agent'] as const;

/**
 * - `drain`: an operator has asked for a drain, which may be in effect.
 * - `drained`: the registry has confirmed the drain of the process that still runs.
 * - `probe`: one probe fails, although the process answers.
 * - `moved`: the host has another address than the one that its agent knows.
 * - `warning`: the process answers, and its probes give a warning.
 * - `engine`: the engine of the container does not respond, and so makes no checks.
 * - `unwanted`: the process has stopped cleanly, although nobody wanted to lose it.
 * - `forgotten`: the host has booted without starting the process, and its agent runs.
 */
type Other = 'drain' | 'drained' | 'probe' | 'moved' | 'warning' | 'engine' | 'unwanted' | 'forgotten';

export type SpellKind = (typeof deaths)[number] | (typeof silences)[number] | Other;

/** How a process ends. One that runs out of `memory` is killed by the kernel. */
export type Ending = 'crashed' | 'killed' | 'memory' | 'stopped' | 'power';

export interface Period {
  readonly fromMs: number;
  /** It is infinite while the period lasts. */
  untilMs: number;
}

/** A period in which something is the matter with a place. */
export interface Spell extends Period {
  readonly kind: SpellKind;
}

/**
 * A period in which calls to a process fail, while its heartbeats and probes go on:
 * - `hung-in-wrapper`: the process hangs, and its wrapper does not.
 * - `500` and `503`: the process gives this status to everything but its probes.
 * - `502`: the process passes on that no instance of the service that it calls works.
 * - `database` and `provider`: the process answers 500 or 502, because the dependency that it `uses` fails.
 * - `reset`: the process reads each call, and then closes the connection.
 * - `wrong-port`: the process does not listen on the port that it has registered.
 */
export interface HiddenFault extends Period {
  readonly kind: 'hung-in-wrapper' | '500' | '502' | '503' | 'database' | 'provider' | 'reset' | 'wrong-port';
  /** The part of the calls that fails, if the others work. */
  readonly share?: number | undefined;
}

/**
 * A period in which the callers on a host fail by their own fault. They still reach the members.
 * - `firewall`: they reach no instance.
 * - `bad-url`: they ask for something to which every instance answers 500.
 * - `no-files`: they lack the file descriptors for further connections, and so send nothing.
 */
export interface CallerFault extends Period {
  readonly kind: 'firewall' | 'bad-url' | 'no-files';
  readonly host: string;
  /** The label of the only service whose calls fail. */
  readonly to: string | undefined;
  /** The part of the calls that fails, if the others work. */
  readonly share: number | undefined;
}

/** A program that calls by name, and reports its failures. */
export interface Witness {
  readonly name: string;
  /** The place of a process that calls only what its service calls. A witness without a place calls every service. */
  readonly place?: Place;
  readonly host: string;
  readonly cuts: readonly Period[];
  /** When its process began. It is infinite while none runs. */
  readonly sinceMs: number;
  /** This list has the time at which each process of the witness ended. */
  readonly endsMs: number[];
}

export interface Program {
  readonly version: string;
  /** It is infinite for a program that never becomes ready. */
  readonly startMs: number;
  /** The program crashes when it has answered for this long. It is infinite for a good program. */
  readonly livesMs: number;
  /** A wrapper sends the heartbeats, and begins before the program listens. */
  readonly isWrapped?: boolean;
  /** The status that the agent's file gives the check before its first probe. */
  readonly firstStatus?: string | undefined;
  /** The program passes its probes, and gives this status to every call. */
  readonly answers?: '500' | '503' | undefined;
}

export const isBad = ({ startMs, livesMs, answers }: Program): boolean =>
  startMs === Infinity || livesMs < Infinity || answers !== undefined;

export const lasts = ({ untilMs }: Period): boolean => untilMs === Infinity;

/** A service on one host, through all the processes that run it there. */
export class Place {
  readonly service: Service;
  readonly host: string;
  readonly spells = new Set<Spell>();
  readonly hiddenFaults: HiddenFault[] = [];
  /** The ids under which its processes have run, with the latest last. */
  readonly ids: string[] = [];
  readonly installed: { readonly atMs: number; readonly program: Program }[] = [];
  /** How many processes have begun here. */
  starts = 0;
  /** When a worker was last killed here, while the others kept answering. */
  workerLostMs = -Infinity;
  /** When a process first answered here. */
  firstAnswerMs = Infinity;
  /** Since when every probe of this place has failed. It is infinite if the latest probe has not. */
  failsProbesSinceMs = Infinity;
  /** The label of another service that listens at the address of this dead place. It uses `serve`. */
  stranger: string | undefined;
  readonly #truth: Truth;

  constructor(truth: Truth, service: Service, host: string) {
    this.#truth = truth;
    this.service = service;
    this.host = host;
  }

  get label(): string {
    return `${this.service.label} on ${this.host}`;
  }

  get answers(): boolean {
    return !this.has(...deaths);
  }

  get hiddenFault(): HiddenFault | undefined {
    return this.hiddenFaults.find(({ untilMs }) => untilMs > this.#truth.nowMs);
  }

  get works(): boolean {
    return this.answers && (!this.hiddenFault || this.hiddenFault.share !== undefined);
  }

  has(...kinds: readonly SpellKind[]): boolean {
    return this.since(Infinity, kinds).length > 0;
  }

  /** Returns the spells that have lasted up to this time or beyond, in the order of their beginning. */
  since(fromMs: number, kinds?: readonly SpellKind[]): Spell[] {
    return [...this.spells].filter(({ kind, untilMs }) => untilMs >= fromMs && (kinds?.includes(kind) ?? true));
  }

  /** Returns since when spells of these kinds have followed each other without a gap, or infinity if none lasts. */
  unbrokenSinceMs(kinds: readonly SpellKind[]): number {
    for (let sinceMs = Infinity; ;) {
      const earlierMs = this.since(sinceMs, kinds)[0]?.fromMs ?? sinceMs;
      if (earlierMs >= sinceMs) return sinceMs;
      sinceMs = earlierMs;
    }
  }

  noteProbe(hasFailed: boolean): void {
    this.failsProbesSinceMs = hasFailed ? Math.min(this.failsProbesSinceMs, this.#truth.nowMs) : Infinity;
  }

  begin(kind: SpellKind): Spell {
    const spell = { kind, fromMs: this.#truth.nowMs, untilMs: Infinity };
    this.spells.add(spell);
    this.#truth.spreadFailures();
    return spell;
  }

  end(...kinds: readonly SpellKind[]): void {
    for (const spell of this.since(Infinity, kinds)) this.close(spell);
  }

  close(spell: Spell): void {
    spell.untilMs = Math.min(spell.untilMs, this.#truth.nowMs);
    if (this.answers) this.firstAnswerMs = Math.min(this.firstAnswerMs, this.#truth.nowMs);
    this.#truth.spreadFailures();
  }

  set(kind: SpellKind, isOn: boolean): void {
    if (!isOn) this.end(kind);
    else if (!this.has(kind)) this.begin(kind);
  }
}

export class Truth {
  readonly places: Place[] = [];
  readonly witnesses: Witness[] = [];
  /** The periods in which the registry had no majority, or had to elect a leader. */
  readonly outages: Period[] = [];
  /** The periods that the grace of a mass silence may cover. */
  readonly graces: Period[] = [];
  readonly callerFaults: CallerFault[] = [];
  /** The periods in which the provider fails. The registry does not know that it exists. */
  readonly providerOutages: Period[] = [];
  readonly attempts = new Attempts();
  /** Each IP address that a host has had. */
  readonly addresses = new Map<string, Period & { readonly host: string }>();
  readonly #clock: { readonly nowMs: number };

  constructor(clock: { readonly nowMs: number }) {
    this.#clock = clock;
  }

  get nowMs(): number {
    return this.#clock.nowMs;
  }

  /** Returns the faults that the callers on a host have had with a service at this time or later. */
  faultsOf(host: string, { label }: Service, fromMs = this.nowMs): CallerFault[] {
    return this.callerFaults.filter(
      (each) => each.host === host && (each.to ?? label) === label && each.untilMs > fromMs,
    );
  }

  isWalled(host: string, service: Service): boolean {
    return this.faultsOf(host, service).some(({ kind }) => kind === 'firewall');
  }

  lacksFiles(host: string, fromMs = this.nowMs): boolean {
    return this.callerFaults.some((each) => each.kind === 'no-files' && each.host === host && each.untilMs > fromMs);
  }

  /** Returns whether the dependency that a service `uses` fails. */
  failsBehind({ uses }: Service): boolean {
    if (uses === 'provider') return this.providerOutages.some(({ untilMs }) => untilMs > this.nowMs);
    return uses !== undefined && !this.placesOf(uses).some(({ answers }) => answers);
  }

  placesOf(label: string | undefined): Place[] {
    return this.places.filter(({ service }) => service.label === label);
  }

  /** Returns the place that an `IP:port` leads to, and since when it does not, because the host has moved. */
  at(address: string): { readonly place: Place | undefined; readonly leftMs: number } {
    const [ip = '', port] = address.split(':');
    const owner = this.addresses.get(ip);
    const place = this.places.find(({ host, service }) => host === owner?.host && service.port === Number(port));
    return { place, leftMs: owner?.untilMs ?? 0 };
  }

  /** A probed service fails while no process of its dependency answers. One with only heartbeats works without it. */
  spreadFailures(): void {
    for (const place of this.places) {
      const { needs, health } = place.service;
      if (needs && health !== 'heartbeats') place.set('dependency', !this.placesOf(needs).some((each) => each.answers));
    }
  }
}
