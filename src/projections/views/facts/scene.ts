import type { ServiceFact } from '../../../shared/model/causes/service-facts.ts';
import type { EnvironmentVerdict } from '../../../shared/model/verdict.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import type { Roster } from '../../roster/roster.ts';
import type { Covers } from '../subject.ts';
import { maxNames } from '../verdict/call-texts.ts';
import type { CallFindings } from '../verdict/calls.ts';
import type { Records } from '../verdict/index.ts';
import type { Loss } from '../why/losses.ts';

/** A service in the environment of one verdict. */
export interface Scene extends Records {
  readonly service: string;
  readonly verdict: EnvironmentVerdict;
  readonly covers: Covers;
  /** What callers have reported, about all services. */
  readonly findings: CallFindings;
  readonly listed: ListedService | undefined;
  readonly roster: Roster | undefined;
  /** The latest events of the covered instances, oldest first. */
  readonly events: readonly RegistryEvent[];
  /** The same for the instances of all environments. */
  readonly allEvents: readonly RegistryEvent[];
  /** The service has had more events in the last hour than were read, so a count of its failures can be too low. */
  readonly lacksEvents: boolean;
}

/** A fact with the evidence from which `why` judges causes. */
export interface FoundFact extends Omit<ServiceFact, 'at' | 'until'> {
  readonly atMs?: number | undefined;
  readonly untilMs?: number | undefined;
  /** The losses that the fact states. For a node, these are the losses that its failure can explain. */
  readonly losses?: readonly Loss[];
  readonly release?: RegistryEvent;
  /** The services through which failing calls lead from this service to the one that the fact is about. */
  readonly path?: readonly string[];
  /** This field is true if the trouble has ended, so the fact need not come before a calm verdict. */
  readonly isOver?: boolean;
}

export function aboutInstances(ids: readonly string[]): Pick<ServiceFact, 'instances' | 'instances_total'> {
  const all = [...new Set(ids)].sort();
  return all.length > 0 ? { instances: all.slice(0, maxNames), instances_total: all.length } : {};
}

/** The facts of the kind `restart` are about failures that are over. */
export const currentLossesIn = (facts: readonly FoundFact[]): Loss[] =>
  facts.flatMap(({ kind, losses = [] }) => (kind === 'restart' ? [] : losses));
