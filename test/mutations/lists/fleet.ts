import type { Mutation } from '../mutation.ts';

const stories = { test: 'test/simulation/fleet/stories.test.ts', named: 'keeps the promises' };
const calls = { test: 'test/simulation/fleet/calls.test.ts' };

/** Reports and calls that disagree with what really runs. The judge of the simulated fleet must find each of them. */
export const fleetMutations: readonly Mutation[] = [
  {
    problem: null,
    title: 'A fleet reads as up while a bad release has taken most instances of a service',
    file: 'src/roster/roster.ts',
    search: 'serving * 2 < usual',
    replacement: 'usual < 0',
    caughtBy: [stories],
  },
  {
    problem: null,
    title: 'A fleet gets no alert for a total outage while one instance is in maintenance',
    file: 'src/views/verdict/states.ts',
    search: 'if (shortage.failures.length + shortage.spare.length > 0)',
    replacement:
      "if (tally.draining > 0) return { state: 'draining' };\n  if (shortage.failures.length + shortage.spare.length > 0)",
    caughtBy: [stories],
  },
  {
    problem: null,
    title: 'A fleet reads as partly down during a healthy scale-out',
    file: 'src/roster/next.ts',
    search: "else if (seen.fate === 'starting') roster.starters.set({ of: seen });",
    replacement: "else if (seen.fate === 'starting') roster.open({ of: seen, kind: 'failure', sinceMs: seen.atMs });",
    caughtBy: [stories],
  },
  {
    problem: null,
    title: 'A fleet is partly down, and the explanation ignores the failures that the verdict counts',
    file: 'src/views/why/outages.ts',
    search: '  if (open.length > 0) return yield* describingPartial(alarms, open, true);\n',
    replacement: '',
    caughtBy: [{ ...stories, named: 'four-different-losses' }],
  },
  {
    problem: null,
    title: 'A call by name gives up at an instance that hangs',
    file: 'src/client/by-name/call.ts',
    search: '(isUnserved(outcome) && this.#isSafe)',
    replacement: 'false',
    caughtBy: [calls],
  },
  {
    problem: null,
    title: 'A call by name sends a POST to a second instance of the fleet',
    file: 'src/client/by-name/call.ts',
    search: 'safeMethods.has(method) || hasIdempotencyKey',
    replacement: 'true',
    caughtBy: [calls],
  },
  {
    problem: null,
    title: 'A call by name gives up after two dead instances',
    file: 'src/client/by-name/call.ts',
    search: 'const maxAttempts = 3;',
    replacement: 'const maxAttempts = 2;',
    caughtBy: [calls],
  },
  {
    problem: null,
    title: 'A caller by name keeps spending its attempts on dead instances',
    file: 'src/client/by-name/circuit-breaker.ts',
    search: 'return this.#pauseMs > 0;',
    replacement: 'return false;',
    caughtBy: [calls],
  },
];
