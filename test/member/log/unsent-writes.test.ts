import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryNetwork } from '../../../src/consensus/transport/memory-transport.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

/**
 * What happens to a copy of the write. The transport drops it at once, it is lost after it has left, or it arrives.
 * The last fate applies to all later copies.
 */
type Fate = 'dropped' | 'lost' | 'delivered';

/** Writes at a follower that keeps hearing the leader. */
async function outcomeOf(fates: readonly Fate[]): Promise<{ response: string; isApplied: boolean }> {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  await clock.during(cluster.start(), 'the start');
  onTestFinished(() => clock.during(cluster.stop(), 'the stop'));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const follower = ids.find((id) => id !== cluster.leading) ?? '';
  const { registry } = cluster.member(follower);
  await clock.during(registry.list({}), 'a read');

  let copies = 0;
  const sending = vi.spyOn(cluster.network, 'deliver').mockImplementation((sender, to, message) => {
    const isCopy = sender.address === follower && message.type === 'forward-commands';
    const fate = isCopy ? (fates[copies++] ?? fates.at(-1)) : 'delivered';
    if (fate === 'delivered') return MemoryNetwork.prototype.deliver.call(cluster.network, sender, to, message);
    clock.after(0, () => sender.handler.unreachable(to));
    return fate === 'lost';
  });
  const write = registry.register({ name: 'web', id: 'one', version: '1.0.0', interfaces: { CLI: 'web' } }).then(
    () => 'done',
    (error) => String(error.code),
  );
  const response = await clock.during(write, 'the response');
  sending.mockRestore();
  await clock.pass(1_000);
  const { value } = await clock.during(registry.list({ name: 'web' }), 'a read');
  return { response, isApplied: value.total > 0 };
}

const times = (count: number, fate: Fate): Fate[] => Array.from({ length: count }, () => fate);

test('a write succeeds if the connection to the leader returns before its deadline', async () => {
  expect(await outcomeOf([...times(40, 'dropped'), 'delivered'])).toEqual({ response: 'done', isApplied: true });
});

test('a write that never left its member certainly failed', async () => {
  expect(await outcomeOf(['dropped'])).toEqual({ response: 'service_unavailable', isApplied: false });
});

test.each<{ fates: Fate[] }>([
  { fates: ['lost'] },
  { fates: ['lost', 'dropped'] },
  { fates: ['dropped', 'lost', 'dropped'] },
])('a write has an unknown outcome if one copy has left: $fates', async ({ fates }) => {
  expect((await outcomeOf(fates)).response).toBe('outcome_unknown');
});
