import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { type KeepOptions, type LeaderTerm, LockLostError, type RegistrationBody } from '../../../src/client/index.ts';
import type { ManifestClient } from '../../../src/client/manifest-client.ts';
import { startTestRegistry, type TestRegistry } from '../../../src/testing/index.ts';
import { useVirtualTime } from '../../virtual-time.ts';
import { useIdleClock } from '../idle-clock.ts';
import { failureOf, protocols } from '../members.ts';
import { aborted, gate, programAt } from './lock-world.ts';

useVirtualTime();

let registry: TestRegistry;
let count = 0;
const newName = () => `service-${++count}`;
const patiently = { interval: 10 };

/** No heartbeat is due during a test, so a candidate can learn of a change only through its watch. */
const ttl = { heartbeat_interval: 200, unhealthy_after: 600, remove_after: 900 };

beforeAll(async () => {
  registry = await startTestRegistry();
});
afterAll(() => registry.close());
useIdleClock();

function bodyOf(name: string, id: string): RegistrationBody {
  return { name, id, version: '1.0.0', interfaces: { CLI: id }, ttl, candidate: true };
}

/** The candidate's `lead` returns when its signal is aborted and `stopped` has resolved. */
async function candidate(
  client: ManifestClient,
  body: RegistrationBody,
  stopped?: Promise<void>,
  options?: KeepOptions,
) {
  const terms: LeaderTerm[] = [];
  const lead = async (term: LeaderTerm) => {
    terms.push(term);
    await aborted(term.signal);
    await stopped;
  };
  const kept = await client.keepRegistered(body, { lead, ...options });
  const term = async (position = 0) => {
    await expect.poll(() => terms.length, patiently).toBeGreaterThan(position);
    return terms[position] as LeaderTerm;
  };
  return { kept, terms, term };
}

const leadersOf = async (client: ManifestClient, name: string) =>
  (await client.getInstances(name, { leader: true })).map(({ id }) => id);

describe.each(protocols)('over %s', (protocol) => {
  const program = () => programAt(registry, protocol);

  test('after a drain, the next leader begins only when the work of the old leader has stopped', async () => {
    const [{ client }, name, stopped] = [await program(), newName(), gate()];
    const first = await candidate(client, bodyOf(name, 'a'), stopped.opened);
    const second = await candidate(client, bodyOf(name, 'b'));
    const { signal, fencingToken } = await first.term();
    expect([first.kept.isLeader, first.kept.leaderToken, second.kept.leaderToken]).toEqual([true, fencingToken, null]);
    using view = await client.follow({ services: [name] }).ready();
    expect(view.leader(name)).toMatchObject({ id: 'a', leader_token: fencingToken });

    await client.setMaintenance({ name, id: 'a', draining: true });
    expect(await aborted(signal)).toBeInstanceOf(LockLostError);
    await registry.advance(1_000);
    expect([first.kept.isLeader, await leadersOf(client, name)]).toEqual([false, []]);
    stopped.open();
    expect((await second.term()).fencingToken).toBeGreaterThan(fencingToken);
    await expect.poll(() => view.leader(name)?.id, patiently).toBe('b');
  });

  test.each(['stop', 'deregister', 'close'] as const)('%s waits for the work, and then hands over', async (how) => {
    const [{ client }, { client: other }, name, stopped] = [await program(), await program(), newName(), gate()];
    const first = await candidate(client, bodyOf(name, 'a'), stopped.opened);
    const second = await candidate(other, bodyOf(name, 'b'));
    const { signal } = await first.term();
    const ending =
      how === 'stop' ? first.kept.stop() : how === 'close' ? client.close() : client.deregister(first.kept);
    await aborted(signal);
    await registry.advance(1_000);
    expect(await leadersOf(other, name)).toEqual(['a']);
    stopped.open();
    await ending;
    await second.term();
  });

  test.each(['stop', 'deregister'] as const)('%s hands over if the instance is elected meanwhile', async (how) => {
    const [{ client }, { client: other }, name] = [await program(), await program(), newName()];
    const first = await candidate(other, bodyOf(name, 'a'));
    vi.spyOn(client.calls, 'watch').mockImplementation(() => {
      throw new Error('The watch must not report the election.');
    });
    const second = await candidate(client, bodyOf(name, 'b'));
    await candidate(other, bodyOf(name, 'c'));
    await first.term();
    const deregister = client.calls.deregister.bind(client.calls);
    vi.spyOn(client.calls, 'deregister').mockImplementationOnce(async (...request) => {
      await first.kept.stop();
      expect(await leadersOf(other, name)).toEqual(['b']);
      return deregister(...request);
    });
    await (how === 'stop' ? second.kept.stop() : client.deregister(second.kept));
    expect([await leadersOf(other, name), second.terms]).toEqual([['c'], []]);
  });

  test('a process that another one has replaced stops, and leaves the token of the new process alone', async () => {
    const [{ client }, { client: other }, name] = [await program(), await program(), newName()];
    const old = await candidate(client, bodyOf(name, 'a'), undefined, { onSuperseded: () => {} });
    const { signal } = await old.term();
    const resign = vi.spyOn(client.calls, 'resign');
    const next = await candidate(other, bodyOf(name, 'a'));
    const { fencingToken } = await next.term();
    expect(signal.aborted).toBe(true);
    await registry.advance(1_000);
    await old.kept.stop();
    expect(resign.mock.calls.map(([sent]) => Object(sent).leader_token)).not.toContain(fencingToken);
    expect([next.kept.leaderToken, old.terms.length]).toEqual([fencingToken, 1]);
  });
});

test('resign waits for the work, hands over, and leaves the instance a candidate', async () => {
  const [{ client }, name, stopped] = [await programAt(registry, 'REST'), newName(), gate()];
  const first = await candidate(client, bodyOf(name, 'a'), stopped.opened);
  const second = await candidate(client, bodyOf(name, 'b'));
  const { signal } = await first.term();
  expect(await second.kept.resign()).toBe(false);
  const resigning = first.kept.resign();
  await registry.advance(1_000);
  expect([signal.aborted, await leadersOf(client, name)]).toEqual([true, ['a']]);
  stopped.open();
  expect([await resigning, await leadersOf(client, name)]).toEqual([true, ['b']]);
  await second.term();
  await second.kept.resign();
  await first.term(1);
});

test.each(['stop', 'deregister'] as const)('%s hands over a leadership that has not begun yet', async (how) => {
  const [{ client }, name] = [await programAt(registry, 'REST'), newName()];
  const kept = await client.keepRegistered(bodyOf(name, 'a'));
  await (how === 'stop' ? kept.stop() : client.deregister(kept));
  await client.register(bodyOf(name, 'b'));
  expect(await leadersOf(client, name)).toEqual(['b']);
});

test('registering a kept instance again keeps the safe handover', async () => {
  const [{ client }, name] = [await programAt(registry, 'REST'), newName()];
  await candidate(client, bodyOf(name, 'a'));
  for (const more of [{}, { confirms_handover: false }]) {
    await client.register({ ...bodyOf(name, 'a'), ...more });
    expect(await client.getService(name)).toMatchObject({ confirms_handover: true });
  }
});

test('after a pause of the process, the term is over at once, and the next term has a new token', async () => {
  const [{ client, skip }, name] = [await programAt(registry, 'REST'), newName()];
  const { kept, term } = await candidate(client, bodyOf(name, 'a'));
  const first = await term();
  skip(ttl.unhealthy_after * 800);
  expect([kept.isLeader, first.signal.aborted]).toEqual([false, true]);
  expect((await term(1)).fencingToken).toBeGreaterThan(first.fencingToken);
});

test('a leader keeps its term if its member hangs', async () => {
  const [{ client, proxies }, name] = [await programAt(registry, 'REST'), newName()];
  const short = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 60 };
  const { kept, term } = await candidate(client, { ...bodyOf(name, 'a'), ttl: short });
  const { fencingToken } = await term();
  proxies[0].pause();
  const { heartbeats } = kept;
  await expect.poll(() => kept.heartbeats, patiently).toBeGreaterThan(heartbeats + 1);
  expect(kept.leaderToken).toBe(fencingToken);
});

test('a leader whose work fails steps down with a warning', async () => {
  const [{ client }, name, failing] = [await programAt(registry, 'REST'), newName(), gate()];
  const warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warning.mockRestore());
  const lead = () => failing.opened.then(() => Promise.reject(new Error('no database')));
  await client.keepRegistered(bodyOf(name, 'a'), { lead });
  const second = await candidate(client, bodyOf(name, 'b'));
  failing.open();
  await second.term();
  expect(warning).toHaveBeenCalledWith(expect.stringContaining('no database'), 'ManifestHookWarning');
});

test('a view asks for the environment if it reaches several elections of a service', async () => {
  const [{ client }, name] = [await programAt(registry, 'REST'), newName()];
  for (const environment of ['staging', 'development'] as const) {
    await client.register({ ...bodyOf(name, environment), metadata: { environment } });
  }
  using view = await client.follow({ services: [name] }).ready();
  expect([view.leader(name, 'staging')?.id, view.leader(name, 'production')]).toEqual(['staging', null]);
  expect(() => view.leader(name)).toThrow('Pass the environment');
});

test('rejects lead for an instance that is no candidate', async () => {
  const { client } = await programAt(registry, 'REST');
  const body = { ...bodyOf(newName(), 'a'), candidate: undefined };
  expect(await failureOf(client.keepRegistered(body, { lead: () => {} }))).toMatchObject({ field: 'lead' });
});
