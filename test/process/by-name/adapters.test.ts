import { test } from 'vitest';
import { howToInstall, httpLibraries, withHttpLibraries } from '../../harness/http-libraries.ts';
import { runPython } from '../../harness/python.ts';
import { isMissing } from '../programs/program.ts';

const testClasses = ['Httpx', 'AsyncHttpx', 'Httpx2', 'AsyncHttpx2', 'Requests', 'Aiohttp'];

test.skipIf(isMissing([httpLibraries], howToInstall)).each(testClasses)('Python calls by name: %s', async (name) => {
  const environment = { ...withHttpLibraries, MANIFEST_TEST_ALL_LIBRARIES: 'true' };
  await runPython(['-m', 'unittest', `test_adapters.${name}`], environment);
});
