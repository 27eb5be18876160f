import { test } from 'vitest';
import { runPython } from '../../harness/python.ts';

/** This limit is for hundreds of tests together, so it is longer than that of a single test. */
const timeoutMs = 600_000;

/** The two halves wait most of the time, so they run at once. */
test.concurrent.each(['test_[a-q]*.py', 'test_[r-z]*.py'])(
  'the Python client passes its own tests against stub servers: %s',
  async (files) => {
    await runPython(['-m', 'unittest', 'discover', '-s', 'clients/python/tests', '-p', files], {}, timeoutMs);
  },
  timeoutMs + 10_000,
);
