import { EventEmitter } from 'node:events';
import { afterEach, describe, expect, it } from 'vitest';
import { freePorts } from '../../../harness/cluster.ts';
import { type CommandSurroundings, type Outcome, run } from '../../command-line.ts';
import {
  currentOf,
  eventOf,
  type PreparedAnswer,
  recordOf,
  ScriptedMember,
  statusOf,
  stream,
} from '../../scripted-member.ts';

const members: ScriptedMember[] = [];

afterEach(async () => {
  await Promise.all(members.splice(0).map((member) => member.stop()));
});

/** @param answers one for each watch; the last one is repeated */
async function member(...answers: readonly PreparedAnswer[]): Promise<ScriptedMember> {
  let next = 0;
  const started = await ScriptedMember.start(({ url }) =>
    url.pathname === '/v1/cluster' ? { body: statusOf() } : (answers[Math.min(next++, answers.length - 1)] ?? {}),
  );
  members.push(started);
  return started;
}

function change(event: string, revision: number, more: Readonly<Record<string, unknown>> = {}): string {
  return eventOf(event, revision, recordOf('a', `a-${revision}`, more));
}

const compacted = 'event: compacted\ndata: {"revision":50}\n\n';
const current = (id: string) => currentOf(recordOf('a', id));

/** Runs `watch` until standard output has so many lines, then sends the signal of Ctrl+C. */
async function watchLines(
  args: readonly string[],
  lines: number,
  surroundings: CommandSurroundings = {},
): Promise<Outcome> {
  const signals = new EventEmitter();
  const onWrite = (out: string) => {
    if (out.split('\n').length > lines) signals.emit('SIGINT');
  };
  return run(['watch', ...args], { ...surroundings, signals, onWrite });
}

/** Where each watch began. */
const beginnings = ({ requests }: ScriptedMember) =>
  requests.filter(({ url }) => url.pathname === '/v1/watch').map(({ url }) => url.searchParams.get('from'));

describe('watch', () => {
  it('prints a plain line for each change where no terminal is, and ends well with Ctrl+C', async () => {
    const { url } = await member(
      stream(
        eventOf('progress', 6) +
          change('registered', 7) +
          change('updated', 8, { changed: ['version', 'metadata'] }) +
          change('expired', 9, { status: 'down', changed: ['status'] }),
        'stay',
      ),
    );
    expect(await watchLines(['--url', url], 3)).toEqual({
      code: 0,
      out: '7 registered a/a-7 up 1.0.0 -\n8 updated a/a-8 up 1.0.0 version,metadata\n9 expired a/a-9 down 1.0.0 status\n',
      err: '',
    });
  });

  it('prints an object a line as JSON', async () => {
    const { url } = await member(stream(current('a-1') + eventOf('synced', 6) + change('status', 7), 'stay'));
    const { out } = await watchLines(['-o', 'json', '--initial', '--url', url], 3);
    expect(
      out
        .trimEnd()
        .split('\n')
        .map((line) => JSON.parse(line)),
    ).toEqual([
      { event: 'current', record: recordOf('a', 'a-1') },
      { event: 'synced', revision: 6 },
      { event: 'status', revision: 7, record: recordOf('a', 'a-7') },
    ]);
  });

  it('shows a person the time, the change, and what is new', async () => {
    const { url } = await member(
      stream(change('registered', 7) + change('updated', 8, { changed: ['version'], version: '2.0.0' }), 'stay'),
    );
    const { out, err } = await watchLines(['--url', url], 2, { isTerminal: true });
    expect(err).toBe('Watching. Press Ctrl+C to stop.\n');
    expect(out.split('\n')).toEqual([
      expect.stringMatching(/^\d\d:\d\d:\d\d {2}registered {4}a\/a-7 {2}up {2}1\.0\.0 {2}REST=http:.*$/),
      expect.stringMatching(/^\d\d:\d\d:\d\d {2}updated {7}a\/a-8 {2}up {2}2\.0\.0 {2}changed: version$/),
      '',
    ]);
    const painted = await watchLines(['--url', url], 2, { isTerminal: true, colour: true });
    expect(painted.out).toContain('\u001b[32mregistered');
  });

  it('lets no record move the cursor of the terminal', async () => {
    const { url } = await member(
      stream(change('updated', 7, { version: '\u001b[2J', changed: ['\u001b[2J'], status: '\u001b[2J' }), 'stay'),
    );
    for (const isTerminal of [true, false]) {
      expect((await watchLines(['--url', url], 1, { isTerminal })).out).not.toContain('\u001b');
    }
  });

  it('sends the filters, the names and the first revision', async () => {
    const asked = await member(stream(change('status', 7)));
    const args = ['billing', 'x', '--service', 'y', '--tag', 'a', '--metadata', 'zone=b', '--from', '6'];
    await watchLines([...args, '--url', asked.url], 1);
    expect(asked.requests[0]?.url.pathname).toBe('/v1/watch');
    expect(asked.requests[0]?.url.search).toBe(
      '?tag=a&service=y&service=billing&service=x&include_environment=*&from=6&metadata.zone=b',
    );
  });

  it('marks an instance that no longer matches', async () => {
    const { url } = await member(stream(change('status', 7, { matches: false, changed: ['status'] })));
    expect((await watchLines(['--url', url], 1)).out).toBe('7 status a/a-7 up 1.0.0 status no-longer-matches\n');
    expect((await watchLines(['--url', url], 1, { isTerminal: true })).out).toContain('(no longer matches)');
  });

  it('explains at a terminal that --from is in the future, and shows the current state', async () => {
    const { url } = await member(stream(compacted + current('a-1') + eventOf('synced', 50)));
    const future = await watchLines(['--from', '900', '--url', url], 3, { isTerminal: true });
    expect(future.err).toContain('The registry is at revision 50, before 900.');
    expect(future.out).toContain('a/a-1');
    const past = await watchLines(['--from', '3', '--url', url], 3, { isTerminal: true });
    expect(past.err).not.toContain('before');
    expect((await watchLines(['--from', '900', '--url', url], 3)).err).toBe('');
  });

  it.each<[number, PreparedAnswer]>([
    [2, { status: 400, body: { error: 'invalid_parameter', message: 'status must be "up".' } }],
    [5, { status: 401, body: { error: 'unauthorized', message: 'No token.' } }],
    [1, { body: '<html>' }],
  ])('ends with %i if the first response is %j', async (code, answer) => {
    const { url } = await member(answer);
    expect(await run(['watch', '--timeout', '500ms', '--url', url])).toMatchObject({ code, out: '' });
  });

  it('waits longer than --timeout for a registry that has no leader yet', async () => {
    const noLeader = { status: 503, body: { error: 'service_unavailable', message: 'No leader.' } };
    const only = await member(...Array<PreparedAnswer>(4).fill(noLeader), stream(change('registered', 7)));
    const { code, out, err } = await watchLines(['--from', '6', '--timeout', '200ms', '--url', only.url], 1);
    expect({ code, out }).toEqual({ code: 0, out: '7 registered a/a-7 up 1.0.0 -\n' });
    expect(err).toBe('watch interrupted, reconnecting: No leader.\nwatch continues\n');
    expect(new Set(beginnings(only))).toEqual(new Set(['6']));
  });

  it('ends with 4 if all addresses refuse connections until --timeout is over', async () => {
    const [port] = await freePorts(1);
    expect((await run(['watch', '--timeout', '500ms', '--url', `http://127.0.0.1:${port}`])).code).toBe(4);
  });
});

describe('a watch that is interrupted', () => {
  it.each<[string, 'hang up' | 'end', string]>([
    ['the member ends the stream', 'end', ''],
    ['the member closes the watch', 'end', 'event: closed\ndata: {"error":"service_unavailable","message":"x"}\n\n'],
    ['the connection breaks', 'hang up', ''],
    ['the connection breaks within an event', 'hang up', change('registered', 9).slice(0, -5)],
  ])('continues after the last event: %s', async (_what, then, end) => {
    const text = eventOf('progress', 6) + change('registered', 7) + eventOf('progress', 8) + end;
    const only = await member(stream(text, then), stream(change('registered', 9)));
    const { code, out, err } = await watchLines(['--url', only.url], 2);
    expect(code).toBe(0);
    expect(out).toBe('7 registered a/a-7 up 1.0.0 -\n9 registered a/a-9 up 1.0.0 -\n');
    expect(beginnings(only)).toEqual([null, '8']);
    expect(err).toMatch(/^watch interrupted, reconnecting: .*\nwatch continues\n$/);
  });
});

it('watch --cluster-events shows the events of the registry itself', async () => {
  const event = { number: 1, type: 'leader_changed', at: '2026-01-01T00:00:00.000Z', revision: 7, text: 'New leader.' };
  const registry = await member(stream(eventOf('cluster', 7, event)));
  const args = ['--cluster-events', '--url', registry.url];
  expect((await watchLines(args, 1)).out).toBe('7 cluster - - - - # New leader.\n');
  expect((await watchLines(args, 1, { isTerminal: true })).out).toMatch(/ cluster +New leader\.\n$/);
  const { out } = await watchLines([...args, '-o', 'json'], 1);
  expect(JSON.parse(out)).toEqual({ event: 'cluster', revision: 7, cluster_event: event });
  expect(registry.requests.some(({ url }) => url.searchParams.get('cluster_events') === 'true')).toBe(true);
});
