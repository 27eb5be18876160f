import { EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { waitFor } from '../../../harness/wait-for.ts';
import { run } from '../../command-line.ts';
import { ScriptedMember } from '../../scripted-member.ts';

async function listen(listener?: RequestListener) {
  const server = createServer(listener).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  return { server, port: (server.address() as AddressInfo).port };
}

/** Starts an API server without objects, and returns the arguments of a sync that reads it. */
async function syncArguments(): Promise<string[]> {
  const { port } = await listen(({ url = '' }, response) => {
    response.setHeader('content-type', 'application/json');
    if (url.includes('watch=')) response.flushHeaders();
    else response.end(JSON.stringify({ kind: 'List', metadata: { resourceVersion: '1' }, items: [] }));
  });
  const directory = mkdtempSync(join(tmpdir(), 'manifest-probes-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const kubeconfig = join(directory, 'config');
  const content = {
    'current-context': 'a',
    contexts: [{ name: 'a', context: { cluster: 'a' } }],
    clusters: [{ name: 'a', cluster: { server: `http://127.0.0.1:${port}` } }],
  };
  writeFileSync(kubeconfig, JSON.stringify(content));
  return ['sync', 'kubernetes', '--source', 'prod-a', '--kubeconfig', kubeconfig];
}

test.each([
  ['a standby', {}],
  ['the holder', { lease_id: 1 }],
])('the sync is alive at once, and ready when the registry has accepted it as %s', async (_role, lease) => {
  let isAvailable = false;
  const member = await ScriptedMember.start(({ url: { pathname } }) => {
    if (!isAvailable) return { status: 503, body: { error: 'no_leader', message: 'There is no leader.' } };
    if (pathname === '/v1/services') return { body: [] };
    return { body: { ...lease, source: { takeover_after: 15, holder: 'a' }, revision: 1, refused: [] } };
  });
  onTestFinished(() => member.stop());
  const { server, port } = await listen();
  await once(server.close(), 'close');
  const probe = async (path: string) => (await fetch(`http://127.0.0.1:${port}${path}`)).status;

  let log = '';
  const signals = new EventEmitter();
  const flags = ['--url', member.url, '--timeout', '500ms', '--probe-port', `${port}`];
  const running = run([...(await syncArguments()), ...flags], { signals, onWrite: (out) => (log = out) });
  onTestFinished(() => void signals.emit('SIGTERM'));
  await waitFor(() => log.includes('cannot read the source') || undefined, { what: 'the first failure' });
  expect([await probe('/livez'), await probe('/readyz')]).toEqual([200, 503]);

  isAvailable = true;
  await waitFor(async () => (await probe('/readyz')) === 200 || undefined, { what: 'readiness' });
  signals.emit('SIGTERM');
  expect(await running).toMatchObject({ code: 0 });
  await expect(probe('/livez')).rejects.toThrow();
});

// Other systems let a port of all addresses be opened although it is open on one address.
test.runIf(process.platform === 'linux')('the sync refuses a port for probes that is invalid or taken', async () => {
  const args = [...(await syncArguments()), '--url', `http://127.0.0.1:${(await listen()).port}`, '--probe-port'];
  expect(await run([...args, '0'])).toMatchObject({ code: 2, err: expect.stringContaining('from 1 to 65535') });
  const taken = `${(await listen()).port}`;
  expect(await run([...args, taken])).toMatchObject({ code: 2, err: expect.stringContaining('cannot listen') });
});
