import { failingCallsOf, type Verdict } from '../../shared/model/verdict.ts';
import { failingCount } from './shown-verdict.ts';

/** A step records how many instances served from its time until the next step. */
export interface ServingStep {
  readonly atMs: number;
  readonly serving: number;
  /** True if some of these instances had an alarm from callers. */
  readonly hasFailingCalls?: true;
}

/** Marks the steps since calls have been failing. The instances still serve, and may answer other callers. */
export function markedSteps(steps: readonly ServingStep[], verdict: Verdict | undefined): readonly ServingStep[] {
  if (failingCount({ verdict }) === 0) return steps;
  const sinceMs = Math.min(...failingCallsOf(verdict).map(({ since }) => Date.parse(since)));
  const marked = stepsFrom(sinceMs, steps).map((step) => ({ ...step, hasFailingCalls: true }) as const);
  return [...steps.filter(({ atMs }) => atMs < sinceMs), ...marked];
}

/** Returns the steps from a time on. The step that spans this time begins there. */
export function stepsFrom(beginMs: number, steps: readonly ServingStep[]): readonly ServingStep[] {
  const spanning = steps.findLast(({ atMs }) => atMs <= beginMs);
  return [...(spanning ? [{ ...spanning, atMs: beginMs }] : []), ...steps.filter(({ atMs }) => atMs > beginMs)];
}
