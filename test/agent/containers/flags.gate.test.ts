import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { SocketEngine } from '../../../src/agent/containers/socket-engine.ts';
import { InstalledAgent } from '../../../src/cli/setup/installed-agent.ts';
import { run } from '../../cli/command-line.ts';
import { freePorts } from '../../harness/cluster.ts';
import { queryOf } from '../../server/api/dns/dns-member.ts';
import { directoryWith } from '../config/directories.ts';
import { askDns, send, temporaryDirectory } from '../forward/bench.ts';
import { startAgent } from '../whole-agent.ts';
import { composed, running, serveEngine } from './served-engine.ts';

const containers = [
  running('web-1', { 'manifest.service': 'web', ...composed('web', 'db:service_started') }, { '80/tcp': [' 8080'] }),
  running('db-1', composed('db'), { '5432/tcp': null }, { Env: ['SERVICE_NAME=pg', 'SERVICE_PASSWORD=hunter2'] }),
  running('odd', { 'manifest.service': 'odd' }, { '80/tcp': [' 80'], '90/tcp': [' 90'] }),
  running('plain', {}),
];

function dryRun(...args: string[]): ReturnType<typeof run> {
  const directory = directoryWith({ 'a.json': { node_name: 'web-4', advertise_addr: '10.0.0.4' } });
  return run(['agent', '--config-dir', directory, '--dry-run', ...args]);
}

test('a dry run reports what each container would register, and why one would not', async () => {
  const { code, out } = await dryRun('--containers', (await serveEngine(containers)).address, '--container-variables');
  expect(code).toBe(1);
  expect(out.slice(out.indexOf('Container '), -1).split('\n')).toEqual([
    'Container db-1 registers pg without an address in DNS (port 5432 is not published).',
    'Container db-1 has settings without effect: the variable SERVICE_PASSWORD.',
    'Container plain is skipped, because it has no label manifest.service.',
    'Container web-1 registers web at 10.0.0.4:8080 (port 80 is published there).',
    '  metadata: dependencies=pg',
    'Container odd cannot register. The label "manifest.port" is missing, and the container has 2 ports. Set it to one of them, such as 80 or 90.',
    'The agent can start despite these problems with containers.',
  ]);
});

test('a dry run succeeds only if it can read the engine', async () => {
  expect((await dryRun('--containers', (await serveEngine()).address)).code).toBe(0);
  expect(await dryRun('--containers', join(temporaryDirectory(), 'none'))).toMatchObject({
    code: 1,
    out: expect.stringContaining('The socket does not exist'),
  });
});

test('setup shows problems with containers, and stops only for other problems', async () => {
  vi.stubEnv('CHORA_MANIFEST_ROOT', temporaryDirectory());
  onTestFinished(() => void vi.unstubAllEnvs());
  const reportOfSetup = async (...args: string[]) => {
    const [agent, { code, out }] = [new InstalledAgent(), await dryRun('--containers', ...args)];
    vi.spyOn(agent.service, 'run').mockReturnValue({ ok: code === 0, output: out });
    return agent.dryRun().report;
  };
  const { address } = await serveEngine(containers);
  expect(await reportOfSetup(address)).toContain('odd cannot register');
  expect(await reportOfSetup(join(temporaryDirectory(), 'none'))).toContain('The socket does not exist');
  await expect(reportOfSetup(address, '--node', 'localhost')).rejects.toThrow('dry run has failed');
});

test.each([['--container-variables'], ['--containers=ssh://']])('the agent refuses %s', async (flag) => {
  expect(await dryRun(flag)).toMatchObject({ code: 2, err: expect.stringContaining('--containers') });
});

test('a container without a published port is listed, but callers get it neither from DNS nor from Consul', async () => {
  const [http = 0, dns = 0] = await freePorts(2);
  const { address, requests } = await serveEngine(containers);
  const engine = new SocketEngine(address, { readsVariables: true });
  const { memberPort } = await startAgent({ ports: { http, dns } }, { engine, readsVariables: true });
  const passing = async (name: string) => (await send(memberPort, `/v1/health/service/${name}?passing`)).text;
  const listed = async () => (await send(memberPort, '/v1/services/pg/instances?status=up')).text;
  await vi.waitFor(async () => {
    expect(await listed()).toContain('db-1');
    expect(await passing('web')).toContain('"dependencies":"pg"');
  }, 15_000);
  expect((await askDns(dns, queryOf('web.service.consul'))).answers).toMatchObject([{ data: '127.0.0.1' }]);
  expect((await askDns(dns, queryOf('pg.service.consul'))).answers).toEqual([]);
  expect(await passing('pg')).toBe('[]');
  expect((await listed()) + (await send(http, '/v1/agent/services')).text).not.toContain('hunter2');
  await send(http, '/containers/id-web-1/kill', { method: 'POST' });
  expect(requests.filter((each) => !each.startsWith('GET ') || each.includes('kill'))).toEqual([]);
});
