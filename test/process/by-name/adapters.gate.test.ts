import { test } from 'vitest';
import { httpLibraries, withHttpLibraries } from '../../harness/http-libraries.ts';
import { howToInstallPackages, runPython } from '../../harness/python.ts';
import { isLongRun } from '../../long-run.ts';
import { isMissing } from '../programs/program.ts';

/** httpx and httpx2 share their adapters. So the gate tries each of these libraries and each kind of adapter once. */
const testClasses = ['Httpx', 'AsyncHttpx2', 'Requests', 'Aiohttp', ...(isLongRun ? ['AsyncHttpx', 'Httpx2'] : [])];

// The libraries mostly wait for their time limits, so they run at once.
test.skipIf(isMissing(httpLibraries, howToInstallPackages)).concurrent.each(testClasses)(
  'Python calls by name: %s',
  async (name) => {
    const environment = { ...withHttpLibraries, MANIFEST_TEST_ALL_LIBRARIES: 'true' };
    await runPython(['-m', 'unittest', `test_adapters.${name}`], environment);
  },
);
