import { failingCallsOf, type Verdict } from '../../model/verdict.ts';
import { failingCount } from './shown-verdict.ts';

/** A step records how many instances served from its time until the next step. */
export interface ServingStep {
  readonly atMs: number;
  readonly serving: number;
  /** True if the number omits instances that fail their callers. */
  readonly hasFailingCalls?: true;
}

/** Subtracts the instances with an alarm from callers, from the time of the first report. The history has no reports. */
export function workingSteps(steps: readonly ServingStep[], verdict: Verdict | undefined): readonly ServingStep[] {
  const failing = failingCount({ verdict });
  if (failing === 0) return steps;
  const sinceMs = Math.min(...failingCallsOf(verdict).map(({ since }) => Date.parse(since)));
  const lowered = stepsFrom(sinceMs, steps).map(
    ({ atMs, serving }) => ({ atMs, serving: Math.max(0, serving - failing), hasFailingCalls: true }) as const,
  );
  return [...steps.filter(({ atMs }) => atMs < sinceMs), ...lowered];
}

/** Returns the steps from a time on. The step that spans this time begins there. */
export function stepsFrom(beginMs: number, steps: readonly ServingStep[]): readonly ServingStep[] {
  const spanning = steps.findLast(({ atMs }) => atMs <= beginMs);
  return [...(spanning ? [{ ...spanning, atMs: beginMs }] : []), ...steps.filter(({ atMs }) => atMs > beginMs)];
}
