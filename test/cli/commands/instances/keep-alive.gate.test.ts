import { EventEmitter } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { ChildCommand } from '../../../../src/cli/commands/instances/child-command.ts';
import { freePorts } from '../../../harness/cluster.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { run } from '../../command-line.ts';
import { type PreparedAnswer, recordOf, ScriptedMember, type SeenRequest, statusOf } from '../../scripted-member.ts';

const members: ScriptedMember[] = [];

afterEach(async () => {
  await Promise.all(members.splice(0).map((member) => member.stop()));
});

type Script = (request: SeenRequest) => PreparedAnswer | undefined;

/** Accepts registrations, heartbeats and deregistrations, unless `script` has another response. */
async function member(script: Script = () => undefined): Promise<ScriptedMember> {
  let lease = 1;
  const started = await ScriptedMember.start((request) => {
    const scripted = script(request);
    if (scripted) return scripted;
    if (request.url.pathname === '/v1/cluster') return { body: statusOf() };
    if (request.url.pathname.endsWith('/instances')) return { body: [] };
    if (request.method === 'DELETE') return { body: { message: 'Done.', deregistered_at: '' } };
    if (request.url.pathname === '/v1/heartbeats') return { body: { renewed: 1, failed: [] } };
    return { status: 201, body: { ...(request.body as object), lease_id: lease++, heartbeat_interval: 0.02 } };
  });
  members.push(started);
  return started;
}

/** The writes that it received, such as `POST /v1/services`, without the reason of a deregistration. */
const writes = ({ requests }: ScriptedMember) =>
  requests
    .filter(({ method }) => method !== 'GET')
    .map(({ method, url }) => `${method} ${url.pathname}${url.search.replace(/&reason=[^&]*/, '')}`);

const register = 'POST /v1/services';
const heartbeat = 'POST /v1/heartbeats';
const deregister = 'DELETE /v1/services/a/a-1?lease_id=1';

const refused = (status: number, error: string): PreparedAnswer => ({ status, body: { error, message: `${error}.` } });

/** Rejects heartbeats as a registry does in a batch. */
const lost = (error: string): PreparedAnswer => ({
  body: { renewed: 0, failed: [{ name: 'a', id: 'a-1', error, message: `${error}.` }] },
});

describe('register --keep-alive', () => {
  const command = (...lines: readonly string[]) => [process.execPath, '-e', lines.join(';')];
  const flags = ['register', 'a', '--id', 'a-1', '--version', '1.0.0', '--interface', 'CLI=a', '--keep-alive'];

  it.each<[string, readonly string[], number]>([
    ['its own', command('process.exit(3)'), 3],
    ['0', command(''), 0],
    ['128 and the number of the signal that ended it', command('process.kill(process.pid, "SIGKILL")'), 137],
  ])('ends with the exit code of the command: %s', async (_what, line, code) => {
    const registry = await member();
    const outcome = await run([...flags, '--url', registry.url, '--', ...line]);
    expect({ code: outcome.code, out: outcome.out }).toEqual({ code, out: '' });
    expect(writes(registry)[0]).toBe(register);
    expect(writes(registry).at(-1)).toBe(deregister);
  });

  it.each([
    ['exit code 0', ''],
    ['exit code 7', 'process.exit(7)'],
    ['exit code 137', 'process.exit(137)'],
    ['signal SIGKILL', 'process.kill(process.pid, "SIGKILL")'],
  ])('deregisters with the reason "%s"', async (reason, code) => {
    const registry = await member();
    await run([...flags, '--url', registry.url, '--', ...command(code)]);
    expect(registry.requests.find(({ method }) => method === 'DELETE')?.url.searchParams.get('reason')).toBe(reason);
  });

  it.each(['SIGTERM', 'SIGQUIT'])('deregisters with the reason "stopped by %s"', async (signal) => {
    const signals = new EventEmitter();
    const registry = await member(({ url }) => void (url.pathname === '/v1/heartbeats' && signals.emit(signal)));
    const service = command('setInterval(() => {}, 1000)');
    const line = ['sh', '-c', 'ulimit -c 0; exec "$@"', 'sh', ...service];
    await run([...flags, '--stop-signal', signal, '--url', registry.url, '--', ...line], { signals });
    const { url } = registry.requests.find(({ method }) => method === 'DELETE') ?? {};
    expect(url?.searchParams.get('reason')).toBe(`stopped by ${signal}`);
  });

  it.each<[string, string, number, string]>([
    ['127 where there is no such program', '/nowhere/at/all', 127, 'program not found'],
    ['127 where there is none of that name', 'no-such-program-anywhere', 127, 'program not found'],
    ['126 where it is a directory', tmpdir(), 126, 'not executable (EACCES)'],
    ['126 where it may not be run', fileURLToPath(import.meta.url), 126, 'not executable (EACCES)'],
  ])('ends with %s, and registers nothing', async (_what, program, code, reason) => {
    const registry = await member();
    const outcome = await run([...flags, '--url', registry.url, '--', program, 'x']);
    expect(outcome).toEqual({ code, out: '', err: expect.stringContaining(`cannot run ${program}: `) });
    expect(outcome.err).toContain(reason);
    expect(writes(registry)).toEqual([]);
  });

  it('deregisters if the command cannot be started after all', async () => {
    const registry = await member();
    const outcome = await run([...flags, '--url', registry.url, '--', 'sh', 'no\0argument']);
    expect(outcome).toMatchObject({ code: 126, err: expect.stringContaining('cannot run sh: not executable') });
    expect(writes(registry)).toEqual([register, deregister]);
  });

  it('finds a program by its name', async () => {
    const { url } = await member();
    expect((await run([...flags, '--url', url, '--', 'sh', '-c', 'exit 9'])).code).toBe(9);
  });

  it('hands the command its own flags and dashes', async () => {
    const { url } = await member();
    const line = ['-e', 'process.exit(process.argv.join(" ").endsWith("--version 2 -- x") ? 42 : 1)'];
    expect(
      (await run([...flags, '--url', url, '--', process.execPath, ...line, '--', '--version', '2', '--', 'x'])).code,
    ).toBe(42);
  });

  it('reads the record from a file', async () => {
    const registry = await member();
    const directory = mkdtempSync(join(tmpdir(), 'manifest-keep-alive-'));
    writeFileSync(
      join(directory, 'record.json'),
      JSON.stringify({ ...recordOf('a', 'from-file'), interfaces: { CLI: 'a' } }),
    );
    const file = ['register', '--file', join(directory, 'record.json'), '--keep-alive', '--url', registry.url];
    expect((await run([...file, '--', ...command('process.exit(9)')])).code).toBe(9);
    rmSync(directory, { recursive: true });
    expect(writes(registry).at(-1)).toBe('DELETE /v1/services/a/from-file?lease_id=1');
  });

  it('runs nothing where the registry refuses the record', async () => {
    const { url } = await member(() => refused(400, 'validation_error'));
    const { code, err } = await run([...flags, '--url', url, '--', ...command('process.exit(9)')]);
    expect(code).toBe(2);
    expect(err).toContain('validation_error');
  });

  it.each(['SIGTERM', 'SIGINT', 'SIGHUP'])(
    'forwards %s, and deregisters when the command has ended by it',
    async (name) => {
      const registry = await member();
      const signals = new EventEmitter();
      const pidFile = join(mkdtempSync(join(tmpdir(), 'manifest-signal-')), 'ready');
      const ended = run(
        [
          ...[...flags, '--url', registry.url, '--'],
          ...command(
            `process.on('${name}', () => process.exit(77))`,
            `require('fs').writeFileSync('${pidFile}', '')`,
            'setInterval(() => {}, 1000)',
          ),
        ],
        { signals },
      );
      await waitFor(() => existsSync(pidFile) || undefined, { what: 'the command to be ready' });
      expect(writes(registry)).not.toContain(deregister);
      signals.emit(name);
      expect((await ended).code).toBe(77);
      expect(writes(registry).at(-1)).toBe(deregister);
      expect(signals.eventNames()).toEqual([]);
    },
  );

  it.each([
    ['SIGTERM', []],
    ['SIGINT', []],
    ['SIGQUIT', ['--stop-signal', 'SIGQUIT']],
  ])('deregisters before the command gets %s, and only once', async (name, option) => {
    const directory = mkdtempSync(join(tmpdir(), 'manifest-stop-'));
    const [ready, stopping] = [join(directory, 'ready'), join(directory, 'stopping')];
    let wasStopping: boolean | undefined;
    const registry = await member(({ method }) => {
      if (method === 'DELETE') wasStopping ??= existsSync(stopping);
      return undefined;
    });
    const signals = new EventEmitter();
    const script = `trap ': > ${stopping}; sleep 0.2; exit 77' ${name.slice(3)}; : > ${ready}; while :; do sleep 0.05; done`;
    const ended = run([...flags, ...option, '--url', registry.url, '--', 'sh', '-c', script], { signals });
    await waitFor(() => existsSync(ready) || undefined, { what: 'the command to be ready' });
    signals.emit(name);
    expect((await ended).code).toBe(77);
    expect(wasStopping).toBe(false);
    expect(writes(registry).filter((write) => write === deregister)).toHaveLength(1);
  });

  it('says after 10 s for which port it waits', async () => {
    const [port] = await freePorts(1);
    const registry = await member();
    const signals = new EventEmitter();
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'], shouldAdvanceTime: true });
    onTestFinished(() => void vi.useRealTimers());
    const skipWait = vi.fn().mockImplementationOnce(() => setImmediate(() => vi.advanceTimersByTime(10_000)));
    const onError = (text: string) => {
      skipWait();
      if (text.includes(`accepts connections at 127.0.0.1:${port}`)) signals.emit('SIGTERM');
    };
    const line = [...flags, '--interface', `REST=http://127.0.0.1:${port}`, '--url', registry.url, '--', 'sleep', '20'];
    expect((await run(line, { signals, onError })).code).toBe(143);
  });

  it('runs nothing where the registry refuses the record of a service with a port', async () => {
    const { url } = await member(() => refused(403, 'forbidden'));
    const line = [
      ...flags,
      '--interface',
      'REST=http://127.0.0.1:9',
      '--url',
      url,
      '--',
      ...command('process.exit(77)'),
    ];
    const { code, err } = await run(line);
    expect([code === 77, err]).toEqual([false, expect.stringContaining('forbidden')]);
  });

  it.each([
    [
      'may not probe it',
      { status: 400, body: { error: 'validation_error', message: 'No.', field: 'checks.0.target' } },
    ],
    ['cannot verify targets', refused(503, 'service_unavailable')],
  ])('registers a service when its port opens, if the members %s', async (_, refusal) => {
    const [port] = await freePorts(1);
    const registry = await member((request) => (Object(request.body).checks ? refusal : undefined));
    const signals = new EventEmitter();
    const onError = (text: string) => void (text.includes('registered a/a-1') && signals.emit('SIGTERM'));
    const line = [
      ...flags,
      '--interface',
      `REST=http://127.0.0.1:${port}`,
      '--url',
      registry.url,
      '--timeout',
      '0.3s',
      '--',
    ];
    const service = command(`net.createServer().listen(${port}, '127.0.0.1')`, 'setTimeout(process.exit, 15000)');
    expect((await run([...line, ...service], { signals, onError })).code).toBe(143);
    expect(writes(registry).at(-1)).toBe(deregister);
  });

  it.each([
    [[], 1],
    [['--check', 'ttl'], 1],
    [['--check', 'http=http://127.0.0.1:9000/health'], 0],
  ])('with %j, warns %i times that it cannot notice a hanging service', async (check, count) => {
    const { url } = await member();
    const { code, err } = await run([...flags, ...check, '--url', url, '--', 'true']);
    expect(code).toBe(0);
    expect(err.match(/cannot notice if your service hangs.*--check/g) ?? []).toHaveLength(count);
  });

  describe('with --ready-at', () => {
    it('registers when the command accepts connections', async () => {
      const [port] = await freePorts(1);
      const listening = join(mkdtempSync(join(tmpdir(), 'manifest-ready-')), 'listening');
      let wasListening: boolean | undefined;
      const registry = await member(({ method }) => {
        if (method === 'POST') wasListening ??= existsSync(listening);
        return undefined;
      });
      const signals = new EventEmitter();
      const service = [
        `const listen = () => require('net').createServer().listen(${port}, '127.0.0.1')`,
        `setTimeout(() => { require('fs').writeFileSync('${listening}', ''); listen() }, 300)`,
      ];
      const line = [...flags, '--url', registry.url, '--ready-at', `localhost:${port}`, '--', ...command(...service)];
      const onError = (err: string) => void (err.includes('registered a/a-1') && signals.emit('SIGTERM'));
      expect((await run(line, { signals, onError })).code).toBe(143);
      expect(wasListening).toBe(true);
      expect(writes(registry).at(-1)).toBe(deregister);
    });

    it('runs nothing if the registration has a mistake', async () => {
      const { url } = await member();
      const line = [...flags, '--version', 'one', '--url', url, '--ready-at', 'localhost:9', '--'];
      const result = await run([...line, ...command('process.exit(9)')]);
      expect(result).toMatchObject({ code: 2, err: expect.stringContaining('semantic version') });
    });

    it('reports a crash before, even if the members may not probe the address', async () => {
      const [port] = await freePorts(1);
      const body = { error: 'validation_error', message: 'Not allowed.', field: 'checks.0.target' };
      const registry = await member((request) => (Object(request.body).checks ? { status: 400, body } : undefined));
      const line = [...flags, '--url', registry.url, '--ready-at', `localhost:${port}`, '--'];
      expect((await run([...line, 'false'])).code).toBe(1);
      expect(writes(registry)).toEqual([register, register, deregister]);
      expect(registry.requests.at(-1)?.url.searchParams.get('reason')).toBe('exit code 1');
    });

    it('registers nothing if the command ends cleanly before', async () => {
      const [port] = await freePorts(1);
      const registry = await member();
      const line = [...flags, '--url', registry.url, '--ready-at', `localhost:${port}`, '--'];
      expect(await run([...line, 'true'])).toEqual({
        code: 0,
        out: '',
        err: expect.stringMatching(/^.*cannot notice.*\n$/),
      });
      expect(writes(registry)).toEqual([]);
    });

    it.each([
      [
        [...flags, '--ready-at', '9000', '--', 'true'],
        '--ready-at must be HOST:PORT, such as localhost:9000, not "9000"',
      ],
      [['register', 'a', '--ready-at', 'localhost:9000'], '--ready-at needs --keep-alive'],
      [['register', 'a', '--stop-signal', 'SIGQUIT'], '--stop-signal needs --keep-alive'],
      [[...flags, '--stop-signal', 'QUIT', '--', 'true'], '--stop-signal must be a signal such as SIGQUIT'],
      [[...flags, '--stop-signal', 'SIGKILL', '--', 'true'], '--stop-signal must be a signal such as SIGQUIT'],
    ])('reports what is wrong with %j', async (line, message) => {
      expect(await run(line)).toMatchObject({ code: 2, err: expect.stringContaining(message) });
    });
  });

  it('forwards SIGHUP on a terminal, but not SIGINT, which Ctrl+C sends to the command, too', async () => {
    const signals = new EventEmitter();
    const ready = join(mkdtempSync(join(tmpdir(), 'manifest-signal-')), 'ready');
    const script = `trap 'exit 1' INT; trap 'exit 77' HUP; : > ${ready}; while :; do sleep 0.05; done`;
    let stops = 0;
    const ended = new ChildCommand(signals, true).run(
      ['sh', '-c', script],
      () => {},
      async () => void stops++,
    );
    await waitFor(() => existsSync(ready) || undefined, { what: 'the command to be ready' });
    signals.emit('SIGINT');
    // The instance is deregistered while the command finishes its requests.
    expect(stops).toBe(1);
    signals.emit('SIGHUP');
    expect(await ended).toBe(77);
  });

  it('runs nothing when it is stopped before it could', async () => {
    const signals = new EventEmitter();
    const registry = await member(({ method }) => {
      if (method === 'POST') signals.emit('SIGTERM');
      return undefined;
    });
    expect((await run([...flags, '--url', registry.url, '--', ...command('process.exit(9)')], { signals })).code).toBe(
      143,
    );
    expect(writes(registry)).toEqual([register, deregister]);
  });

  it('starts the command although the registry is not available, and registers later', async () => {
    let isAway = true;
    const registry = await member(() => (isAway ? refused(503, 'service_unavailable') : undefined));
    const signals = new EventEmitter();
    const ended = run(
      [...flags, '--timeout', '1', '--url', registry.url, '--', ...command('setInterval(() => {}, 1000)')],
      {
        signals,
        onError(err) {
          isAway &&= !err.includes('Trying again');
          if (err.includes('registered a/a-1')) signals.emit('SIGTERM');
        },
      },
    );
    expect((await ended).code).toBe(143);
    expect(writes(registry).at(-1)).toBe(deregister);
  });

  it('starts the command although the registry rejects it for a reason that can pass, and registers later', async () => {
    let refusal: ReturnType<typeof refused> | undefined = refused(422, 'dependency_not_found');
    const registry = await member(({ method }) => (method === 'POST' ? refusal : undefined));
    const signals = new EventEmitter();
    const onError = (err: string) => {
      if (err.includes('Trying again every')) refusal = undefined;
      if (err.includes('registered a/a-1')) signals.emit('SIGTERM');
    };
    const line = [...flags, '--timeout', '1', '--url', registry.url, '--', ...command('setInterval(() => {}, 1000)')];
    const { code, err } = await run(line, { signals, onError });
    expect(code).toBe(143);
    expect(err).toMatch(/not registered: .* Trying again every 5 s/);
    expect(writes(registry).at(-1)).toBe(deregister);
  });

  it('reports only that the registry is not available if the command ends before it is', async () => {
    const [port] = await freePorts(1);
    let err = '';
    const onError = (text: string) => {
      err = text;
    };
    const line = [...flags, '--url', `http://127.0.0.1:${port}`, '--', ...command('')];
    expect((await run(line, { onError })).code).toBe(0);
    // The first registration ends after the command line, which closes the client.
    for (let turn = 0; turn < 10; turn++) await new Promise(setImmediate);
    expect(err).toContain('Trying again.');
    expect(err).not.toContain('not registered');
  });

  it('reports once that the token is rejected after an outage', async () => {
    let rejections = 0;
    let hasFailed = false;
    const registry = await member(({ url }) => {
      if (url.pathname !== '/v1/heartbeats' || rejections === 3) return undefined;
      if (hasFailed) rejections++;
      return hasFailed ? refused(401, 'unauthorized') : refused(503, 'service_unavailable');
    });
    const signals = new EventEmitter();
    const onError = (err: string) => {
      hasFailed = err.includes('Trying again');
      if (err.includes('succeed again')) signals.emit('SIGTERM');
    };
    const line = [...flags, '--timeout', '1', '--url', registry.url, '--', ...command('setInterval(() => {}, 1000)')];
    expect((await run(line, { signals, onError })).err.match(/Trying again/g)).toHaveLength(2);
  });

  it('registers again if the registry has lost the instance', async () => {
    let isLost = true;
    const registry = await member(({ url }) => {
      if (url.pathname !== '/v1/heartbeats' || !isLost) return undefined;
      isLost = false;
      return lost('service_gone');
    });
    const signals = new EventEmitter();
    await run([...flags, '--url', registry.url, '--', ...command('setInterval(() => {}, 1000)')], {
      signals,
      onError: (err) => err.includes('again') && signals.emit('SIGTERM'),
    });
    expect(writes(registry).slice(0, 3)).toEqual([register, heartbeat, register]);
    expect(writes(registry).at(-1)).toBe('DELETE /v1/services/a/a-1?lease_id=2');
  });

  it('leaves the instance to another process that registers the same id', async () => {
    let isTaken = false;
    const registry = await member(({ method, url }) => {
      if (isTaken && method === 'POST') return refused(409, 'lease_mismatch');
      if (url.pathname !== '/v1/heartbeats') return undefined;
      isTaken = true;
      return lost('lease_mismatch');
    });
    const signals = new EventEmitter();
    await run([...flags, '--url', registry.url, '--', ...command('setInterval(() => {}, 1000)')], {
      signals,
      onError: (err) => err.includes('another process') && signals.emit('SIGTERM'),
    });
    expect(writes(registry)).toEqual([register, heartbeat, register]);
  });

  it.each([
    ['', 'setInterval(() => {}, 1000)', 143, [register, deregister]],
    [', unless it ends at once', 'process.exit(0)', 0, []],
  ])('takes over the id of a running instance after the command has run for 3 s%s', async (_, line, code, expected) => {
    const registry = await member(({ url }) =>
      url.pathname === '/v1/services/a/instances' ? { body: [recordOf('a', 'a-1')] } : undefined,
    );
    const signals = new EventEmitter();
    const onError = (err: string) => void (err.includes('registered a/a-1') && signals.emit('SIGTERM'));
    const outcome = await run([...flags, '--url', registry.url, '--', ...command(line)], { signals, onError });
    expect(outcome).toMatchObject({ code, err: expect.stringContaining('a/a-1 is already registered') });
    expect(writes(registry).filter((write) => write !== heartbeat)).toEqual(expected);
  });

  it('stops the command before it gives up on a registry that does not respond, and reports that', async () => {
    const registry = await member(({ method }) => (method === 'DELETE' ? { hold: true } : undefined));
    const signals = new EventEmitter();
    const directory = mkdtempSync(join(tmpdir(), 'manifest-stop-'));
    const [ready, stopping] = [join(directory, 'ready'), join(directory, 'stopping')];
    let wasStopping: boolean | undefined;
    const onError = (err: string) => {
      if (err.includes('could not deregister')) wasStopping ??= existsSync(stopping);
    };
    const script = `trap ': > ${stopping}; exit 77' TERM; : > ${ready}; while :; do sleep 0.05; done`;
    const ended = run([...flags, '--url', registry.url, '--', 'sh', '-c', script], { signals, onError });
    await waitFor(() => existsSync(ready) || undefined, { what: 'the command to be ready' });
    signals.emit('SIGTERM');
    const { code, err } = await ended;
    expect(code).toBe(77);
    expect(err).toContain('the instance may stay listed until its lease ends: ');
    expect(wasStopping).toBe(true);
  });

  it('repeats the deregistration while the command stops', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'manifest-stop-'));
    const [ready, done] = [join(directory, 'ready'), join(directory, 'done')];
    // Each call has a key of its own, and the first one fails.
    let firstKey: unknown;
    const registry = await member(({ method, headers }) => {
      if (method !== 'DELETE') return undefined;
      firstKey ??= headers['idempotency-key'];
      if (headers['idempotency-key'] === firstKey) return refused(503, 'service_unavailable');
      writeFileSync(done, '');
      return undefined;
    });
    const signals = new EventEmitter();
    const script = `trap '' TERM; : > ${ready}; for i in $(seq 200); do [ -e ${done} ] && exit 77; sleep 0.05; done`;
    const ended = run([...flags, '--url', registry.url, '--', 'sh', '-c', script], { signals });
    await waitFor(() => existsSync(ready) || undefined, { what: 'the command to be ready' });
    signals.emit('SIGTERM');
    expect(await ended).toMatchObject({ code: 77, err: expect.not.stringContaining('could not deregister') });
  });

  it('reports that the registry rejected the deregistration', async () => {
    const registry = await member(({ method }) => (method === 'DELETE' ? refused(500, 'internal_error') : undefined));
    const { err } = await run([...flags, '--url', registry.url, '--', ...command('')]);
    expect(err).toContain('the instance may stay listed until its lease ends: internal_error.');
  });

  it('reports that the instance may be listed if the first registration had no response', async () => {
    const registry = await member(({ method }) => {
      if (method === 'POST') return { hold: true };
      return method === 'DELETE' ? refused(500, 'internal_error') : undefined;
    });
    const signals = new EventEmitter();
    const onError = (err: string) => void (err.includes('Trying again') && signals.emit('SIGTERM'));
    const line = [...flags, '--timeout', '1', '--url', registry.url, '--', ...command('setInterval(() => {}, 1000)')];
    const { err } = await run(line, { signals, onError });
    expect(err).toContain('the instance may stay listed until its lease ends: internal_error.');
  });
});
