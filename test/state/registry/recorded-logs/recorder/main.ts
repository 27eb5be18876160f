/** `npm run tool -- record-logs` records each scenario that has no recording yet, with the released build that it names. */

import { existsSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { levelOf } from '../../../../../src/state/registry/levels.ts';
import { projectDirectory } from '../../../../harness/python.ts';
import { checkOutSources } from '../../../../harness/released-programs.ts';
import { type Build, importBuild } from '../build-machine.ts';
import { listRecordings, writeRecording } from '../recording.ts';
import { Recorder } from './recorder.ts';
import { scenarios } from './scenarios.ts';

/** The releases before 0.7.0 have other folders, and their state creates its own rosters. The first ones have no locks. */
async function importRelease(checkout: string): Promise<Build> {
  if (existsSync(join(checkout, 'src/state'))) return importBuild(checkout);
  const { RegistryState } = await import(join(checkout, 'src/registry/registry-state.ts'));
  RegistryState.prototype.takeLockChanges ??= () => [];
  return {
    ...(await importBuild(checkout, ['registry/commands', 'registry/snapshot'])),
    levelOf,
    emptyState: (limits) => new RegistryState(limits),
    restoringState: (capture, limits) => RegistryState.restoring(capture, limits),
  };
}

const own = await importBuild(projectDirectory);
const recorded = listRecordings();
const missing = Object.entries(scenarios).filter(([name]) => !recorded.includes(name));
if (missing.length === 0) console.log('Each scenario has its recording.');

for (const [name, { commit, level, limits = {}, play }] of missing) {
  const { directory, remove } = await checkOutSources(commit);
  try {
    const recorder = new Recorder(own, await importRelease(directory), limits);
    play(recorder);
    recorder.compareSnapshots();
    writeRecording(name, { commit, level, limits, steps: recorder.steps });
    console.log(`Recorded ${name}, with ${recorder.steps.length} steps.`);
    if (!recorder.difference) continue;
    const prefix = join(mkdtempSync(join(tmpdir(), 'manifest-difference-')), name);
    for (const [build, text] of Object.entries(recorder.difference)) writeFileSync(`${prefix}.${build}`, text);
    console.error(`This build computes something else. Compare ${prefix}.own with ${prefix}.released.`);
    process.exitCode = 1;
  } finally {
    remove();
  }
}
