import { test } from 'vitest';
import { howToInstall, httpLibraries, withHttpLibraries } from '../../harness/http-libraries.ts';
import { runPython } from '../../harness/python.ts';
import { isMissing } from '../programs/program.ts';

test.skipIf(isMissing([httpLibraries], howToInstall))('Python calls by name with each HTTP library', async () => {
  await runPython(['-m', 'unittest', 'test_adapters'], { ...withHttpLibraries, MANIFEST_TEST_ALL_LIBRARIES: 'true' });
});
