import { EventEmitter } from 'node:events';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { call } from '../../harness/rest.ts';
import { type CommandSurroundings, run } from '../command-line.ts';
import { ScriptedConsul } from './scripted-consul.ts';

async function world() {
  const [registry, consul] = [await startTestRegistry(), await ScriptedConsul.start()];
  onTestFinished(() => registry[Symbol.asyncDispose]());
  const send = async (method: 'PUT' | 'PATCH' | 'POST' | 'DELETE', path: string, body?: unknown) => {
    const response = await call(registry.url, method, `/v1/${path}`, body);
    expect(response.status, JSON.stringify(response.body)).toBeLessThan(300);
  };
  const read = async (path: string) => (await call(registry.url, 'GET', `/v1/${path}`)).body;
  const tryImport = (flags: readonly string[] = [], surroundings?: CommandSurroundings) =>
    run(['import', 'consul', consul.url, '--url', registry.url, '--timeout', '30s', ...flags], surroundings);
  return {
    consul,
    send,
    read,
    tryImport,
    async importAll(...flags: string[]) {
      const outcome = await tryImport(flags);
      expect(outcome.code, outcome.err).toBe(0);
      return outcome;
    },
    /** Sends a request as a program on the node `n1` would. */
    asProgram: (path: string, body?: unknown) =>
      send('PUT', `agent/${path}${path.includes('?') ? '&' : '?'}agent=192.0.2.1`, body),
    ports: async (query = ''): Promise<number[]> =>
      (await read(`health/service/web${query}`)).map(({ Service }: { Service: { Port: number } }) => Service.Port),
    async keys(): Promise<Record<string, string>> {
      const entries: { Key: string; Value: string }[] = await read('kv/?recurse');
      return Object.fromEntries(entries.map(({ Key, Value }) => [Key, atob(Value)]));
    },
    putKey: (key: string, value: string) => send('PUT', 'txn', [{ KV: { Verb: 'set', Key: key, Value: btoa(value) } }]),
  };
}

describe('a repeated import of keys', () => {
  test('updates untouched keys, adds new ones, and shows no other key', async () => {
    const { consul, importAll, keys } = await world();
    const long = 'k'.repeat(2_048);
    for (const value of ['1', '2', '3']) {
      consul.keys.set('a', value).set(long, value).set(`new-${value}`, value);
      await importAll();
      expect(await keys()).toEqual(Object.fromEntries(consul.keys));
    }
  });

  test('follows a key again after the same change was made on both sides', async () => {
    const { consul, importAll, keys, putKey } = await world();
    consul.keys.set('a', '1');
    await importAll();
    consul.keys.set('a', '2');
    await putKey('a', '2');
    expect((await importAll()).err).not.toContain('Skipped');
    consul.keys.set('a', '3');
    await importAll();
    expect(await keys()).toEqual({ a: '3' });
  });

  test('skips and names the keys that were created, changed, locked or deleted in Manifest, unless it may overwrite', async () => {
    const { consul, importAll, keys, putKey, send, read } = await world();
    await putKey('created', 'own');
    const names = ['changed', 'created', 'deleted', 'folder/a', 'locked'];
    for (const name of names) consul.keys.set(name, 'old');
    await importAll();
    await putKey('changed', 'own');
    await send('DELETE', 'kv/deleted');
    await send('DELETE', 'kv/folder/?recurse');
    await send('PUT', 'session/create', { TTL: '1h' });
    const [{ ID }] = await read('session/list');
    await send('PUT', 'txn', [{ KV: { Verb: 'lock', Key: 'locked', Value: btoa('old'), Session: ID } }]);
    consul.keys.set('locked', 'new');
    expect((await importAll()).err).toContain(
      'Skipped keys (5): "changed", "created", "deleted", "folder/a", "locked".',
    );
    expect(await keys()).toEqual({ changed: 'own', created: 'own', locked: 'old' });
    await importAll('--overwrite');
    expect(await keys()).toEqual(Object.fromEntries(consul.keys));
  });
});

describe('a repeated import of instances', () => {
  const hosted = (name: string, address: string) => ({
    node: { name, address, meta: {}, version: '1.0.0' },
    service: { Name: 'web', Port: 81 },
    checks: [],
    maintenance: null,
  });

  test("follows Consul's port, status and maintenance, also below min_up", async () => {
    const { consul, importAll, ports } = await world();
    const steps = [
      [{ maintenance: 'disk' }, []],
      [{}, [80]],
      [{ port: 81, status: 'passing' }, [81]],
      [{ status: 'critical' }, []],
      [{ status: 'passing' }, [80]],
      [{ status: 'passing', maintenance: 'disk' }, []],
      [{ status: 'passing', maintenance: 'fan' }, []],
      [{ port: 82 }, [82]],
    ] as const;
    for (const [state, passing] of steps) {
      consul.instances = [{ name: 'web', meta: { min_up: '1' }, ...state }];
      await importAll();
      expect(await ports('?passing'), JSON.stringify(state)).toEqual(passing);
    }
  });

  test('leaves a registration of the program alone, which inherits no copied check', async () => {
    const { consul, importAll, ports, asProgram, read } = await world();
    consul.instances = [{ name: 'web', status: 'critical' }];
    await importAll();
    expect(JSON.stringify(await read('health/service/web'))).not.toMatch(/mark/i);
    await asProgram('service/register', { Name: 'web', Address: '192.0.2.1', Port: 81 });
    expect((await importAll('--dry-run')).out).toContain('would be skipped');
    expect((await importAll()).err).toContain('registered in Manifest (1): "web"');
    expect([await ports('?passing'), await read('health/checks/web')]).toEqual([[81], []]);
  });

  test('takes over a stored copy that has a copied status and no mark', async () => {
    const { consul, importAll, ports, asProgram } = await world();
    const Notes = 'The status that Consul had at the last import, for ttl-web.';
    const Checks = [{ CheckID: 'ttl-web', Notes, Status: 'passing', TTL: '3600s' }];
    await asProgram('service/register', { Name: 'web', Address: '192.0.2.1', Port: 80, Checks });
    for (const [status, passing] of [
      ['critical', []],
      ['passing', [81]],
    ] as const) {
      consul.instances = [{ name: 'web', port: 81, status }];
      await importAll();
      expect(await ports('?passing')).toEqual(passing);
    }
  });

  test('keeps a maintenance, a drain and an update that a copy got in Manifest', async () => {
    const { consul, importAll, ports, asProgram, read, send } = await world();
    consul.instances = [{ name: 'web' }];
    await importAll();
    await asProgram('service/maintenance/web?enable=true');
    await importAll();
    expect(await ports('?passing')).toEqual([]);
    await asProgram('service/maintenance/web?enable=false');
    const [{ id }] = await read('services/web/instances');
    await send('PATCH', `services/web/${id}`, { interfaces: { TCP: '192.0.2.1:81' } });
    await send('PATCH', `services/web/${id}/maintenance`, { draining: true });
    for (const state of [{ maintenance: 'disk' }, { meta: { team: 'shop' } }]) {
      consul.instances = [{ name: 'web', ...state }];
      await importAll();
    }
    expect(await read('services/web/instances')).toMatchObject([
      { draining: true, interfaces: { TCP: '192.0.2.1:81' }, metadata: { team: 'shop' } },
    ]);
  });

  test('keeps the checks that a program has added or reports to', async () => {
    const { consul, importAll, ports, asProgram, read } = await world();
    consul.instances = [{ name: 'web', status: 'passing' }, { name: 'db' }];
    await importAll();
    await asProgram('check/fail/ttl-web');
    await asProgram('check/register', { ID: 'own', Name: 'own', ServiceID: 'db', TTL: '1h' });
    await importAll();
    expect([await ports('?passing'), await read('health/checks/db')]).toMatchObject([[], [{ CheckID: 'own' }]]);
  });

  test('skips a copy that was deregistered in Manifest, until it may overwrite or Consul gets a new registration', async () => {
    const { consul, importAll, ports, asProgram, keys } = await world();
    const other = { name: 'web', node: 'n2', address: '192.0.2.2', port: 82 };
    consul.instances = [{ name: 'web' }, other];
    consul.keys.set('a', '1');
    await importAll();
    await asProgram('service/deregister/web');
    expect((await importAll('--dry-run')).out).toContain('would be skipped');
    expect((await importAll()).err).toContain('were deregistered in Manifest (1): "web"');
    expect([await ports(), await keys()]).toEqual([[82], { a: '1' }]);
    await importAll('--overwrite', '--no-keys');
    expect((await ports()).sort()).toEqual([80, 82]);
    await asProgram('service/deregister/web');
    consul.instances = [{ name: 'web', createIndex: 2 }, other];
    await importAll();
    expect((await ports()).sort()).toEqual([80, 82]);
  });

  test('does not bring back a program that has replaced its copy and has stopped', async () => {
    const { consul, importAll, ports, asProgram } = await world();
    consul.instances = [{ name: 'web' }];
    await importAll();
    await asProgram('service/register', { Name: 'web', Address: '192.0.2.1', Port: 81 });
    await asProgram('service/deregister/web');
    await importAll();
    expect(await ports()).toEqual([]);
  });

  test('brings a copy back when its node has recovered', async () => {
    const { consul, importAll, ports } = await world();
    for (const isNodeDown of [false, true, true, false]) {
      consul.instances = [{ name: 'web', isNodeDown }];
      await importAll();
      expect(await ports()).toEqual(isNodeDown ? [] : [80]);
    }
  });

  test("a host agent replaces its node's copy, and no other", async () => {
    const { consul, importAll, ports, send } = await world();
    consul.instances = [{ name: 'web' }, { name: 'web', node: 'n2', address: '192.0.2.2', port: 82 }];
    await importAll();
    await send('PUT', 'agent/hosted', hosted('n1', '192.0.2.1'));
    expect((await ports()).sort()).toEqual([81, 82]);
    await importAll();
    expect((await ports()).sort()).toEqual([81, 82]);
  });

  test('removes the copy of a process that has a native registration, or an agent at another address', async () => {
    const { consul, importAll, ports, send } = await world();
    consul.instances = [{ name: 'web' }, { name: 'web', node: 'n2', address: '192.0.2.2', port: 82 }];
    await importAll();
    await send('PUT', 'agent/hosted', hosted('n1', '192.0.2.9'));
    await send('POST', 'services', { name: 'web', version: '1.0.0', interfaces: { TCP: '192.0.2.2:82' } });
    await importAll();
    expect((await ports()).sort()).toEqual([81, 82]);
  });
});

test('an import prints one warning for each reason, however many instances it concerns', async () => {
  const { consul, importAll } = await world();
  const names = [...'abcdefgh'];
  consul.instances = names.flatMap((name) => [
    { name, status: 'passing' },
    { name, node: 'n2', address: '192.0.2.2', isNodeDown: true },
  ]);
  const { out, err } = await importAll('-o', 'json');
  expect(err.split('\n').filter((line) => line.includes(' on 192.0.2.'))).toEqual([
    expect.stringMatching(/^warning: a on 192.0.2.2, .* and 3 more: The check serfHealth of its node fails/),
    expect.stringMatching(
      /^warning: Only the status of ttl-a of a on 192.0.2.1, .* and 3 more is copied. The service sends/,
    ),
  ]);
  expect(JSON.parse(out).at(-2).warnings).toEqual([expect.stringContaining('Only the status of ttl-h is copied.')]);
});

test('an import warns if Consul hides services', async () => {
  const { consul, importAll } = await world();
  consul.instances = [{ name: 'web' }, { name: 'vault' }];
  expect((await importAll()).err).not.toContain('hides');
  consul.hidden.add('vault');
  expect((await importAll()).err).toContain('Consul hides some of its services');
});

test('an interrupted import says what it has done, and a repetition finishes it', async () => {
  const { consul, importAll, tryImport, keys } = await world();
  for (let count = 0; count < 300; count++) consul.keys.set(`key-${count}`, 'value');
  const signals = new EventEmitter();
  consul.intercept = ({ pathname }) => {
    if (pathname === '/v1/txn') signals.emit('SIGINT');
    return false;
  };
  const { code, err } = await tryImport([], { signals });
  expect([code, err]).toEqual([1, expect.stringMatching(/Copied keys \(128\).*interrupted after 128 of 300 keys/s)]);
  await importAll();
  expect(Object.keys(await keys())).toHaveLength(300);
});
