import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer, get } from 'node:https';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readCertificates } from '../../src/client/environment-settings.ts';
import { ManifestClient as GrpcClient } from '../../src/client/grpc/index.ts';
import { ManifestClient } from '../../src/client/index.ts';
import { request } from '../../src/client/rest/requests.ts';
import { freePorts } from '../harness/cluster.ts';
import { type Issued, issue } from './issued-certificates.ts';
import { startAgent } from './whole-agent.ts';

async function serve({ cert, key }: Issued): Promise<string> {
  const server = createServer({ cert, key, ALPNProtocols: ['h2', 'http/1.1'] }, (_, response) => response.end('{}'));
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('a client that trusts an intermediate CA trusts neither its root nor its sibling', async () => {
  const root = issue('root-ca');
  const team = issue('team-ca', root);
  const call = async (issuer: Issued) =>
    request(
      `https://${await serve(issue('member', issuer))}`,
      { method: 'GET', path: '/' },
      { ca: readFileSync(team.file, 'utf8') },
    );
  expect((await call(team)).status).toBe(200);
  for (const other of [root, issue('other-ca', root)]) {
    await expect(call(other)).rejects.toMatchObject({ problem: 'untrusted_certificate' });
  }
});

test('the agent admits only the callers of the intermediate CA in ca_file, while that CA is valid', async () => {
  const root = issue('root-ca');
  const [team, other, expired] = [issue('team-ca', root), issue('other-ca', root), issue('old-ca', root, 0)];
  const [{ file }, [https = 0]] = [issue('agent', root), await freePorts(1)];
  const files = { cert_file: file, key_file: `${file}.key`, ca_file: team.file };
  const { reloadWith } = await startAgent({ ports: { https }, ...files, verify_incoming: true });
  const admits = (issuer: Issued) =>
    new Promise((resolve) => {
      const options = { ...issue('caller', issuer), ca: root.cert, agent: false };
      get(`https://127.0.0.1:${https}/v1/catalog/services`, options, (response) =>
        resolve(response.resume().statusCode === 200),
      ).on('error', () => resolve(false));
    });
  expect(await Promise.all([team, other, root].map(admits))).toEqual([true, false, false]);
  await reloadWith({ ca_file: other.file });
  expect(await Promise.all([team, other, root].map(admits))).toEqual([false, true, false]);
  await reloadWith({ ca_file: expired.file });
  expect(await admits(expired)).toBe(false);
});

test.each([
  ['REST', ManifestClient, 'https://'],
  ['gRPC', GrpcClient, ''],
] as const)('an expired certificate gets an error about the clocks over %s', async (_, Client, scheme) => {
  const root = issue('root-ca');
  using client = new Client(scheme + (await serve(issue('member', root, 0))), { ca: root.cert, timeoutMs: 2_000 });
  await expect(client.list()).rejects.toThrow(/has expired.*clocks/);
});

test('the reader of a CA file warns once a day in the last 30 days', () => {
  const { file } = issue('root-ca');
  const warn = vi.spyOn(process, 'emitWarning').mockReturnValue();
  vi.useFakeTimers({ toFake: ['Date', 'performance'] });
  onTestFinished(() => void vi.useRealTimers().restoreAllMocks());
  const read = readCertificates(file, '--ca');
  const counts = [334, 2, 0.5, 0.5].map((days) => {
    vi.advanceTimersByTime(days * 86_400_000);
    read();
    return warn.mock.calls.length;
  });
  expect(counts).toEqual([0, 1, 1, 2]);
  expect(warn.mock.lastCall?.[0]).toContain(`a CA in --ca "${file}" expires at`);
});
