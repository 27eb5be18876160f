import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'vitest';
import { projectDirectory, runPython } from '../../harness/python.ts';

/** This limit is for hundreds of tests together, so it is longer than that of a single test. */
const timeoutMs = 600_000;

const folder = join(projectDirectory, 'clients/python/tests');

/** `by-name/adapters.gate.test.ts` runs the tests of the adapters. */
const files = readdirSync(folder).filter((file) => file !== 'test_adapters.py');

/** The two halves wait most of the time, so they run at once. */
test.concurrent.each(['a-q', 'r-z'])(
  'the Python client passes its own tests against stub servers: test_[%s]*.py',
  async (letters) => {
    const modules = files.flatMap((file) => file.match(`^test_[${letters}].*(?=\\.py$)`) ?? []);
    await runPython(['-m', 'unittest', ...modules], { PYTHONPATH: folder }, timeoutMs);
  },
  timeoutMs + 10_000,
);
