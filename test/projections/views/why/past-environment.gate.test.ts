import { expect, test } from 'vitest';
import { Incidents } from '../../../harness/incidents.ts';

test.each([
  ['a', 'production'],
  ['s1', 'staging'],
])('names the environment in which the crash of %s has left a service partly down', async (id, environment) => {
  const stage = new Incidents();
  const start = (each: string) => stage.start(`pay/${each}`, each.startsWith('s') ? { environment: 'staging' } : {});
  for (const each of ['a', 'b', 's1', 's2']) start(each);
  stage.wait(3_600);
  stage.crash(`pay/${id}`);
  stage.wait(20);
  start(id);
  const other = environment === 'staging' ? 'production' : 'staging';
  expect((await stage.why('pay', { environment })).summary).toMatch(
    `pay is up in ${environment}: 2 instances are serving. It was partly down from`,
  );
  expect(await stage.why('pay', { environment: other })).not.toHaveProperty('began_at');
  expect(await stage.why('pay')).toMatchObject({ environment: 'production' });
});
