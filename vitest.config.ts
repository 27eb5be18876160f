import { availableParallelism } from 'node:os';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { failedFiles } from './test/flaky-reporter.ts';
import LongestFirst from './test/longest-first.ts';
import { v8Flags } from './test/v8-flags.ts';

/** Long random searches. `npm run check` leaves them to `npm test`. */
const searches = ['test/simulation/**', 'test/storage/{crash,every-byte}.test.ts'];

/** They replace modules of Node.js. In the other files, all tests of a worker share their modules, which halves the time. */
const isolated = [
  'test/api/stuck-clients',
  'test/client/grpc/grpc-lookup',
  'test/node/backup/hanging-backup-disk',
  'test/storage/disk-files',
  'test/transport/grpc/listen-address',
].map((path) => `${path}.test.ts`);

/** They start members and browsers, which takes three quarters of the CPU time of all tests. */
const withProcesses = 'test/{process,ui}/**/*.test.ts';
const withoutProcesses = 'test/{*.test.ts,!(process|ui)/**/*.test.ts}';

/** Those of them that `npm test` runs: the promises of the README, the contract and the quick reference. */
const promises = [
  ...['readme', 'quick-reference', 'python-client', 'python-testing'],
  ...['faults', 'cold-start', 'emptied-registry', 'start-stop'],
].map((name) => `test/process/${name}.test.ts`);

/** More than there are cores: most tests wait most of the time. `test/process/cluster.ts` has ports for 24 workers. */
const maxWorkers = Math.min(3 * availableParallelism() + 1, 20);

const workerOptions = { maxWorkers, execArgv: v8Flags };

const unitOptions = {
  ...workerOptions,
  // Some compute for ten seconds, and the workers share the cores.
  testTimeout: 60_000,
};

/** For tests that start members and browsers. */
const processOptions = {
  globalSetup: 'test/process/global-setup.ts',
  isolate: false,
  ...workerOptions,
  testTimeout: 300_000,
  hookTimeout: 120_000,
  // The default of one second is too short for a browser on a busy machine.
  expect: { poll: { timeout: 30_000 } },
};

const isolatedProject = { test: { name: 'isolated', include: isolated, ...unitOptions } };

const separateProjects = (mode: string) => [
  {
    test: {
      name: 'unit',
      include: ['test/**/*.test.ts'],
      exclude: ['test/process/**', 'test/ui/**', ...isolated, ...(mode === 'quick' ? searches : [])],
      isolate: false,
      ...unitOptions,
    },
  },
  isolatedProject,
  { test: { name: 'process', include: [withProcesses], ...processOptions } },
];

/**
 * One project, because Vitest ends a worker when the next file belongs to another one. A new worker loads all modules
 * again, which takes seconds.
 */
const together = (include: string[], exclude: string[]) => ({
  test: { name: 'all', include, exclude, ...processOptions },
});

/**
 * The second attempt at the files that failed, one after another, on a machine that is idle by then. Real sockets, disks
 * and processes depend on its other load.
 */
const repetition = () => {
  const files = failedFiles();
  const isIsolated = (file: string) => isolated.includes(file);
  const all = { name: 'all', ...processOptions, maxWorkers: 1 };
  return [
    { test: { ...all, include: files.filter((file) => !isIsolated(file)) } },
    { test: { ...isolatedProject.test, include: files.filter(isIsolated) } },
  ];
};

/** For `npm run test:previous-servers`: the tests of both APIs, with the server of `grpc-js` and without the fast path. */
const previousServers = () => {
  const replacement = fileURLToPath(new URL('test/previous-servers/adapter.ts', import.meta.url));
  const resolve = { alias: [{ find: /^\.\/(protocol\/grpc-server|fast-path\/connection)\.ts$/, replacement }] };
  const options = { ...unitOptions, setupFiles: 'test/previous-servers/exceptions.ts' };
  const include = ['test/{api,cli,client}/**/*.test.ts', 'test/previous-servers/in-use.ts'];
  // This file compares the fast path with Fastify by itself.
  const exclude = [...isolated, 'test/api/http/fast-path.test.ts'];
  return [
    { resolve, test: { ...options, name: 'unit', include, exclude, isolate: false } },
    {
      resolve,
      test: { ...options, name: 'isolated', include: isolated.filter((file) => /\/(api|client)\//.test(file)) },
    },
  ];
};

const projectsOf = (mode: string) => {
  if (mode === 'repeat') return repetition();
  if (mode === 'previous-servers') return previousServers();
  if (mode === 'all') return [together(['test/**/*.test.ts'], isolated), isolatedProject];
  // These two divide all files between them.
  if (mode === 'main') return [together([withoutProcesses, ...promises], isolated), isolatedProject];
  if (mode === 'extended') return [together([withProcesses], promises)];
  return separateProjects(mode);
};

export default defineConfig(({ mode }) => ({
  test: {
    reporters: ['default', ['./test/flaky-reporter.ts', { isRepetition: mode === 'repeat' }]],
    sequence: { sequencer: LongestFirst },
    projects: projectsOf(mode),
  },
}));
