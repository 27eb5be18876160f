import { describe, test } from 'vitest';
import { cannotRun } from '../host-agent/site.ts';
import { expectClosed, expectOpen } from './every-route.ts';
import { commonWays, openOnLoopback } from './ways-to-start.ts';

describe.skipIf(cannotRun())('another machine without a token', () => {
  test.for(Object.entries(commonWays))('reads and changes nothing with %s', ([, way]) => expectClosed(way));

  test('reads and changes the registry with a member on loopback with --anonymous write', () =>
    expectOpen(openOnLoopback));
});
