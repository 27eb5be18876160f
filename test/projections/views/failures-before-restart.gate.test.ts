import { expect, test } from 'vitest';
import { makingOverview } from '../../../src/projections/views/overview-maker.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { Incidents } from '../../harness/incidents.ts';

test.each(['down', 'unhealthy'])('keeps the start of a problem of the kind %s across restarts', (kind) => {
  const stage = new Incidents();
  const problems = () =>
    inOneGo(
      makingOverview(stage.state.catalog, stage.state.position, stage.history.recent, { rosters: stage.state.rosters }),
    ).value.problems;
  if (kind === 'unhealthy') stage.start('db/b');
  stage.start('db', { hasCheck: true });
  stage.report('db', 'passing');
  stage.report('db', 'critical');
  const since = stage.now;
  for (let restarts = 0; restarts < 2; restarts++) {
    stage.wait(60);
    stage.newTerm(true);
    stage.report('db', 'critical');
    expect(problems()).toMatchObject([{ kind, since }]);
  }
  stage.report('db', 'passing');
  stage.wait(60);
  stage.report('db', 'critical');
  expect(problems()).toMatchObject([{ kind, since: stage.now }]);
});
