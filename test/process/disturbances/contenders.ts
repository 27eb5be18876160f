import { projectDirectory } from '../../harness/python.ts';
import { commitOfLevelFourteen, commitOfLevelThirteen } from '../../harness/released-programs.ts';
import { buildPackage } from '../released-packages/packages.ts';
import { CallerProcesses } from './callers.ts';

/** The candidate must be as good as the best of these releases. Add a line for each new release. */
const releases = {
  '0.6.0': commitOfLevelThirteen,
  '0.7.0': commitOfLevelFourteen,
} as const;

export type Release = keyof typeof releases;

export const candidateName = 'candidate';

/** A build whose clients and whose command line take part in the comparison. */
export interface Contender {
  readonly name: string;
  /** The directory of the build, which has the layout of this project. */
  readonly root: string;
  readonly callers: CallerProcesses;
}

/** @param candidate a release or a commit that takes the place of this checkout */
export async function buildContenders(candidate: string | undefined): Promise<Contender[]> {
  const commits: Readonly<Record<string, string>> = releases;
  const roots = new Map<string, string>();
  for (const [name, commit] of Object.entries(commits)) roots.set(name, await buildPackage(commit));
  roots.set(candidateName, candidate ? await buildPackage(commits[candidate] ?? candidate) : projectDirectory);
  return [...roots].map(([name, root]) => ({ name, root, callers: new CallerProcesses(root) }));
}
