import { afterEach, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { sleep, systemFacilities } from '../../src/client/calls/facilities.ts';
import { Feed } from '../../src/ui/live/feed.ts';
import type { FeedConnection, Request, Update, View } from '../../src/ui/live/view.ts';
import { refusal, type Script, ScriptedMembers } from '../client-cases/scripted-members.ts';
import { HandClock } from '../member/hand-clock.ts';

const overview: View = { method: 'overview', args: [] };
const overviewOf = (instances: number) => ({ problems: [], instances });

let members: ScriptedMembers | null = null;
let clock: HandClock;

// The first `fetch` compiles its parser in another thread, for which the clock would not wait.
beforeAll(async () => {
  const first = await ScriptedMembers.start(1, () => ({ status: 204 }));
  await fetch(first.urls[0] ?? '');
  first.close();
});

beforeEach(() => {
  clock = new HandClock();
  vi.spyOn(systemFacilities, 'after').mockImplementation((delayMs, callback) => clock.after(delayMs, callback));
  vi.spyOn(performance, 'now').mockImplementation(() => clock.monotonicMs());
  vi.spyOn(Date, 'now').mockImplementation(() => clock.wallMs());
});

afterEach(() => {
  members?.close();
  vi.unstubAllGlobals();
  vi.restoreAllMocks();
});

interface Cluster {
  leader: string | null;
  revision: number;
  /** How far the clock of the leader is ahead. */
  aheadMs?: number;
  /** How long its status takes. */
  delayMs?: number;
  /** How many of the next requests for its status get a login page. */
  logins?: number;
}

/** A feed in a browser that opened the page of a member. */
async function startFeed(script: Script, cluster: Cluster): Promise<Feed> {
  members = await ScriptedMembers.start(1, script, async () => {
    const { leader, revision, aheadMs = 0, delayMs = 0 } = cluster;
    await sleep(systemFacilities, delayMs);
    if (cluster.logins) {
      cluster.logins--;
      return 'Log in';
    }
    const at = new Date(Date.now() + aheadMs).toISOString();
    return { at, node: 'node-1', leader, members: [], state: { revision } };
  });
  const [origin = ''] = members.urls;
  vi.stubGlobal('location', { origin, hostname: '127.0.0.1', pathname: '/ui/' });
  return new Feed();
}

/** A page in a browser that does not report closed ports. */
function openPage(feed: Feed) {
  const received: Update[] = [];
  const port = {
    onmessage: (_: { data: Request }) => {},
    postMessage: (update: Update) => received.push(update),
    addEventListener() {},
    start() {},
  };
  feed.connect(port as unknown as MessagePort);
  return {
    received,
    show: (...views: readonly View[]) =>
      port.onmessage({ data: { type: 'show', views: new Map(views.map((view) => [JSON.stringify(view), view])) } }),
    connection: () => received.findLast((update) => update.type === 'connection')?.connection,
  };
}

async function waitForConnection(page: ReturnType<typeof openPage>, meets: (connection: FeedConnection) => boolean) {
  const look = () => {
    const connection = page.connection();
    return connection !== undefined && meets(connection);
  };
  await clock.until(look, 'a connection in another state', 30_000);
  return page.connection() as FeedConnection;
}

it('reports how old something is that cannot be read, although the members respond', async () => {
  const cluster = { leader: 'node-1', revision: 1 };
  let isFailing = false;
  const feed = await startFeed(({ path }) => {
    if (path.startsWith('/v1/catalog')) return 'hang';
    return isFailing ? refusal(503, 'service_unavailable') : { status: 200, body: overviewOf(1) };
  }, cluster);
  const page = openPage(feed);
  page.show(overview);
  await waitForConnection(page, ({ upToDateAtMs }) => upToDateAtMs !== null);
  isFailing = true;
  cluster.revision = 2;
  const { upToDateAtMs } = await waitForConnection(page, ({ reason }) => reason !== null);
  const { heardAtMs } = await waitForConnection(page, (next) => next.heardAtMs > (upToDateAtMs ?? 0) + 5_000);
  expect(page.connection()).toMatchObject({ state: 'live', heardAtMs, upToDateAtMs });
  isFailing = false;
  await waitForConnection(page, (next) => next.reason === null && (next.upToDateAtMs ?? 0) > heardAtMs);
  page.show();
});

it('reads everything again when the cluster has a leader again: the times of removals have changed', async () => {
  const cluster: Cluster = { leader: 'node-1', revision: 1 };
  const feed = await startFeed(
    ({ path }) => (path.startsWith('/v1/catalog') ? 'hang' : { status: 200, body: overviewOf(1) }),
    cluster,
  );
  const page = openPage(feed);
  page.show(overview);
  await waitForConnection(page, ({ upToDateAtMs }) => upToDateAtMs !== null);
  cluster.leader = null;
  await waitForConnection(page, ({ ledAtMs, heardAtMs }) => ledAtMs < heardAtMs);
  const reads = () => members?.seen.filter(({ path }) => path.startsWith('/v1/overview')).length ?? 0;
  const before = reads();
  cluster.leader = 'node-1';
  await clock.until(() => reads() > before, 'another read');
  page.show();
});

it('reads everything again after the computer has slept', async () => {
  const feed = await startFeed(
    ({ path }) => (path.startsWith('/v1/catalog') ? 'hang' : { status: 200, body: overviewOf(1) }),
    { leader: 'node-1', revision: 1 },
  );
  const page = openPage(feed);
  page.show(overview);
  const first = await waitForConnection(page, ({ state, upToDateAtMs }) => state === 'live' && upToDateAtMs !== null);
  await waitForConnection(page, ({ heardAtMs }) => heardAtMs > first.heardAtMs);
  const reads = () => members?.seen.filter(({ path }) => path.startsWith('/v1/overview')).length ?? 0;
  const before = reads();
  vi.spyOn(Date, 'now').mockImplementation(() => clock.wallMs() + 3_600_000);
  await clock.until(() => reads() > before, 'another read');
  page.show();
});

it('does not take what a member knew without a leader for the current state until a leader has confirmed it', async () => {
  const cluster: Cluster = { leader: 'node-1', revision: 1 };
  let isStarting = false;
  const feed = await startFeed(({ path }) => {
    if (path.startsWith('/v1/catalog')) return 'hang';
    return isStarting ? refusal(503, 'service_unavailable') : { status: 200, body: overviewOf(1) };
  }, cluster);
  const page = openPage(feed);
  page.show(overview);
  await waitForConnection(page, ({ upToDateAtMs }) => upToDateAtMs !== null);
  cluster.leader = null;
  const { ledAtMs } = await waitForConnection(page, (next) => next.ledAtMs < next.heardAtMs);
  isStarting = true;
  cluster.leader = 'node-2';
  await waitForConnection(page, ({ reason }) => reason !== null);
  const { heardAtMs } = page.connection() ?? { heardAtMs: 0 };
  expect(await waitForConnection(page, (next) => next.heardAtMs > heardAtMs)).toMatchObject({ ledAtMs });
  isStarting = false;
  await waitForConnection(page, (next) => next.ledAtMs >= next.heardAtMs);
  page.show();
});

it('reads a new view again if its first read began before the cluster had a leader again', async () => {
  const cluster: Cluster = { leader: null, revision: 1 };
  const feed = await startFeed(({ path }) => {
    if (path.startsWith('/v1/catalog')) return 'hang';
    if (!path.startsWith('/v1/search') || cluster.leader !== null) return { status: 200, body: overviewOf(1) };
    cluster.leader = 'node-1';
    // The feed reads the status meanwhile.
    return { status: 200, body: overviewOf(1), afterMs: 3_000 };
  }, cluster);
  const page = openPage(feed);
  page.show(overview);
  await waitForConnection(page, ({ state, upToDateAtMs }) => state === 'live' && upToDateAtMs !== null);
  page.show(overview, { method: 'search', args: [{ text: 'billing' }] });
  const isLoaded = () => page.received.some((update) => update.type === 'loaded' && update.key.includes('search'));
  await clock.until(() => isLoaded(), 'the search');
  const loadedAtMs = Date.now();
  await waitForConnection(page, ({ ledAtMs }) => ledAtMs > loadedAtMs);
  page.show();
});

it('has one source of the status, so a page never names a leader while the connection has none', async () => {
  const cluster: Cluster = { leader: null, revision: 1 };
  const feed = await startFeed(() => 'hang', cluster);
  const page = openPage(feed);
  page.show({ method: 'status', args: [] });
  await waitForConnection(page, ({ state, upToDateAtMs }) => state === 'live' && upToDateAtMs !== null);
  for (const leader of ['node-1', null]) {
    cluster.leader = leader;
    await waitForConnection(page, ({ ledAtMs, heardAtMs }) => ledAtMs >= heardAtMs === (leader !== null));
    expect(page.received.findLast(({ type }) => type === 'loaded')).toMatchObject({ loaded: { value: { leader } } });
  }
  page.show();
});

it('ends a read that waits for a leader as soon as it knows that there is none', async () => {
  const feed = await startFeed(
    ({ path }) => (path.includes('consistency=stale') ? { status: 200, body: overviewOf(1) } : 'hang'),
    { leader: null, revision: 1 },
  );
  const page = openPage(feed);
  page.show(overview);
  const first = await waitForConnection(page, ({ state }) => state === 'live');
  // Before the next status, and so before the first read would time out.
  const { heardAtMs } = await waitForConnection(page, ({ upToDateAtMs }) => upToDateAtMs !== null);
  expect(heardAtMs).toBe(first.heardAtMs);
  page.show();
});

it('uses the clock of the leader, and keeps the time while there is none', async () => {
  const cluster: Cluster = { leader: 'node-1', revision: 1, aheadMs: -600_000 };
  const feed = await startFeed(() => 'hang', cluster);
  const page = openPage(feed);
  page.show(overview);
  const isAbout = (aheadMs: number) => (connection: FeedConnection) =>
    Math.abs(connection.clockAheadMs - aheadMs) < 5_000;
  await waitForConnection(page, isAbout(-600_000));
  Object.assign(cluster, { leader: null, aheadMs: 0 });
  await waitForConnection(page, ({ ledAtMs, heardAtMs }) => ledAtMs < heardAtMs);
  expect(page.connection()).toSatisfy(isAbout(-600_000));
  Object.assign(cluster, { leader: 'node-2', aheadMs: 60_000 });
  await waitForConnection(page, isAbout(60_000));
  page.show();
});

it('keeps a page without a leader although something new that it shows cannot be read', async () => {
  const feed = await startFeed(
    ({ path }) => {
      if (path.startsWith('/v1/catalog')) return 'hang';
      return path.startsWith('/v1/search') ? refusal(503, 'service_unavailable') : { status: 200, body: overviewOf(1) };
    },
    { leader: null, revision: 1 },
  );
  const page = openPage(feed);
  page.show(overview);
  await waitForConnection(page, ({ upToDateAtMs }) => upToDateAtMs !== null);
  page.show(overview, { method: 'search', args: [{ text: 'billing' }] });
  const { isStatusOnly } = await waitForConnection(page, ({ reason }) => reason !== null);
  expect(isStatusOnly).toBe(false);
  page.show();
});

it('does not take the last member for one without data if it stops just before another page is opened', async () => {
  const feed = await startFeed(
    ({ path }) => (path.startsWith('/v1/catalog') ? 'hang' : { status: 200, body: overviewOf(1) }),
    { leader: null, revision: 1 },
  );
  const page = openPage(feed);
  page.show(overview);
  await waitForConnection(page, ({ state, upToDateAtMs }) => state === 'live' && upToDateAtMs !== null);
  members?.close();
  page.show({ method: 'dependencies', args: [] });
  const { isStatusOnly } = await waitForConnection(page, ({ state }) => state === 'lost');
  expect(isStatusOnly).toBe(false);
  page.show();
});

it('reads the services of a large registry on a slow connection, although a response takes longer than that of a member that works', async () => {
  const feed = await startFeed(
    ({ path }) => (path.startsWith('/v1/catalog') ? 'hang' : { status: 200, body: overviewOf(5_000), afterMs: 4_500 }),
    { leader: 'node-1', revision: 1 },
  );
  const page = openPage(feed);
  page.show(overview);
  await waitForConnection(page, ({ upToDateAtMs }) => upToDateAtMs !== null);
  page.show();
});

it('does not report that no member responds while all responses are slow', async () => {
  const cluster = { leader: 'node-1', revision: 1, delayMs: 0 };
  const feed = await startFeed(({ path }) => {
    return path.startsWith('/v1/catalog') ? 'hang' : { status: 200, body: overviewOf(1), afterMs: cluster.delayMs };
  }, cluster);
  const page = openPage(feed);
  page.show(overview);
  const { heardAtMs } = await waitForConnection(page, ({ state }) => state === 'live');
  cluster.delayMs = 4_500;
  await waitForConnection(page, (next) => next.heardAtMs > heardAtMs + 5_000);
  const states = page.received.map((update) => (update.type === 'connection' ? update.connection.state : null));
  expect(states).not.toContain('lost');
  page.show();
});

it('keeps what a page shows while a proxy rejects a request, and reads it again without another change', async () => {
  const cluster = { leader: 'node-1', revision: 1 };
  let isRejecting = false;
  const feed = await startFeed(({ path }) => {
    if (path.startsWith('/v1/catalog')) return 'hang';
    return isRejecting ? { status: 404 } : { status: 200, body: overviewOf(cluster.revision) };
  }, cluster);
  const page = openPage(feed);
  page.show(overview);
  await waitForConnection(page, ({ upToDateAtMs }) => upToDateAtMs !== null);
  isRejecting = true;
  cluster.revision = 2;
  await waitForConnection(page, ({ reason }) => reason !== null);
  isRejecting = false;
  await waitForConnection(page, ({ reason }) => reason === null);
  const values = page.received.filter(({ type }) => type === 'loaded' || type === 'rejected');
  expect(values).toMatchObject([1, 2].map((instances) => ({ loaded: { value: { instances } } })));
  page.show();
});

it('is lost after two failed requests, not after one, and reports when a login has expired', async () => {
  const cluster: Cluster = { leader: 'node-1', revision: 1 };
  const feed = await startFeed(() => 'hang', cluster);
  const page = openPage(feed);
  page.show(overview);
  const { heardAtMs } = await waitForConnection(page, ({ state }) => state === 'live');
  cluster.logins = 1;
  await waitForConnection(page, (next) => next.heardAtMs > heardAtMs + 3_000);
  const states = page.received.map((update) => (update.type === 'connection' ? update.connection.state : null));
  expect(states).not.toContain('lost');
  cluster.logins = 1_000;
  expect(await waitForConnection(page, ({ state }) => state === 'lost')).toMatchObject({ needsLogin: true });
  cluster.logins = 0;
  expect(await waitForConnection(page, ({ state }) => state === 'live')).toMatchObject({ needsLogin: false });
  page.show();
});

it('is no longer live after the first failed request: the second one can wait long for members that have stopped', async () => {
  const feed = await startFeed(() => 'hang', { leader: 'node-1', revision: 1 });
  const page = openPage(feed);
  page.show(overview);
  await waitForConnection(page, ({ state }) => state === 'live');
  members?.close();
  expect(await waitForConnection(page, ({ state }) => state !== 'live')).toMatchObject({ state: 'connecting' });
  await waitForConnection(page, ({ state }) => state === 'lost');
  page.show();
});

it('forgets pages that are gone, even in browsers that do not report closed ports', async () => {
  const feed = await startFeed(
    ({ path }) => (path.startsWith('/v1/catalog') ? 'hang' : { status: 200, body: overviewOf(1) }),
    { leader: 'node-1', revision: 1 },
  );
  const [gone, open] = [openPage(feed), openPage(feed)];
  for (const page of [gone, open]) page.show(overview);
  for (const page of [gone, open]) await waitForConnection(page, ({ upToDateAtMs }) => upToDateAtMs !== null);
  vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 60_000);
  open.show(overview);
  vi.spyOn(performance, 'now').mockImplementation(() => clock.monotonicMs());
  const before = gone.received.length;
  const heardAtMs = open.connection()?.heardAtMs ?? 0;
  await waitForConnection(open, (next) => next.heardAtMs > heardAtMs);
  expect(gone.received.length).toBe(before);
  open.show();
});

it('names another member for commands while the member of the page is cut off from the leader', async () => {
  const roles = ['follower', 'leader'];
  members = await ScriptedMembers.start(
    2,
    ({ path }) => (path.startsWith('/v1/catalog') ? 'hang' : { status: 200, body: overviewOf(1) }),
    (member, urls) => ({
      node: `node-${member + 1}`,
      leader: 'node-2',
      cluster_identity: 'one',
      members: urls.map((url, i) => ({ id: `node-${i + 1}`, role: roles[i], reachable: true, rest_address: url })),
      state: { revision: 1 },
    }),
  );
  const [origin, other] = members.urls;
  vi.stubGlobal('location', { origin, hostname: '127.0.0.1', pathname: '/ui/' });
  const page = openPage(new Feed());
  page.show(overview);
  await waitForConnection(page, ({ url }) => url === origin);
  roles[0] = 'pre-candidate';
  await clock.until(() => page.connection()?.url === other, 'the other member', 15_000);
  page.show();
});
