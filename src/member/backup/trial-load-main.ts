/** This file is the program that `loadOnTrial` starts. Its argument is the backup, which it loads as a restored member would. */

import { restoringState } from '../../projections/roster/projected-state.ts';
import { keepDebuggerClosed } from '../../shared/base/runtime/no-debugger.ts';
import { inOneGo } from '../../shared/base/slices.ts';
import { captureOf, withFile } from './backup-files.ts';
import type { Verdict } from './trial-load.ts';

keepDebuggerClosed();

const verdict: Verdict = await withFile(process.argv[2] ?? '', captureOf)
  .then((capture) => inOneGo(restoringState(capture)))
  .then(
    () => ({ problem: null }),
    (error: Error) => ({ problem: error.message }),
  );
process.send?.(verdict, () => process.exit());
