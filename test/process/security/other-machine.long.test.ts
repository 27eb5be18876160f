import { describe, test } from 'vitest';
import { cannotRun } from '../host-agent/site.ts';
import { expectClosed, expectOpen } from './every-route.ts';
import { dockerRunOfManual, furtherWays } from './ways-to-start.ts';

describe.skipIf(cannotRun())('another machine without a token', () => {
  test.for(Object.entries(furtherWays))('reads and changes nothing with %s', ([, way]) => expectClosed(way));

  test('reads and changes the registry with the "docker run" of the manual', () => expectOpen(dockerRunOfManual));
});
