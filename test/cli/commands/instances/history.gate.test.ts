import { afterEach, describe, expect, it } from 'vitest';
import type { PastChange } from '../../../../src/shared/model/history.ts';
import type { ClusterEvent } from '../../../../src/shared/replicated/causes/cluster-events.ts';
import { run } from '../../command-line.ts';
import { recordOf, ScriptedMember } from '../../scripted-member.ts';

let member: ScriptedMember;

afterEach(() => member.stop());

const instance = { ...recordOf('billing', 'b-1'), status: 'up' } as const;
const beginsAt = '2026-01-01T00:00:00.000Z';

function change(revision: number, more: Partial<PastChange> = {}): PastChange {
  const at = new Date(Date.parse(beginsAt) + revision * 1_000).toISOString();
  const record = { ...instance, version: '2.1.0', changed: ['version'] };
  const before = { version: '2.0.3' };
  const group = { count: 1, instances: 1, service_instances: 1, first_revision: revision, first_at: at };
  return { type: 'updated', revision, at, actor: '10.0.0.7', record, before, ...group, ...more };
}

/** A member with these changes, the latest first. */
async function start(changes: readonly PastChange[], events: readonly ClusterEvent[] = []): Promise<void> {
  member = await ScriptedMember.start(({ url }) => {
    const before = Number(url.searchParams.get('before') ?? Number.POSITIVE_INFINITY);
    const since = url.searchParams.get('since') ?? '';
    const earlier = changes.filter(({ revision, at }) => revision < before && at >= since);
    const page = earlier.slice(0, Number(url.searchParams.get('limit')));
    const next = page.length < earlier.length ? page.at(-1)?.revision : null;
    const searched_back_to = next === null ? beginsAt : page.at(-1)?.first_at;
    const cluster_events = url.searchParams.has('cluster_events') ? events : undefined;
    return {
      body: {
        changes: page,
        cluster_events,
        total: changes.length,
        failures: 0,
        next,
        searched_back_to,
        intervals: [],
      },
    };
  });
}

const history = (args: readonly string[] = [], isTerminal = false) =>
  run(['history', ...args, '--url', member.url], { isTerminal });

describe('history', () => {
  it.each([
    [[], null],
    [['--stale'], 'stale'],
  ])('with %j, the consistency is %s', async (args, consistency) => {
    await start([change(7)]);
    await history(args);
    expect(member.requests.map(({ url }) => url.searchParams.get('consistency'))).toEqual([consistency]);
  });

  it('shows past changes with old and new values', async () => {
    const registered = { type: 'registered', before: null, record: instance } as const;
    const several = [change(14, { count: 3, instances: 2, actor: null }), change(12, { count: 2 })];
    await start([...several, change(10), change(7, registered)]);
    const { code, out, err } = await history(['-o', 'wide']);
    expect({ code, err }).toEqual({ code: 0, err: '' });
    expect(out.split('\n')).toEqual([
      'TIME                      REVISION  EVENT       NAME     ID            BY        CHANGES',
      '2026-01-01T00:00:14.000Z  14        updated     billing  2 instances   -         version: 2.0.3 → 2.1.0',
      '2026-01-01T00:00:12.000Z  12        updated     billing  b-1, 2 times  10.0.0.7  version: 2.0.3 → 2.1.0',
      '2026-01-01T00:00:10.000Z  10        updated     billing  b-1           10.0.0.7  version: 2.0.3 → 2.1.0',
      expect.stringMatching(
        /^2026-01-01T00:00:07.000Z {2}7 {9}registered {2}billing {2}b-1 {11}10.0.0.7 {2}\d\S* REST=http/,
      ),
      '',
    ]);
  });

  it('does not show the address of one instance as that of several', async () => {
    const record = { ...instance, changed: ['interfaces', 'lease_id'], interfaces: { REST: 'http://10.0.0.2' } };
    const moved = { record, before: { interfaces: { REST: 'http://10.0.0.1' }, lease_id: 1 } };
    const registered = { type: 'registered', before: null, record } as const;
    await start([
      change(9, { ...moved, count: 2, instances: 2 }),
      change(8, moved),
      change(7, { ...registered, count: 2, instances: 2 }),
    ]);
    const [, several, one, others] = (await history()).out.split('\n');
    expect([several, others].join()).not.toContain('//10.0.0');
    expect(one).toContain('REST: http://10.0.0.1 → http://10.0.0.2');
  });

  it('takes times for --since and --until', async () => {
    await start([change(12), change(10)]);
    const { out } = await history(['--since', '2026-01-01T00:00:11Z', '--until', '2026-01-01T02:00:00+01:00']);
    expect(out.trim().split('\n')).toHaveLength(2);
    expect(member.requests.at(-1)?.url.searchParams.get('until')).toBe('2026-01-01T01:00:00.000Z');
  });

  it('sends --since, so that a group does not count earlier changes', async () => {
    await start([]);
    await history(['--grouped', '--since', '2026-01-01T01:00:11+01:00']);
    expect(member.last.url.searchParams.get('since')).toBe('2026-01-01T00:00:11.000Z');
  });

  it.each(['--since', '--until'])('also reports to a script that the history begins after %s', async (flag) => {
    await start([]);
    const result = await history([flag, '2025-12-31T00:00:00Z', '-o', 'json']);
    expect(result).toEqual({ code: 0, out: '[]\n', err: `The history begins at ${beginsAt}.\n` });
  });

  it('sends the filters', async () => {
    await start([]);
    const filters = ['--type', 'expired', '--type', 'status', '--tag', 'core', '--grouped'];
    expect(await history(['billing', '--service', 'shop', ...filters], true)).toEqual({
      code: 0,
      out: '',
      err: `No matching changes.\nThe history begins at ${beginsAt}.\n`,
    });
    expect(member.last.url.pathname).toBe('/v1/history');
    expect([...member.last.url.searchParams].map((pair) => pair.join('=')).toSorted()).toEqual([
      'cluster_events=true',
      'grouped=true',
      'limit=50',
      'service=billing',
      'service=shop',
      'tag=core',
      'type=expired',
      'type=status',
    ]);
  });

  it('shows as many changes as requested, and reports whether there are more', async () => {
    await start(Array.from({ length: 2_500 }, (_, i) => change(2_500 - i)));
    const shown = async (...args: string[]) => {
      const { out, err } = await history([...args, '-o', 'json'], true);
      return { changes: JSON.parse(out) as PastChange[], err };
    };
    const more = 'There are older changes. Show more with --limit COUNT.\n';
    expect(await shown()).toMatchObject({ changes: { length: 50 }, err: more });
    const { changes, err } = await shown('--limit', '2400');
    expect(changes.map(({ revision }) => revision)).toEqual(Array.from({ length: 2_400 }, (_, i) => 2_500 - i));
    expect(err).toBe(more);
    expect(await shown('--limit', '2500')).toMatchObject({
      changes: { length: 2_500 },
      err: expect.not.stringContaining(more),
    });
  });

  it('ends at the time of --since', async () => {
    const now = Date.now();
    const changes = [1, 30, 50, 90, 200].map((minutes, i) =>
      change(100 - i, { at: new Date(now - minutes * 60_000).toISOString() }),
    );
    await start(changes);
    const { out, err } = await history(['--since', '1h', '-o', 'json'], true);
    expect(JSON.parse(out)).toEqual(changes.slice(0, 3));
    expect(err).toBe('');
  });

  it.each(['30d', '720h'])('accepts --since %s, as long as the registry keeps the changes', async (since) => {
    await start([change(1, { at: new Date(Date.now() - 29 * 86_400_000).toISOString() })]);
    expect(JSON.parse((await history(['--since', since, '-o', 'json'])).out)).toHaveLength(1);
  });

  it('does not search further back than --since', async () => {
    const searchedUntil = (minutes: number) => new Date(Date.now() - minutes * 60_000).toISOString();
    // Each page is empty, and there is always an older one.
    member = await ScriptedMember.start(() => {
      const searched_back_to = searchedUntil(20 * member.requests.length);
      return { body: { changes: [], total: 0, failures: 0, next: 1, searched_back_to, intervals: [] } };
    });
    await history(['--since', '1h']);
    expect(member.requests).toHaveLength(4);
  });

  it('takes a local time', async () => {
    await start([]);
    await history(['--since', '2026-01-02 04:00']);
    expect(member.last.url.searchParams.get('since')).toBe(new Date(2026, 0, 2, 4).toISOString());
  });

  it('shows the reason of a change, and calls an instance that left removed', async () => {
    const left = { record: { ...instance, status: 'down', changed: ['status'] }, before: { status: 'up' } } as const;
    await start([change(7, { ...left, type: 'deregistered', reason: 'exit code 7\u001b[2J' })]);
    const { out } = await history();
    expect(out).toMatch(
      /^TIME +REVISION +EVENT +NAME +ID +BY +CHANGES\n\S{24} +7 +deregistered .* status: up → removed, exit code 7/,
    );
    expect(out).not.toContain('\u001b');
  });

  it.each(['b-1', 'billing-7d9f8b6c5d-x2k4p-production'])('fits a terminal with the id %s', async (id) => {
    const reason = 'the disk of this host is replaced '.repeat(5).trim();
    await start([change(7, { reason, record: { ...instance, id, changed: [] } })]);
    const { out } = await history([], true);
    expect(out.split('\n').filter((line) => line.length > 100)).toEqual([]);
    expect(out.replaceAll(/\s+/g, ' ')).toContain(reason);
    expect((await history()).out.trim().split('\n')).toHaveLength(2);
  });

  describe('with events of the registry itself', () => {
    const event = (type: ClusterEvent['type'], revision: number): ClusterEvent => {
      return { number: revision, type, revision, at: change(revision).at, text: `text-of-${type}` };
    };
    const events = [event('no_leader', 12), event('restarted', 10), event('leader_changed', 9)];
    const changes = [change(12, { type: 'status', actor: null }), change(10)];
    const rows = async (...args: string[]) => {
      await start(changes, events);
      return (await history(args)).out.match(/text-of-\w+|status|updated/g);
    };
    const all = ['text-of-no_leader', 'status', 'text-of-restarted', 'updated', 'text-of-leader_changed'];

    it.each([
      [[], all],
      [['billing'], ['status', 'text-of-restarted', 'updated']],
      [
        ['--metadata', 'zone=b'],
        ['status', 'text-of-restarted', 'updated'],
      ],
      [['billing', '--cluster-events'], all],
      [['--no-cluster-events'], ['status', 'updated']],
    ])('shows the right rows for %j', async (args, expected) => {
      expect(await rows(...args)).toEqual(expected);
    });

    it('adds the events to JSON only on request', async () => {
      await start(changes, events);
      expect(JSON.parse((await history(['-o', 'json'])).out)).toEqual(changes);
      const { out } = await history(['-o', 'json', '--cluster-events']);
      expect(JSON.parse(out)).toEqual({ changes, cluster_events: events });
    });
  });

  it('rejects --since after --until', async () => {
    await start([]);
    const { code, err } = await history(['--since', '1h', '--until', '2h']);
    expect([code, err]).toEqual([2, 'error: --since must be earlier than --until\n']);
  });

  it('rejects a time that it cannot parse', async () => {
    await start([]);
    expect(await history(['--since', 'lately'])).toMatchObject({
      code: 2,
      err: expect.stringContaining('--since must be a time'),
    });
    expect(member.requests).toEqual([]);
  });
});
