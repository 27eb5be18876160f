import { brokenInvariants } from '../../src/registry/invariants.ts';
import { RegistryState } from '../../src/registry/registry-state.ts';

/** A check reads the whole state. So a state with twice this many records is checked after every second entry, and so on. */
const recordsPerEntry = 64;

/** Larger states are not checked, because their tests measure memory and the length of slices. */
const mostRecords = 2_000;

function fail(message: string): never {
  throw new Error(message);
}

/** Makes every state machine of the process check its invariants from now on. */
export function checkInvariants(report: (message: string) => void = fail): void {
  RegistryState.inspect = (state, executor, after) => {
    const records = state.storedInstances + state.bareLeases.size + state.keys.used.keys;
    const interval = after === 'snapshot' ? 1 : Math.max(1, Math.ceil(records / recordsPerEntry));
    if (records > mostRecords || state.appliedIndex % interval !== 0) return;
    const [broken] = brokenInvariants(state, executor);
    if (broken) report(`An invariant is broken after the ${after} with index ${state.appliedIndex}. ${broken}`);
  };
}

// Benchmarks use the same harnesses as the tests, and must not measure the checks.
if (process.env.VITEST) checkInvariants();
