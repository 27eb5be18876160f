import { describeCatcher, type Finding, find, type Outcome, vitest } from './catching.ts';
import type { Mutation } from './mutation.ts';
import { ProjectCopy } from './project-copy.ts';
import { describeOutcome, type Tried } from './report.ts';
import { expectKnownNames } from './unknown-names.ts';

export interface RunOptions {
  readonly mutations: readonly Mutation[];
  /** Mutations tried side by side, each in a copy of its own. */
  readonly jobs: number;
  readonly say: (line: string) => void;
  readonly signal: AbortSignal;
}

/**
 * Puts each bug back, alone, and runs what has to catch it. The result is in the order of `mutations`.
 * @throws Error when the tests fail without any bug, or a mutation does not fit its file: nothing would be shown then
 */
export async function tryMutations({ mutations, jobs, say, signal }: RunOptions): Promise<readonly Tried[]> {
  const copies: ProjectCopy[] = [];
  try {
    for (let job = 0; job < Math.min(jobs, mutations.length); job++) copies.push(new ProjectCopy());
    const [first] = copies;
    if (first) {
      await expectKnownNames(mutations, first, signal);
      await expectGreen(mutations, first.directory, say, signal);
    }
    const tried: Tried[] = [];
    let next = 0;
    const work = async (copy: ProjectCopy) => {
      for (let mine = next++; mine < mutations.length; mine = next++) {
        const mutation = mutations[mine];
        if (!mutation) return;
        const one = await tryMutation(mutation, copy, signal);
        tried[mine] = one;
        const problem = mutation.problem === null ? '' : `problem ${mutation.problem}: `;
        say(`${mine + 1} of ${mutations.length}  ${problem}${mutation.title}`);
        for (const outcome of one.outcomes) say(`        ${describeOutcome(outcome)}`);
      }
    };
    await Promise.all(copies.map(work));
    return tried;
  } finally {
    for (const copy of copies) copy.remove();
  }
}

async function tryMutation(mutation: Mutation, copy: ProjectCopy, signal: AbortSignal): Promise<Tried> {
  const outcomes: Outcome[] = [];
  for (const catcher of mutation.caughtBy) {
    const beganMs = performance.now();
    let { seed, ...finding } = await copy.with(mutation, () => find(catcher, copy.directory, signal));
    if (seed !== undefined) {
      // A seed replays exactly, so only this one has to pass without the bug.
      const { result, by } = await find({ ...catcher, simulatorSeeds: 1, from: seed }, copy.directory, signal);
      if (result !== 'survived')
        finding = { result: 'broken', by: `seed ${seed} fails without the bug: ${by}`, effort: '' };
    }
    outcomes.push({ ...finding, tookMs: performance.now() - beganMs });
  }
  return { mutation, outcomes };
}

/** A test that fails anyway would seem to catch everything. */
async function expectGreen(
  mutations: readonly Mutation[],
  directory: string,
  say: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  say('without any bug, all of these have to pass:');
  const check = ({ result, by, effort }: Finding) => {
    if (result !== 'survived') throw new Error(`This fails without any bug, fix it first:\n${by}`);
    say(`        ${effort}: passed`);
  };
  const catchers = mutations.flatMap(({ caughtBy }) => caughtBy).filter((catcher) => 'test' in catcher);
  const inVitest = catchers.filter(({ test }) => !test.endsWith('.py'));
  const whole = inVitest.filter(({ named }) => named === undefined);
  const parts = inVitest.filter(({ test }) => !whole.some((catcher) => catcher.test === test));
  for (const some of [whole, parts]) if (some.length > 0) check(await vitest(some, directory, signal));
  const inPython = catchers.filter(({ test }) => test.endsWith('.py'));
  for (const catcher of new Map(inPython.map((each) => [describeCatcher(each), each])).values()) {
    check(await find(catcher, directory, signal));
  }
}
