import { expect, test } from 'vitest';
import type { WhyQuery } from '../../../../src/shared/model/causes/explanation.ts';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import { Incidents } from '../../../harness/incidents.ts';

const role = { candidate: true };
const confirming = { role: { candidate: true, confirms_handover: true } };

function stageWith(options: Parameters<Incidents['start']>[1] = { role }, stage = new Incidents()): Incidents {
  for (const id of ['a', 'b']) stage.start(`billing/${id}`, options);
  stage.wait(5);
  return stage;
}

/** Returns the sentences about the leaders, with placeholders for the times and the tokens. */
async function textsOf(stage: Incidents, query?: Omit<WhyQuery, 'service'>): Promise<readonly string[] | undefined> {
  const { leaders } = await stage.why('billing', query);
  return leaders?.map(({ text }) => text.replaceAll(/\d{4}-\S+Z/g, 'TIME').replace(/token \d+/, 'token N'));
}

test('a service without candidates has no field leaders', async () => {
  expect(await stageWith({}).why('billing')).not.toHaveProperty('leaders');
});

test('names the leader, its token, and the time and the reason of its election', async () => {
  const stage = stageWith();
  stage.drain('billing/a');
  const since = stage.now;
  stage.wait(5);
  const leader_token = stage.state.catalog.find('billing', 'b')?.leaderToken;
  expect((await stage.why('billing')).leaders).toMatchObject([{ instance: 'b', leader_token, since }]);
  expect(await textsOf(stage)).toEqual([
    'Instance b has been the leader since TIME, with the fencing token N. It was elected because a was drained.',
  ]);
});

test('a change of the leader is neither an outage nor a change before one', async () => {
  const [plain, elected] = [stageWith({}), stageWith()];
  for (const id of ['a', 'b', 'a', 'b']) {
    const leaderToken = elected.state.catalog.find('billing', id)?.leaderToken ?? 0;
    const { result } = elected.apply({ type: 'resign', name: 'billing', id, leaderToken });
    expect(result).toMatchObject({ resigned: true });
  }
  const outageOf = async (stage: Incidents) => {
    const { cause, facts, summary } = await stage.why('billing');
    return JSON.stringify({ cause, facts, summary }).replaceAll(/\d{4}-[\d:.T-]+Z/g, 'TIME');
  };
  expect(await outageOf(elected)).toBe(await outageOf(plain));
  for (const stage of [plain, elected]) for (const id of ['a', 'b']) stage.crash(`billing/${id}`);
  expect(await outageOf(elected)).toBe(await outageOf(plain));
});

test('names the leader of the environment that the explanation is about', async () => {
  const stage = stageWith({ role, environment: 'staging' });
  stage.start('billing/p', { role, environment: 'production' });
  stage.start('billing/n', { role });
  stage.start('billing/d', { environment: 'development' });
  const leadersOf = async (environment?: string) =>
    (await stage.why('billing', { environment })).leaders?.map((each) => `${each.environment} ${each.instance}`);
  expect(await leadersOf()).toEqual(['production p']);
  expect(await leadersOf('staging')).toEqual(['staging a']);
  expect(await leadersOf('development')).toBeUndefined();
});

test('names the election of the leader that remains when an upgrade merges two elections', async () => {
  const stage = new Incidents({}, undefined, levelFor.mergedElections - 1);
  stage.start('billing/a', { role });
  const since = stage.now;
  stage.wait(5);
  stage.start('billing/p', { role, environment: 'production' });
  stage.apply({ type: 'raise-level', featureLevel: levelFor.mergedElections });
  expect((await stage.why('billing')).leaders).toMatchObject([{ instance: 'a', since }]);
});

test('reports that no candidate can be elected', async () => {
  const stage = stageWith();
  stage.lapse('billing/b');
  stage.drain('billing/a');
  expect(await textsOf(stage)).toEqual([
    'No instance has led since TIME, when instance a was drained by ops (10.0.0.8). ' +
      'A leader must be up and not draining, but of the candidates, 1 is draining and 1 is unhealthy.',
  ]);
});

test.each<[string, (stage: Incidents) => void]>([
  ['was drained by ops (10.0.0.8)', (stage) => stage.drain('billing/a')],
  ['was deregistered by ops (10.0.0.8)', (stage) => stage.stop('billing/a')],
  ['registered again', (stage) => stage.start('billing/a', confirming)],
])('reports that the election waits for the handover of a leader that %s', async (clause, depose) => {
  const stage = stageWith(confirming);
  depose(stage);
  expect(await textsOf(stage)).toEqual([
    `No instance has led since TIME, when instance a ${clause}. ` +
      'The election waits until a confirms that it has stopped, at most until 30 s after its last heartbeat as the leader.',
  ]);
});

test('reports which instance led at an earlier time', async () => {
  const stage = stageWith();
  const at = stage.now;
  stage.wait(5);
  stage.crash('billing/a');
  expect(await textsOf(stage, { at })).toEqual([expect.stringMatching(/^Instance a had been the leader since TIME/)]);
  expect(await textsOf(stage)).toEqual([expect.stringMatching(/^Instance b has been/)]);
});

test('finds an election that is older than the latest outage', async () => {
  const stage = stageWith();
  for (let round = 0; round < 400; round++) {
    stage.start('billing/other');
    stage.wait(20);
  }
  stage.crash('billing/other');
  expect(await textsOf(stage)).toEqual([expect.stringMatching(/^Instance a has been the leader since TIME/)]);
});

test('names a leader whose election has left the history', async () => {
  const stage = stageWith({ role }, new Incidents({ historyEvents: 20 }));
  for (let other = 0; other < 100; other++) stage.start('other');
  expect(await textsOf(stage)).toEqual([
    'Instance a is the leader, with the fencing token N. Its election is older than the changes that were read.',
  ]);
});

test('a leader stays one after a restart of the registry, until its own heartbeats stay away', async () => {
  const stage = stageWith();
  stage.newTerm(true);
  stage.beat('billing/b');
  stage.drain('billing/b');
  expect((await stage.why('billing')).summary).toMatch(/^billing is unknown since the registry restarted/);
  stage.wait(31);
  stage.lapse('billing/a');
  expect((await textsOf(stage))?.[0]).toContain('when instance a sent no heartbeat after TIME');
});
