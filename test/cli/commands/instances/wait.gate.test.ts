import { afterEach, describe, expect, it } from 'vitest';
import { useIdleClock } from '../../../client/idle-clock.ts';
import { freePorts } from '../../../harness/cluster.ts';
import { run } from '../../command-line.ts';
import {
  currentOf,
  eventOf,
  type PreparedAnswer,
  recordOf,
  ScriptedMember,
  type SeenRequest,
  stream,
} from '../../scripted-member.ts';

useIdleClock();

const members: ScriptedMember[] = [];

afterEach(async () => {
  await Promise.all(members.splice(0).map((member) => member.stop()));
});

async function member(answer: (request: SeenRequest) => PreparedAnswer): Promise<ScriptedMember> {
  const started = await ScriptedMember.start(answer);
  members.push(started);
  return started;
}

const state = (revision: number, ...records: readonly unknown[]) =>
  records.map(currentOf).join('') + eventOf('synced', revision);

describe('wait', () => {
  it('ends at once if the service is up', async () => {
    const { url } = await member(() => stream(state(5, recordOf('a', 'a-1'))));
    expect(await run(['wait', 'a', '--url', url])).toEqual({
      code: 0,
      out: '',
      err: 'waiting for a (at most 60s)\na is up\n',
    });
  });

  it('gives the registry time to respond, even if the wait is shorter', async () => {
    const { url } = await member(() => stream(state(5, recordOf('a', 'a-1'))));
    expect((await run(['wait', 'a', '--timeout', '1ms', '--url', url])).code).toBe(0);
  });

  it('waits for the registry behind a proxy that responds itself', async () => {
    const { url } = await member(() => {
      const isFirst = members[0]?.requests.length === 1;
      return isFirst ? { status: 404, foreign: true, body: 'no backend' } : stream(state(5, recordOf('a', 'a-1')));
    });
    expect((await run(['wait', 'a', '--url', url])).code).toBe(0);
  });

  it('waits for a service that is not registered yet, with a single request', async () => {
    const asked = await member(() =>
      stream(
        state(5) +
          eventOf('registered', 6, recordOf('a', 'a-1', { status: 'unknown' })) +
          eventOf('status', 7, recordOf('a', 'a-1')),
      ),
    );
    expect((await run(['wait', 'a', '--url', asked.url])).code).toBe(0);
    expect(asked.requests.filter(({ url }) => url.pathname !== '/v1/cluster')).toHaveLength(1);
  });

  it('waits for the wanted number of instances of each service that match the filters', async () => {
    const [a, b] = [1, 2].map((i) => [recordOf('a', `a-${i}`), recordOf('b', `b-${i}`)]) as [unknown[], unknown[]];
    const changes = b.map((record, i) => eventOf('registered', 6 + i, record)).join('');
    const asked = await member(() => stream(state(5, ...a) + changes));
    const { code, err } = await run(['wait', 'a', 'b', '--count', '2', '--version', '^1', '--url', asked.url]);
    expect(code).toBe(0);
    expect(err.split('\n').sort()).toEqual(['', 'a is up', 'b is up', 'waiting for a, b (at most 60s)']);
    expect(asked.requests[0]?.url.search).toBe('?version=%5E1&service=a&service=b&initial=true&grouped=true');
  });

  it('ends with 6 if the time is over, and shows the state of each missing service', async () => {
    const sick = recordOf('sick', 'sick-1', { status: 'unhealthy' });
    const { url } = await member(() => stream(state(5, sick, recordOf('well', 'well-1'))));
    const { code, out, err } = await run(['wait', 'well', 'sick', 'none', '--timeout', '1', '--url', url]);
    expect({ code, out }).toEqual({ code: 6, out: '' });
    expect(err).toBe(
      'waiting for well, sick, none (at most 1s)\nwell is up\nerror: not up after 1s: sick, none\n' +
        '  sick: 0 up, sick-1 is unhealthy\n  none: no matching instance is registered\n' +
        'hint: an instance is up while it sends heartbeats: see "register --keep-alive"\n',
    );
  });

  it('counts the instances if too few are up, and names the first of the others', async () => {
    const instances = Array.from({ length: 50 }, (_, i) =>
      recordOf('a', `a-${10 + i}`, { status: i < 45 ? 'up' : 'unhealthy' }),
    );
    const { url } = await member(() => stream(state(5, ...instances)));
    const { err } = await run(['wait', 'a', '--count', '48', '--timeout', '1', '--url', url]);
    expect(err).toContain(
      'error: fewer than 48 instances up after 1s: a\n' +
        '  a: 45 up, a-55 is unhealthy, a-56 is unhealthy, a-57 is unhealthy, and 2 more\n',
    );
  });

  it('waits for the registry, too', async () => {
    let times = 0;
    const { url } = await member(({ url: { pathname } }) => {
      if (pathname === '/v1/watch') times++;
      if (times < 2) return { status: 503, body: { error: 'service_unavailable', message: 'No leader.' } };
      return stream(state(5, recordOf('a', 'a-1')));
    });
    const [port] = await freePorts(1);
    expect((await run(['wait', 'a', '--url', `http://127.0.0.1:${port},${url}`])).code).toBe(0);
  });

  it('shows why the registry is not available if the time is over', async () => {
    const [port] = await freePorts(1);
    const { code, err } = await run(['wait', 'a', '--timeout', '500ms', '--url', `http://127.0.0.1:${port}`]);
    expect(code).toBe(6);
    expect(err).toContain(`the registry is not available: http://127.0.0.1:${port} cannot be reached (ECONNREFUSED).`);
  });

  it('does not wait if the registry rejects the request', async () => {
    const { url } = await member(() => ({ status: 400, body: { error: 'invalid_parameter', message: 'Bad name.' } }));
    expect((await run(['wait', 'A B', '--url', url])).code).toBe(2);
  });

  it('ends with the error of the registry if it rejects a resumed watch', async () => {
    let times = 0;
    const { url } = await member(({ url: { pathname } }) => {
      if (pathname === '/v1/watch' && times++ === 0) return stream(state(5), 'end');
      return { status: 400, body: { error: 'invalid_parameter', message: 'Use fewer services.' } };
    });
    const { code, err } = await run(['wait', 'a', '--url', url]);
    expect(code).toBe(2);
    expect(err).toContain('Use fewer services.');
  });

  it.each([
    ['--timeout', 'soon'],
    ['--count', '0'],
  ])('refuses %s %s', async (flag, value) => {
    expect((await run(['wait', 'a', flag, value])).code).toBe(2);
  });
});
