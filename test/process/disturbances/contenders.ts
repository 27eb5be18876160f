import { projectDirectory } from '../../harness/python.ts';
import { latestRelease, latestReleasedVersion } from '../../harness/released-programs.ts';
import { buildPackage } from '../released-packages/packages.ts';
import { CallerProcesses } from './callers.ts';

export const candidateName = 'candidate';

/** A build whose clients and whose command line take part in the comparison. */
export interface Contender {
  readonly name: string;
  /** The directory of the build, which has the layout of this project. */
  readonly root: string;
  readonly callers: CallerProcesses;
}

/** @param candidate a commit that takes the place of this checkout */
export async function buildContenders(candidate: string | undefined): Promise<Contender[]> {
  const roots = new Map([
    [latestReleasedVersion, await buildPackage(latestRelease)],
    [candidateName, candidate ? await buildPackage(candidate) : projectDirectory],
  ]);
  return [...roots].map(([name, root]) => ({ name, root, callers: new CallerProcesses(root) }));
}
