import { writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { buildServerUri } from '../../../../src/cli/commands/xds/server-uri.ts';
import type { ClusterStatus } from '../../../../src/shared/model/service.ts';
import { clusterSecret } from '../../../harness/cluster.ts';
import { adminToken, startSecured, temporaryDirectory } from '../../../server/security/secured.ts';
import { run } from '../../command-line.ts';
import { ScriptedMember, statusOf } from '../../scripted-member.ts';

const directory = temporaryDirectory();
afterAll(() => directory.remove());

function fileWith(name: string, text: string): string {
  writeFileSync(join(directory.path, name), text);
  return join(directory.path, name);
}

function clusterAt(...addresses: string[]): ClusterStatus {
  const members = statusOf().members.map((member, at) => ({ ...member, grpc_address: addresses[at] }));
  return statusOf('node-1', { node: 'node-2', members }) as ClusterStatus;
}

/** The order of a list is random. */
const sorted = (uri: string) => uri.replace(/(?<=^ipv[46]:).*/, (list) => list.split(',').sort().join());

describe('the address of the members', () => {
  const resolve = async (host: string) => ({ a: ['fd00::1', '10.0.0.1'], b: ['10.0.0.2'] })[host] ?? [];

  it.each([
    [['localhost:1', 'localhost:2', '127.0.0.1:3'], 'ipv4:127.0.0.1:1,127.0.0.1:2,127.0.0.1:3', 'gRPC for Java'],
    [['[fd00::1]:1', '[fd00::2]:1', '10.0.0.3:1'], 'ipv6:[fd00::1]:1,[fd00::2]:1', '10.0.0.3:1 is omitted'],
    [['a:1', 'b:1', 'c:1'], 'ipv4:10.0.0.1:1,10.0.0.2:1', 'current IP addresses of a, b.'],
    [['all:1', 'all:1', ''], 'all:1', 'node-3 is omitted'],
  ])('%j is %s', async (addresses, expected, hint) => {
    const { uri, hints } = await buildServerUri(clusterAt(...addresses), false, resolve);
    expect([sorted(uri), hints.join('\n')]).toEqual([expected, expect.stringContaining(hint)]);
  });

  it('begins with each member in some files, so that clients spread over the members', async () => {
    const cluster = clusterAt('10.0.0.1:1', '10.0.0.2:1', '10.0.0.3:1');
    const lists = await Promise.all(Array.from({ length: 100 }, () => buildServerUri(cluster, false, resolve)));
    expect(new Set(lists.map(({ uri }) => uri.split(',')[0])).size).toBe(3);
  });

  it('is that of the responding member with TLS, because no certificate matches a list', async () => {
    const { uri, hints } = await buildServerUri(clusterAt('a:1', 'b:1', 'c:1'), true, resolve);
    expect([uri, hints]).toEqual(['b:1', [expect.stringContaining('--server')]]);
  });

  it('is an error if no name can be resolved', async () => {
    await expect(buildServerUri(clusterAt('x:1', 'y:1', 'z:1'), false, resolve)).rejects.toThrow('cannot resolve');
  });
});

describe('xds-bootstrap', () => {
  it('prints one server for all members, then each member, and hints only to standard error', async () => {
    const member = await ScriptedMember.start(() => ({ body: clusterAt('10.0.0.1:1', '10.0.0.2:1', '10.0.0.3:1') }));
    onTestFinished(() => member.stop());
    const { code, out, err } = await run(['xds-bootstrap', '--url', member.url]);
    expect([code, err]).toEqual([0, expect.stringMatching(/^hint: /)]);
    const list: string = JSON.parse(out).xds_servers[0].server_uri;
    expect(sorted(list)).toBe('ipv4:10.0.0.1:1,10.0.0.2:1,10.0.0.3:1');
    expect(JSON.parse(out)).toEqual({
      xds_servers: [list, ...list.slice('ipv4:'.length).split(',')].map((server_uri) => ({
        server_uri,
        channel_creds: [{ type: 'insecure' }],
        server_features: ['xds_v3'],
      })),
      node: { id: hostname(), locality: {} },
    });
  });

  it('needs no registry for a gateway, and does not use the CA of the members for it', async () => {
    const args = ['--gateway', '8702', '--node-id', 'orders-1', '--region', 'eu'];
    const { out, err } = await run(['xds-bootstrap', ...args, '--client-token-file', fileWith('token', 'reader\n')], {
      environment: { MANIFEST_CA_FILE: 'ca.pem' },
    });
    expect(err).toBe('');
    expect(JSON.parse(out)).toMatchObject({
      xds_servers: [{ server_uri: '127.0.0.1:8702', channel_creds: [{ type: 'insecure' }] }],
      node: { id: 'orders-1', locality: { region: 'eu' }, metadata: { token: 'reader' } },
    });
  });

  it('names the CA of a secured cluster, and never writes the token of the operator', async () => {
    const member = await startSecured({});
    onTestFinished(member.stop);
    const secret = ['--cluster-secret-file', fileWith('secret', clusterSecret)];
    const ca = fileWith('ca.pem', (await run(['ca', ...secret])).out);
    for (const own of [secret, ['--token', adminToken]]) {
      const { out, err } = await run(['xds-bootstrap', '--url', member.url, '--ca', ca, ...own]);
      const { xds_servers, node } = JSON.parse(out);
      expect(xds_servers[0].channel_creds).toEqual([{ type: 'tls', config: { ca_certificate_file: ca } }]);
      expect(node).not.toHaveProperty('metadata');
      expect(err).toContain('--client-token-file');
    }
  });

  it.each([
    [['--server', 'a:1,b:1'], '--server must be one HOST:PORT'],
    [['--server', 'https://a:1'], '--server must be one HOST:PORT'],
    [['--gateway', '70000'], '--gateway must be PORT or HOST:PORT'],
    [['--gateway', '1', '--server', 'a:1'], 'cannot be used with'],
    [['--gateway', '1', '--client-token-file', 'missing'], '--client-token-file "missing"'],
  ])('rejects %j', async (args, message) => {
    expect(await run(['xds-bootstrap', ...args])).toEqual({ code: 2, out: '', err: expect.stringContaining(message) });
  });
});
