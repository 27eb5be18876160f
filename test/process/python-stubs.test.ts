import { test } from 'vitest';
import { runPython } from '../harness/python.ts';

/** The two halves wait most of the time, so they run at once. */
test.concurrent.each(['test_[a-q]*.py', 'test_[r-z]*.py'])(
  'the Python client passes its own tests against stub servers: %s',
  async (files) => {
    await runPython(['-m', 'unittest', 'discover', '-s', 'clients/python/tests', '-p', files]);
  },
);
