/** The Python client in servers that fork after the program has used it. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { freePorts, startCluster } from '../../harness/cluster.ts';
import { modulePaths, projectDirectory, python } from '../../harness/python.ts';
import { toolPath } from '../../harness/tools.ts';
import { isMissing, startProgram, temporaryDirectory, timeoutMs } from './program.ts';

const uwsgi = toolPath('uwsgi');
const isSkipped = isMissing(
  [uwsgi, ...modulePaths('gunicorn', 'gevent')],
  'Run "pip install -r test/process/programs/python-servers/requirements.txt" in an active virtual environment.',
);
const patience = { timeout: 30_000 };
const workers = 3;

interface Answer {
  readonly pid: number;
  readonly name: string;
  readonly version: string;
}

/** Starts a member that lists `billing` and `mail`. */
async function startRegistry() {
  const cluster = await startCluster({ hasDefaultTimers: true, nodes: 1 });
  onTestFinished(() => cluster.stop());
  const [url] = cluster.urls;
  const register = async (name: string, version: string): Promise<void> => {
    const body = JSON.stringify({ name, id: `${name}-1`, version, interfaces: { CLI: name }, permanent: true });
    const headers = { 'content-type': 'application/json' };
    expect((await fetch(`${url}/v1/services`, { method: 'POST', headers, body })).ok).toBe(true);
  };
  await register('billing', '1.0.0');
  await register('mail', '1.0.0');
  return {
    register,
    statusOf: async (name: string): Promise<number> => (await fetch(`${url}/v1/services/${name}`)).status,
    start(path: string, args: readonly string[], hasGevent = false) {
      const child = startProgram(path, args, {
        cwd: join(projectDirectory, 'test/process/programs/python-servers'),
        env: {
          MANIFEST_URL: url,
          PYTHONPATH: join(projectDirectory, 'clients/python/src'),
          PYTHONDONTWRITEBYTECODE: '1',
          ...(hasGevent && { WITH_GEVENT: '1' }),
        },
      });
      const program = { child, stdout: '', stderr: '', ended: once(child, 'close') };
      for (const stream of ['stdout', 'stderr'] as const) {
        child[stream]?.on('data', (text) => {
          program[stream] += text;
        });
      }
      return program;
    },
  };
}

async function expectRightAnswers(port: number, kinds: readonly string[], upgrade: () => Promise<void>): Promise<void> {
  const ask = async (path: string): Promise<Answer> => {
    const response = await fetch(`http://127.0.0.1:${port}/${path}`, { signal: AbortSignal.timeout(patience.timeout) });
    return (await response.json()) as Answer;
  };
  await expect.poll(() => ask('cached/billing'), patience).toMatchObject({ version: '1.0.0' });
  const names = Array.from({ length: 60 }, (_, index) => (index % 2 ? 'billing' : 'mail'));
  for (const kind of kinds) {
    const answers = await Promise.all(names.map((name) => ask(`${kind}/${name}`)));
    expect(answers.map(({ name }) => name)).toEqual(names);
  }
  await upgrade();
  const current = new Set<number>();
  const countCurrentWorkers = async (): Promise<number> => {
    const answers = await Promise.all(names.map(() => ask('cached/billing')));
    for (const { pid, version } of answers) if (version === '2.0.0') current.add(pid);
    return current.size;
  };
  await expect.poll(countCurrentWorkers, patience).toBe(workers);
}

function writeGunicornRecipe(hasGevent: boolean): string {
  const manual = readFileSync(join(projectDirectory, 'clients/python/README.md'), 'utf8');
  const recipe = /`gunicorn\.conf\.py`:\s+```python\n(.*?)```/s.exec(manual)?.[1];
  const path = join(temporaryDirectory(), 'gunicorn.conf.py');
  writeFileSync(path, `${hasGevent ? 'from gevent import monkey\nmonkey.patch_all()\n' : ''}${recipe}`);
  return path;
}

describe.skipIf(isSkipped)('the Python client', { timeout: timeoutMs }, () => {
  test('gives each worker of uWSGI its own answers, and lets the workers end', async () => {
    const registry = await startRegistry();
    const [port = 0] = await freePorts(1);
    const flags = `--master --processes ${workers} --threads 2 --die-on-term --worker-reload-mercy 15 --module app -L`;
    const graceful = ['--hook-master-start', 'unix_signal:15 gracefully_kill_them_all'];
    const server = registry.start(uwsgi, [...flags.split(' '), ...graceful, '--http-socket', `127.0.0.1:${port}`]);
    await expectRightAnswers(port, ['direct', 'cached', 'async'], () => registry.register('billing', '2.0.0'));
    server.child.kill('SIGTERM');
    await expect.poll(() => server.child.exitCode, patience).toBe(0);
    expect(server.stderr).not.toMatch(/NO MERCY|Traceback/);
  });

  test.for(['sync', 'gevent'])("works in Gunicorn's %s workers with the recipe of the manual", async (kind) => {
    const registry = await startRegistry();
    const [port = 0] = await freePorts(1);
    const hasGevent = kind === 'gevent';
    const flags = `-m gunicorn -w ${workers} -k ${kind} --keep-alive 0 -b 127.0.0.1:${port} app`.split(' ');
    const server = registry.start(python, [...flags, '-c', writeGunicornRecipe(hasGevent)], hasGevent);
    const kinds = ['direct', 'cached', ...(hasGevent ? [] : ['async'])];
    await expectRightAnswers(port, kinds, () => registry.register('billing', '2.0.0'));
    expect(await registry.statusOf('my-service')).toBe(200);
    server.child.kill('SIGTERM');
    await expect.poll(() => server.stderr, patience).toContain('Handling signal: term');
    expect(await registry.statusOf('my-service')).toBe(404);
    expect(await server.ended).toEqual([0, null]);
    expect(server.stderr).not.toMatch(/Traceback|could not|failed/);
  });

  test.for(['fork', 'forkserver', 'spawn'])('works in a pool of multiprocessing that uses %s', async (method) => {
    const pool = (await startRegistry()).start(python, ['pool.py', method]);
    expect(await pool.ended).toEqual([0, null]);
    expect(pool.stdout).toBe('120 right, parent up\n');
  });

  test.for(['with', 'without'])('stops its greenlets in a fork %s hooks, and deregisters on SIGTERM', async (hooks) => {
    const registry = await startRegistry();
    const program = registry.start(python, ['greenlets.py', hooks], true);
    await expect.poll(() => program.stdout, patience).toContain('\n');
    expect.soft(program.stdout).toBe('child: 0 heartbeats, 0 losses, held False; parent: held True\n');
    expect(await registry.statusOf('web')).toBe(200);
    program.child.kill('SIGTERM');
    expect(await program.ended).toEqual([null, 'SIGTERM']);
    expect(program.stderr).toBe('');
    expect(await registry.statusOf('web')).toBe(404);
  });
});
