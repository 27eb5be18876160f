/** This file is the contract between an origin and the `SyncRunner`. `test/sync/contract.gate.test.ts` checks each origin. */

import type { Facilities } from '../client/calls/facilities.ts';
import type { InstanceKey } from '../shared/replicated/queries/catalog-queries.ts';
import type { Omissions, SourceInstance } from '../shared/replicated/sources/sources.ts';
import type { SourceHolder, SourceHolderOptions } from './holder/source-holder.ts';
import type { SyncLog, SyncProblem } from './problems.ts';
import type { OutageWording, Readings } from './readings.ts';

/** A system whose instances a sync keeps in a source. An origin consists of its reads and its mapping. */
export interface Origin extends OutageWording {
  /** The settings of the source that the origin decides. */
  readonly source: Omit<SourceHolderOptions, 'name' | 'holder'>;
  /**
   * Reads the origin and reports its instances, until the signal is aborted.
   * @throws OriginError to end the sync. The instances of the source stay
   */
  follow(context: OriginContext): Promise<void>;
}

/** The state of one group of an origin, such as a service. */
export interface Report {
  /** The origin must not change these objects afterwards. */
  readonly instances: readonly SourceInstance[];
  /** The instances of the group that the sync cannot copy. The source shows them as `omitted`. */
  readonly skipped: Omissions | undefined;
  /** Each problem is logged once, although later reports of the group repeat it. */
  readonly problems: readonly SyncProblem[];
}

/** A report removes the instances that it lacks, so an origin reports only what it has read completely. */
export interface OriginReports {
  /** Replaces all groups. The source is not touched before the first call. */
  all(groups: ReadonlyMap<string, Report>): void;
  group(group: string, report: Report): void;
  /** Changes one instance in the group that has the name of its service. It takes constant time. */
  instance(change: { readonly put?: SourceInstance; readonly remove?: InstanceKey }): void;
  /** The reports so far are the origin's state at this position. */
  position(position: number): void;
  /** The origin has lost its data, so the instances that the next `all` lacks are removed only after a while. */
  dataLoss(): void;
}

export interface OriginContext {
  readonly report: OriginReports;
  /** The origin adds a reading for each of its loops. The source is renewed only while all of them are current. */
  readonly readings: Readings;
  /** A sync that also writes to its origin must do so only while it holds the source. */
  readonly holder: Pick<SourceHolder, 'isHolder' | 'subscribe'>;
  readonly facilities: Facilities;
  readonly log: SyncLog;
  /** This signal is aborted when the sync must stop. */
  readonly signal: AbortSignal;
}
