import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { committedDurations, longestFirst, pathInProject, readDurations } from './durations.ts';

export default class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    // Files with equal durations keep the order of Vitest, which knows their projects and sizes.
    const sorted = await super.sort(files);
    const ordered = longestFirst(sorted, ({ moduleId }) => pathInProject(moduleId), readDurations(committedDurations));
    // Isolated files go first. Later, each would end a shared worker, whose successor must load all modules again.
    return ordered.toSorted((a, b) => Number(b.project.config.isolate) - Number(a.project.config.isolate));
  }
}
