import { expect } from 'vitest';
import { latestLevel } from '../../../../src/shared/replicated/feature-levels.ts';
import type { ApplyOutcome, Command, Instance } from '../../../../src/shared/replicated/machine.ts';
import type { InstanceKey } from '../../../../src/shared/replicated/queries/catalog-queries.ts';
import { entry, MachineDriver } from '../../../harness/machine-driver.ts';

/** A `constant` entry is about one instance, key, lock, session, token or node. A `linear` entry reaches many. */
export type Growth = 'constant' | 'linear';

/** The fields that the result of an entry must have, and the number of its events if that is known. */
export type Intended = Readonly<Record<string, unknown>> & { readonly events?: number };

export interface Cost {
  readonly type: Command['type'];
  readonly growth: Growth;
  /** The least CPU time of all rounds. Other programs, the collector and the first use of an index only add to it. */
  readonly microseconds: number;
}

/** A state of any size, and the entries that are measured in it. */
export interface Scenario {
  readonly title: string;
  /** The smaller of the two sizes. The default is 200. */
  readonly size?: number;
  fill(meter: Meter, size: number): void;
  /** Applies the measured entries. It must leave a state of the same size, in which it can run again. */
  round(meter: Meter, size: number): void;
}

/** A state machine with its rosters at the latest feature level, which notes the CPU time of named entries. */
export class Meter extends MachineDriver {
  readonly costs = new Map<string, Cost>();

  constructor() {
    super();
    this.apply({ type: 'open-term', term: 1, coldStart: false, featureLevel: latestLevel });
  }

  /** A number that no earlier entry has had, for new ids. */
  get serial(): number {
    return this.state.appliedIndex;
  }

  /** Each entry takes a millisecond, so that the times of the registrations show their order. */
  override apply(command: Command): ApplyOutcome {
    this.pass(1);
    return super.apply(command);
  }

  constant(what: string, command: Command, intended: Intended): void {
    this.measure('constant', what, command, intended);
  }

  linear(what: string, command: Command, intended: Intended): void {
    this.measure('linear', what, command, intended);
  }

  measure(growth: Growth, what: string, command: Command, intended: Intended): void {
    this.pass(1);
    const bytes = entry(`measured-${this.serial}`, command, this);
    const before = process.cpuUsage();
    const { result, events } = this.state.apply(this.state.appliedIndex + 1, bytes);
    const { user, system } = process.cpuUsage(before);
    expect({ ...result, events: events.length }, what).toMatchObject(intended);
    const microseconds = Math.min(user + system, this.costs.get(what)?.microseconds ?? Number.POSITIVE_INFINITY);
    this.costs.set(what, { type: command.type, growth, microseconds });
  }

  listed({ name, id }: InstanceKey): Instance {
    const instance = this.state.catalog.find(name, id);
    if (!instance) throw new Error(`${name}/${id} is not listed.`);
    return instance;
  }
}

export function times<T>(count: number, make: (n: number) => T): T[] {
  return Array.from({ length: count }, (_, n) => make(n));
}
