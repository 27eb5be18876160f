import type { ProjectedState } from '../../src/projections/roster/projected-state.ts';
import { ReportGuard } from '../../src/shared/base/report-guard.ts';
import { RegistryState } from '../../src/state/registry/registry-state.ts';
import { brokenRosterInvariants } from './roster-invariants.ts';
import { brokenInvariants } from './state-invariants.ts';

/** A check reads the whole state. So a state with twice this many records is checked after every second entry, and so on. */
const recordsPerEntry = 64;

/** Larger states are not checked, because their tests measure memory and the length of slices. */
const maxRecords = 2_000;

function fail(message: string): never {
  throw new Error(message);
}

/** Makes every state machine of the process check its invariants from now on, and reports the errors that a guard catches. */
export function checkInvariants(report: (message: string) => void = fail): void {
  ReportGuard.inspect = (part, error) =>
    report(`The guard has caught an error in the ${part}. ${(error as Error).stack}`);
  RegistryState.inspect = (state, executor, after) => {
    const records = state.storedInstances + state.bareLeases.size + state.keys.used.keys;
    const interval = after === 'snapshot' ? 1 : Math.max(1, Math.ceil(records / recordsPerEntry));
    if (records > maxRecords || state.appliedIndex % interval !== 0) return;
    const [broken] = [...brokenInvariants(state, executor), ...brokenRosterInvariants(state as ProjectedState)];
    if (broken) report(`An invariant is broken after the ${after} with index ${state.appliedIndex}. ${broken}`);
  };
}

/** Lets the guards of this process behave as in production. @returns a function that undoes this */
export function tolerateGuardedErrors(): () => void {
  const [ofGuards, ofStates] = [ReportGuard.inspect, RegistryState.inspect];
  ReportGuard.inspect = undefined;
  // A dropped roster breaks the invariants until it has begun again.
  RegistryState.inspect = undefined;
  return () => {
    ReportGuard.inspect = ofGuards;
    RegistryState.inspect = ofStates;
  };
}

// Benchmarks use the same harnesses as the tests, and must not measure the checks.
if (process.env.VITEST) checkInvariants();
