import { EventEmitter, once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { run } from '../../command-line.ts';

const record = { name: 'web', id: 'a', version: '1.0.0', interfaces: { TCP: '10.0.0.1:80' }, status: 'up' };

/** Starts a peer region that sends the given records, and notes the tokens that it receives. */
async function peerRegion(datacenter: string | undefined, records: readonly object[] = []) {
  const tokens = new Set<string | undefined>();
  const server = createServer(({ url = '', headers }, response) => {
    tokens.add(headers.authorization);
    if (url.startsWith('/v1/watch')) {
      response.writeHead(200, { 'content-type': 'text/event-stream' });
      for (const each of records) response.write(`event: current\ndata: ${JSON.stringify(each)}\n\n`);
      return void response.write('event: synced\ndata: {"revision":7}\n\n');
    }
    response.writeHead(200, { 'content-type': 'application/json', 'x-manifest-index': '7' });
    response.end(
      JSON.stringify(url.startsWith('/v1/cluster') ? { datacenter, cluster_identity: 'x', members: [] } : []),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close().closeAllConnections());
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, tokens };
}

test('copies a region under its own name, shows omissions as text, and sends it only its own token', async () => {
  await using local = await startTestRegistry({ authToken: 'local-token' });
  const region = await peerRegion('us', [record, { ...record, id: 'b', interfaces: { '\u001b[2J\u009b': 1 } }]);
  const folder = mkdtempSync(join(tmpdir(), 'region-token-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'token');
  writeFileSync(file, 'first');
  const signals = new EventEmitter();
  const args = ['sync', 'manifest', region.url, '--url', local.url, '--from-token-file', file];
  const following = run([...args, '--token', 'local-token'], { signals });
  const shown = async (command: string) => (await run([command, '--url', local.url])).out;
  await expect
    .poll(() => shown('regions'))
    .toMatch(/^us +100 +current +1 +\d+s\nwarning: us omits 1 instance, such as web\/us-b: /m);
  const sources = await shown('sources');
  expect(sources).toMatch(/^us +manifest \(remote\) .*\nwarning: us omits 1 instance/m);
  writeFileSync(file, 'second');
  await vi.waitFor(() => expect([...region.tokens]).toEqual(['Bearer first', 'Bearer second']), 10_000);
  signals.emit('SIGTERM', 'SIGTERM');
  const { code, out } = await following;
  expect(code).toBe(0);
  expect((out + sources).replaceAll('\n', '')).not.toMatch(/\p{Cc}/u);
});

test('refuses its own cluster, a region with its own name, and a region without a name', async () => {
  await using local = await startTestRegistry();
  for (const [url, message] of [
    [local.url, 'a cluster cannot follow itself'],
    [(await peerRegion('dc1')).url, 'both regions have the name "dc1"'],
    [(await peerRegion(undefined)).url, 'does not report its name'],
  ] as const) {
    const { code, err } = await run(['sync', 'manifest', url, '--url', local.url]);
    expect([code, err]).toEqual([2, expect.stringContaining(message)]);
  }
});

test.each([
  ['--source', 'nearest'],
  ['--distance', '0'],
  ['--max-instances', 'many'],
  ['--service', 'manifest'],
  ['--environment', 'qa'],
  ['--from-ca', 'missing.pem'],
  ['--from-token-file', 'missing.token'],
])('rejects %s %s before it connects', async (flag, value) => {
  const { code, err } = await run(['sync', 'manifest', 'http://127.0.0.1:1', flag, value]);
  expect([code, err]).toEqual([2, expect.stringContaining(flag)]);
});
