import { expect, onTestFinished, test } from 'vitest';
import { hashOf } from '../../../src/server/api/access/secrets.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const offer = { nodes: '*', uses: 1, hash: hashOf('secret'), write: ['pg'], admin: false, secrets: ['old'] };

async function started(settings: ConstructorParameters<typeof MemoryCluster>[0] = {}) {
  const clock = new HandClock();
  const cluster = new MemoryCluster(settings, clock);
  const done = <T>(work: Promise<T>) => clock.during(work, 'the step');
  onTestFinished(() => done(cluster.stop()));
  await done(cluster.start(...ids));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const at = (id: string) => cluster.member(id).registry;
  const invite = (uses: number) => done(at('a').nodeInvitations.create({ ...offer, uses }, 3_600_000, 'ops'));
  const enrol = (id: string, node: string, token = node, secrets = ['old']) =>
    at(id)
      .nodeInvitations.enrol({ invitation: offer.hash, node, name: token, hash: hashOf(token) }, secrets, 'host')
      .then(
        () => 'enrolled',
        ({ message }: Error) => message,
      );
  const atAll = async (work: (id: string) => Promise<unknown>) => (await done(Promise.all(ids.map(work)))).sort();
  return { done, at, invite, enrol, atAll };
}

test('one of three simultaneous hosts gets the last use', async () => {
  const { invite, enrol, atAll } = await started();
  await invite(1);
  const refused = expect.stringContaining('is used up');
  expect(await atAll((id) => enrol(id, id))).toEqual([refused, refused, 'enrolled']);
});

test('one of three simultaneous hosts gets a name, and simultaneous retries take one use', async () => {
  const { done, at, invite, enrol, atAll } = await started();
  await invite(5);
  const refused = expect.stringContaining('already has a token');
  expect(await atAll((id) => enrol(id, 'db', id))).toEqual([refused, refused, 'enrolled']);
  expect(await atAll((id) => enrol(id, 'web'))).toEqual(['enrolled', 'enrolled', 'enrolled']);
  expect(await done(at('b').nodeInvitations.list(['old']))).toMatchObject([{ uses_left: 3 }]);
});

test('an invitation of the admin token ends with the cluster secret', async () => {
  const { done, invite, enrol } = await started();
  await invite(2);
  expect(await done(enrol('a', 'one', 'one', ['new', 'old']))).toBe('enrolled');
  expect(await done(enrol('a', 'two', 'two', ['new']))).toContain('deleted or replaced');
});

test('simultaneous updates of a token all take effect', async () => {
  const { done, at, atAll } = await started();
  await done(at('a').tokens.create({ name: 'ci', write: [], admin: false }, hashOf('ci'), 'ops'));
  await atAll((id) => at(id).tokens.update('ci', { add_write: [id] }, 'ops'));
  expect((await done(at('a').tokens.list())).flatMap(({ write }) => write).sort()).toEqual(ids);
});
