import { closeSync, fchmodSync, fstatSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { makePrivate } from '../../../src/cli/terminal/private-output.ts';
import { temporaryDirectory } from '../../server/security/secured.ts';

test.each([
  ['644', '600'],
  ['640', '640'],
])('a file with the mode %s has the mode %s before it gets a secret', (before, after) => {
  const directory = temporaryDirectory();
  onTestFinished(directory.remove);
  const descriptor = openSync(join(directory.path, 'token'), 'w');
  onTestFinished(() => closeSync(descriptor));
  fchmodSync(descriptor, before);
  expect(makePrivate(descriptor) !== '').toBe(before !== after);
  expect((fstatSync(descriptor).mode & 0o777).toString(8)).toBe(after);
});
