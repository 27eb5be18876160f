import { expect, test } from 'vitest';
import { startSecured } from '../../server/security/secured.ts';
import { scriptedMember, startForwarder } from './bench.ts';

type Scripted = Awaited<ReturnType<typeof scriptedMember>>;
type Agent = Awaited<ReturnType<typeof startForwarder>>;

function three(name: string): Promise<Scripted[]> {
  const start = async (at: number) =>
    Object.assign(await scriptedMember((_, response) => response.end(name)), { node: `${name}-${at}` });
  return Promise.all([1, 2, 3].map(start));
}

function form(members: readonly Scripted[]): void {
  for (const each of members) each.members = members.map(({ node, url }) => ({ id: node, rest_address: url }));
}

/** The agent remembers no consistent read, so the text names the members that have served it. */
async function ask({ time, send }: Agent): Promise<string> {
  const { text } = await time.until(send('/v1/kv/key?consistent'));
  await time.pass(0);
  return text;
}

test('an agent survives the replacement of all given members and a restart, but follows new addresses', async () => {
  const [old, fresh, foreign] = [await three('old'), await three('new'), await three('foreign')];
  form(old);
  const agent = await startForwarder(old);
  expect(await ask(agent)).toBe('old');
  for (const [at, leaving] of old.entries()) {
    form([...old.slice(at + 1), ...fresh.slice(0, at + 1)]);
    leaving.stop();
    await agent.time.pass(61_000);
    await ask(agent);
  }
  expect(await ask(agent)).toBe('new');
  await agent.stop();

  const { dataDirectory } = agent;
  const restarted = await startForwarder(old, { dataDirectory });
  expect(await ask(restarted)).toBe('new');
  await restarted.stop();

  for (const each of foreign) each.identity = 'second';
  const moved = await startForwarder(foreign, { dataDirectory });
  expect(await ask(moved)).toBe('foreign');
  for (const each of foreign) each.stop();
  expect(await ask(moved)).not.toBe('new');
});

test('an agent without the CA names its variable', async ({ onTestFinished }) => {
  const member = await startSecured();
  onTestFinished(member.stop);
  expect(await ask(await startForwarder([member]))).toContain('MANIFEST_CA_FILE');
});
