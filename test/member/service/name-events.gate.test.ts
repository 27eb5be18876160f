import { setImmediate } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { claimsOn } from '../../../src/member/service/claims.ts';
import { WatchHub } from '../../../src/member/service/watch-hub.ts';
import { Watching } from '../../../src/member/service/watching.ts';
import { decodeEvents, encodePage } from '../../../src/projections/history/event-page.ts';
import type { GroupedWatchQuery, StreamedEvent } from '../../../src/shared/model/queries/grouped-watch.ts';
import { defaultVisibility } from '../../../src/shared/model/visibility.ts';
import type { ApplyOutcome } from '../../../src/shared/replicated/machine.ts';
import type { Visibility, VisibleFilter } from '../../../src/shared/replicated/queries/visible-filter.ts';
import type { Environment } from '../../../src/shared/replicated/records.ts';
import { groupOfNameEvent, nameEventOf } from '../../../src/state/registry/name-events.ts';
import { Incidents } from '../../harness/incidents.ts';
import { captureOf } from '../../harness/machine-driver.ts';
import { changing, opening, putOf } from '../../state/registry/sources/source-commands.ts';
import { testContext } from '../test-context.ts';

const preview = 'pr-12-on-staging';

function textOf(event: StreamedEvent): string {
  return 'record' in event ? `${event.type} ${event.record.id} ${event.record.claims ?? 'alone'}` : event.type;
}

/** The watches of a member at which staging has an instance of `web` with the tag `blue`. */
class Watched extends Incidents {
  readonly context = testContext({ state: this.state });
  readonly hub: WatchHub | undefined = new WatchHub(this.history, this.context.scheduler);
  readonly watching = new Watching(this.context, { ready: async () => {} }, this.hub as WatchHub);

  constructor() {
    super();
    this.start('web/test', { environment: 'staging', tags: ['blue'] });
  }

  override apply(...command: Parameters<Incidents['apply']>): ApplyOutcome {
    const outcome = super.apply(...command);
    // The constructor of `Incidents` applies entries before the hub exists.
    for (const event of outcome.events) this.hub?.applied(event);
    return outcome;
  }

  crashIn(environment: Environment): void {
    this.start('web/lost', { environment });
    this.crash('web/lost');
  }

  endName(environment: Environment): void {
    this.apply({ type: 'expect', name: 'web', environment, count: 0 });
  }

  /** @returns a function that returns the new events, once the watch has nothing more to deliver */
  async open(query: Partial<GroupedWatchQuery> & VisibleFilter): Promise<() => Promise<string[]>> {
    const end = new AbortController();
    onTestFinished(() => end.abort());
    const stream = this.watching.watch(
      { grouped: true, visibility: defaultVisibility, ...query },
      { signal: end.signal },
    );
    const events: string[] = [];
    void (async () => {
      for await (const event of stream) if (event.type !== 'progress') events.push(textOf(event));
    })();
    await settled();
    return () => settled().then(() => events.splice(0));
  }
}

/** A watch needs only turns of the event loop, and no timer. */
async function settled(): Promise<void> {
  for (let turn = 0; turn < 30; turn++) await setImmediate();
}

const alone = ['updated test alone'];
const contested = ['updated test production,staging'];
const scopes = [{}, { services: ['web'] }, { name: 'we' }];

test.each(scopes)(
  'a view of %j gets one update when a kept name ends, and a plain watch gets nothing',
  async (scope) => {
    const member = new Watched();
    member.crashIn('production');
    const [view, plain] = [await member.open(scope), await member.open({ ...scope, grouped: false })];
    member.endName('production');
    expect([await view(), await plain()]).toEqual([alone, []]);
    member.endName('production');
    member.wait(10);
    expect(await view()).toEqual([]);
  },
);

test.each(scopes)('a view of %j needs no update if an event carries the claims', async (scope) => {
  const member = new Watched();
  const view = await member.open(scope);
  member.start('web/live');
  expect(await view()).toEqual(['registered live production,staging']);
  member.stop('web/live', 'stopped by SIGTERM');
  expect(await view()).toEqual(['deregistered live staging']);
});

test.each(scopes)('a view of %j learns of a claim whose events its filter hides', async (scope) => {
  const member = new Watched();
  const view = await member.open({ ...scope, tags: ['blue'] });
  member.start('web/live');
  expect(await view()).toEqual(contested);
  member.start('web/second');
  member.stop('web/live');
  expect(await view()).toEqual([]);
  member.stop('web/second');
  expect(await view()).toEqual(alone);
});

test.each(scopes)('a view of %j that resumes gets an update only if it has missed a change', async (scope) => {
  const member = new Watched();
  const resumed = async (from: number) => (await member.open({ ...scope, tags: ['blue'], from }))();
  const beforeClaim = member.state.position.revision;
  member.crashIn('production');
  const beforeEnd = member.state.position.revision;
  expect([await resumed(beforeClaim), await resumed(beforeEnd)]).toEqual([contested, []]);
  member.endName('production');
  expect(await resumed(beforeEnd)).toEqual(alone);
  member.start('other');
  expect(await resumed(member.state.position.revision)).toEqual([]);
});

test.each(scopes)('a view of %j is not woken by a claim that it cannot see, or without a record', async (scope) => {
  const member = new Watched();
  const from = member.state.position.revision;
  const views = [
    await member.open(scope),
    await member.open({ ...scope, tags: ['red'], visibility: { named: [preview] } }),
  ];
  member.crashIn(preview);
  member.endName(preview);
  views.push(await member.open({ ...scope, from }));
  for (const view of views) expect(await view()).toEqual([]);
});

test('the crash of a preview names its claim to a view in which only shared instances remain', async () => {
  const member = new Watched();
  Object.assign(member.context.settings, { defaultEnvironment: 'staging' });
  member.stop('web/test');
  member.start('web/shared');
  member.start('web/own', { environment: preview });
  const view = await member.open({ visibility: { named: [preview] } });
  member.crash('web/own');
  expect(await view()).toEqual([`deregistered own ${preview}`]);
});

test('a view that resumes gets no version of an instance before its event', async () => {
  const member = new Watched();
  member.crashIn('production');
  const from = member.state.position.revision;
  member.endName('production');
  member.lapse('web/test');
  expect(await (await member.open({ from }))()).toEqual(['status test alone']);
});

test('a view that resumes learns of a name event although a group of statuses follows it', async () => {
  const member = new Watched();
  member.start('web/second', { environment: 'staging' });
  member.crashIn('production');
  const from = member.state.position.revision;
  member.endName('production');
  for (const id of ['test', 'second']) member.lapse(`web/${id}`);
  expect(await (await member.open({ from }))()).toEqual(['status test alone', 'status second alone']);
});

test('the history shows no name event, in whichever region it is searched', async () => {
  const member = new Watched();
  member.crashIn('production');
  member.endName('production');
  const { page } = await member.history.search({ datacenter: '*' });
  expect(page.changes.map(({ type }) => type)).toEqual(['deregistered', 'registered', 'registered']);
});

test('a name event is read from a stored page as it was written', () => {
  const group = { service: 'web', environment: preview, region: 'us' } as const;
  const stored = decodeEvents(encodePage([nameEventOf(group, 7, 1_000), nameEventOf({ service: 'db' }, 8, 1_000)]));
  expect(stored.map(groupOfNameEvent)).toEqual([group, { service: 'db' }]);
});

test('only a long poll for records ends with a kept name, also if the name has ended before the poll', async () => {
  const member = new Watched();
  member.crashIn('production');
  const end = new AbortController();
  onTestFinished(() => end.abort());
  const ended: string[] = [];
  const after = member.state.position.revision;
  function poll(name: string, followsNames: boolean): Promise<void> {
    const polling = member.watching.longPoll(
      { services: ['web'] },
      { after, waitMs: 60_000, signal: end.signal, followsNames },
      {},
    );
    void polling.then(() => ended.push(name));
    return settled();
  }
  await poll('records', true);
  await poll('history', false);
  member.endName('production');
  await settled();
  await poll('late', true);
  expect(ended).toEqual(['records', 'late']);
});

test('a view of all regions learns of a claim from a copy that its filter hides', async () => {
  const member = new Watched();
  member.apply(opening('us', { kind: 'manifest', distance: 100 }));
  const leaseId = captureOf(member.state).sources[0]?.holder?.leaseId ?? 0;
  const view = await member.open({ services: ['web'], datacenter: '*', tags: ['blue'] });
  const local = await member.open({ services: ['web'] });
  member.apply(changing('us', leaseId, { puts: [putOf('us', 'far', { name: 'web' })] }));
  expect([await view(), await local()]).toEqual([contested, []]);
});

const limitTo = (environment: string) => ({ grants: [{ services: ['web'], environments: [environment] }] });

test.each<[string, Visibility | undefined, string]>([
  ['no further environment', defaultVisibility, 'production,staging'],
  ['one preview', { named: [preview] }, `production,staging,${preview}`],
  ['a pattern', { named: ['pr-*-on-staging'] }, `production,staging,pr-1-on-staging,${preview}`],
  ['everything', undefined, `production,staging,pr-1-on-staging,${preview}`],
  ['only staging', { named: [preview], limit: limitTo('staging') }, 'staging'],
  ['its preview and the base', { named: ['*'], limit: limitTo(preview) }, `staging,${preview}`],
])('a caller that sees %s learns only those claims', (_, visibility, claims) => {
  const member = new Watched();
  for (const environment of [preview, 'production', 'pr-1-on-staging'] as const) member.crashIn(environment);
  expect(claimsOn(member.context, 'web', visibility).join()).toBe(claims);
});
