import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { temporaryDirectory } from '../../agent/forward/bench.ts';
import { run } from '../../cli/command-line.ts';
import { type Flags, peersOf, placeOf, serving, start } from './started-members.ts';

const secure: Flags = { secure: 'true' };
const withToken: Flags = { 'auth-token': 'shared-token-of-this-test-0123456789' };

test.each([
  [secure, { secure: 'false' }, 'write'],
  [withToken, {}, 'write'],
  [{ anonymous: 'none' }, withToken, 'read'],
])('after %o, a restart with %o needs --anonymous %s once', async (before, after, anonymous) => {
  const place = await placeOf('a');
  await (await serving(place, before)).stop();
  // A supervisor repeats the start.
  for (const _ of [1, 2]) await expect(start(place, after)).rejects.toThrow(`--anonymous ${anonymous}`);
  await (await serving(place, after, { anonymous })).stop();
  await serving(place, after);
});

test.each([secure, withToken])('a member joins a cluster with %o only with that option', async (access) => {
  const [a, b] = [await placeOf('a'), await placeOf('b')];
  const first = await serving(a, access);
  const joining = { ...b, ...peersOf(a, b), join: 'true' };
  const open = await start(joining);
  expect((await open.failed).message).toContain('the member a requires a token');
  expect([open.member.status().lastIndex, first.member.status().membership.voters]).toEqual([0, ['a']]);
  await open.stop();
  await serving(joining, access);
});

test('members are secured in turn, and one that then loses its disk does not return open', async () => {
  const [a, b, c] = [await placeOf('a'), await placeOf('b'), await placeOf('c')];
  const peers = { ...peersOf(a, b, c), rejoin: 'true' };
  const [first, second, third] = await Promise.all([serving(a, peers), serving(b, peers), serving(c, peers)]);
  await first.stop();
  await serving(a, peers, secure);
  await third.stop();
  const stillOpen = await serving(c, peers);
  await second.stop();
  await serving(b, peers, secure);
  await stillOpen.stop();
  const empty = await start(c, peers, { 'data-dir': temporaryDirectory() });
  expect((await empty.failed).message).toContain('--secure true');
});

test('a restored backup does not start without its access control', async () => {
  const [old, restored, file] = [await placeOf('a'), await placeOf('a'), join(temporaryDirectory(), 'backup')];
  await writeFile(file, await (await serving(old, secure)).member.backUp());
  expect((await run(['snapshot', 'restore', file, '--data-dir', `${restored['data-dir']}`])).code).toBe(0);
  await expect(start(restored)).rejects.toThrow('--secure true');
  await serving(restored, secure);
});

test('a replacement at the same address joins an open cluster, and does not warn about the old name', async () => {
  const [a, b, c] = [await placeOf('a'), await placeOf('b'), await placeOf('c')];
  const peers = peersOf(a, b, c);
  const [old, peer] = await Promise.all([serving(c, peers), serving(a, peers), serving(b, peers)]);
  await old.stop();
  const d = { ...c, 'node-id': 'd', 'data-dir': temporaryDirectory() };
  const { lines } = await serving(d, peersOf(a, b, d), { join: 'true', replaces: 'c' });
  await vi.waitFor(() => expect(peer.lines.join()).toMatch(/"peer":"c".*peer refused/), 15_000);
  expect(lines.join()).not.toMatch(/"level":40.*peer refused/);
});
