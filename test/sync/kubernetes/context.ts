import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import type { SourceHolder } from '../../../src/sync/holder/source-holder.ts';
import type { OriginContext } from '../../../src/sync/origin.ts';
import { withHint } from '../../../src/sync/origin-error.ts';
import type { SyncLog } from '../../../src/sync/problems.ts';
import { contextOf } from '../../../src/sync/sync-runner.ts';

/** Returns the runner's context for a holder that has only the methods that the test needs. */
export function contextFor(holder: Partial<SourceHolder>, log: SyncLog, signal: AbortSignal): OriginContext {
  return contextOf(holder as SourceHolder, { problemOf: withHint }, { facilities: systemFacilities, log, signal });
}
