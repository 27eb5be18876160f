import { availableParallelism, totalmem } from 'node:os';
import { defineConfig } from 'vitest/config';
import { backgroundLimitMs } from './test/background/time-limit.ts';
import LongestFirst from './test/durations/longest-first.ts';
import SlowestFiles from './test/durations/slowest-files.ts';
import { fastImports } from './test/fast-imports.ts';
import { v8Flags } from './test/harness/v8-flags.ts';
import { patienceMs, processPatienceMs } from './test/harness/wait-for.ts';
import { noInstallation } from './test/process/no-installation.ts';
import { renamedEnvironments } from './test/renamed-environments.ts';
import { background, isolated, timed, underLoad } from './test/suites.ts';

// Commands look for a member in /etc. Workers inherit this variable, so that tests never find a real member.
Object.assign(process.env, noInstallation);

const gateTests = 'test/**/*.gate.test.ts';
const longTests = 'test/**/*.long.test.ts';

const allTests = 'test/**/*.test.ts';
const withProcesses = 'test/{process,ui}/**/*.test.ts';

/** Tests in one process wait for about half of their time. `test/harness/cluster.ts` has ports for 24 workers. */
const workers = (more: number) => Math.min(2 * availableParallelism() + more, 20);

/** So many files with real processes or a browser run at once. `docs/internals/testing.md` has the measurement. */
const processWorkers = Math.min(availableParallelism() + 1, 20);

/** A larger heap saves a tenth of a worker's CPU time, and costs it 250 MB. */
const largerHeap = ['--min-semi-space-size=64', '--max-semi-space-size=64', '--initial-old-space-size=512'];
const execArgv = totalmem() / workers(1) > 2 ** 31 ? [...v8Flags, ...largerHeap] : v8Flags;

// These limits only end a test that hangs. Some tests compute for ten seconds, and the workers share the cores.
const unitOptions = {
  execArgv,
  isolate: false,
  setupFiles: ['test/harness/invariants.ts', 'test/packed-values.ts', 'test/shared-state.ts'],
  testTimeout: 240_000,
  hookTimeout: 240_000,
  expect: { poll: { timeout: patienceMs } },
};

/** Options for runs that have a build. The set-up prepares the programs that the clients' shared cases start. */
const builtOptions = { ...unitOptions, globalSetup: 'test/process/global-setup.ts' };

/** Options for tests that start members and browsers. */
const processOptions = { ...builtOptions, testTimeout: 300_000, expect: { poll: { timeout: processPatienceMs } } };

const backgroundOptions = {
  ...unitOptions,
  setupFiles: [...unitOptions.setupFiles, 'test/background/setup.ts'],
  env: { TEST_BACKGROUND: 'true' },
  testTimeout: backgroundLimitMs,
  hookTimeout: backgroundLimitMs,
};

const project = (name: string, options: object, include: readonly string[], exclude: readonly string[] = []) => ({
  plugins: [fastImports, renamedEnvironments],
  test: { name, include: [...include], exclude: [...exclude], ...options },
});

const isolatedProject = (files = isolated, options = {}) =>
  project('isolated', { ...unitOptions, ...options, isolate: true }, files);

/** The tests that need no build, and that can share a worker. */
const unitProject = (options: object, exclude: readonly string[] = []) =>
  project('unit', options, [allTests], [withProcesses, ...isolated, ...exclude]);

const reporters = ['default', new SlowestFiles()];

/**
 * Playwright and the chaos tests use `AsyncLocalStorage`, which slows every later promise of their worker. So the tests
 * with processes get new workers, after the others have run.
 */
const afterOthers = { ...processOptions, maxWorkers: processWorkers, sequence: { groupOrder: 1 } };

const lastAndAlone = { ...processOptions, globalSetup: [], maxWorkers: 1, sequence: { groupOrder: 2 } };

/** The long runs have few projects: Vitest ends a worker when the next file belongs to another one. */
function optionsOf(mode: string) {
  switch (mode) {
    case 'main':
      return {
        reporters,
        projects: [
          project('core', builtOptions, [allTests], [withProcesses, gateTests, longTests]),
          project('process', { ...processOptions, globalSetup: [] }, [withProcesses], [gateTests, longTests]),
        ],
      };
    // This mode has the tests that the gate runs after `npm test`.
    case 'gate': {
      const maxWorkers = workers(1);
      return {
        reporters,
        projects: [
          project('unit', { ...builtOptions, maxWorkers }, [gateTests], [withProcesses, ...isolated, ...background]),
          isolatedProject(isolated, { maxWorkers }),
          project('process', afterOthers, ['test/{process,ui}/**/*.gate.test.ts'], [...background, ...underLoad]),
          project('load', lastAndAlone, underLoad),
        ],
      };
    }
    // This mode records no durations, because they depend on what else runs.
    case 'background':
      return {
        maxWorkers: availableParallelism(),
        teardownTimeout: backgroundLimitMs,
        projects: [project('background', backgroundOptions, background)],
      };
    case 'long': {
      // Tests cannot see the mode, because projects do not inherit it.
      const env = { TEST_LONG: 'true' };
      const unit = unitProject({ ...builtOptions, testTimeout: 300_000, env });
      const alone = isolatedProject(isolated, { env });
      const processes = project('process', { ...afterOthers, env }, [withProcesses], timed);
      return { projects: [unit, alone, processes, project('timed', { ...lastAndAlone, env }, timed)] };
    }
    // `npm run check` chooses among these tests, none of which needs a build.
    case 'quick':
      return {
        projects: [
          unitProject(unitOptions, ['test/simulation/**', longTests]),
          isolatedProject(),
          project('python', processOptions, ['test/process/clients/python-{lint,stubs}.gate.test.ts']),
        ],
      };
    default:
      return {
        projects: [unitProject(unitOptions), isolatedProject(), project('process', processOptions, [withProcesses])],
      };
  }
}

export default defineConfig(({ mode }) => ({
  test: {
    maxWorkers: workers(0),
    sequence: { sequencer: LongestFirst },
    fsModuleCache: true,
    ...optionsOf(mode),
  },
}));
