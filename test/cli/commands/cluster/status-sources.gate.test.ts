import { expect, onTestFinished, test } from 'vitest';
import { run } from '../../command-line.ts';
import { type PreparedAnswer, ScriptedMember, statusOf } from '../../scripted-member.ts';

const notFound = { status: 404, body: { error: 'not_found', message: 'No such path.' } };

async function statusWith(sources: PreparedAnswer, status = statusOf()) {
  const member = await ScriptedMember.start(({ url: { pathname } }) => {
    if (pathname === '/v1/sources') return sources;
    return pathname === '/v1/overview' ? notFound : { body: status };
  });
  onTestFinished(() => member.stop());
  return run(['status', '--url', member.url]);
}

const synced = { kind: 'kubernetes', synced_at: '2026-01-01T00:00:00.000Z' };
const sources = [
  { ...synced, name: 'prod-a', state: 'current', holder: 'sync-1', instances: 120, age: 2 },
  { ...synced, name: 'prod-b', state: 'stale', instances: 7, age: 900 },
  { ...synced, name: 'prod-c', state: 'behind', holder: 'sync-3', instances: 0, age: 5, synced_at: null },
];

test('status shows the size and the age of each source', async () => {
  const { code, out } = await statusWith({ body: { sources } });
  expect(code).toBe(0);
  expect(out).toMatch(/prod-a +kubernetes +current +120 +2 ?s ago +sync-1/);
  expect(out).toMatch(/prod-b +kubernetes +stale +7 +15 ?m.* ago +-/);
  expect(out).toMatch(/prod-c +kubernetes +behind +0 +never +sync-3/);
});

test('status shows the peer regions with their lag, apart from the other sources', async () => {
  const omitted = { count: 5, example: 'full' };
  const us = { ...sources[0], name: 'us', remote: true, distance: 20, holder: 'a\u001b[2J', omitted };
  const status = { ...statusOf(), datacenter: 'eu' };
  const { out } = await statusWith({ body: { sources: [...sources, us] } }, status);
  expect(out).toContain(', region eu\n');
  expect(out).toMatch(/PEER REGION .* LAG .*\nus +20 +current +120 of 125 +2 ?s +a.*\n\nSOURCE/);
  expect(out).not.toContain('\u001b');
});

test('status omits the sources that a member refuses, and those of a member without a leader', async () => {
  expect(await statusWith(notFound)).toMatchObject({ code: 0, out: expect.not.stringContaining('SOURCE'), err: '' });
  const { code, out } = await statusWith({ body: { sources } }, { ...statusOf(), leader: null });
  expect([code, out]).toEqual([4, expect.not.stringContaining('SOURCE')]);
});
