import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readConfiguration } from '../../src/agent/config/read-configuration.ts';
import { HostAgent } from '../../src/agent/host-agent.ts';
import { freePorts } from '../harness/cluster.ts';
import { queryOf, startMember } from '../server/api/dns/dns-member.ts';
import { askDns, send, temporaryDirectory } from './forward/bench.ts';
import { startAgent } from './whole-agent.ts';

test('an agent that starts before its member registers its files, reloads them, and deregisters nothing', async () => {
  const [http = 0, dns = 0, late = 0] = await freePorts(3);
  const member = await startMember();
  onTestFinished(member.stop);
  const directory = temporaryDirectory();
  const write = (name: string, text: string) => writeFileSync(join(directory, name), text);
  write('agent.hcl', `node_name = "web-4", advertise_addr = "127.0.0.1", ports { http = ${http}, dns = ${dns} }`);
  write('web.hcl', `service { name = "web", port = 80, check { tcp = "127.0.0.1:${late}", interval = "1s" } }`);
  const readConfig = () => readConfiguration({ directories: [directory] });
  const agent = new HostAgent({
    urls: [`http://127.0.0.1:${late}`],
    config: await readConfig(),
    readConfig,
    dataDirectory: join(temporaryDirectory(), 'data'),
    log: pino({ level: 'silent' }),
  });
  await agent.start();
  onTestFinished(() => agent.stop());
  const memberPort = Number(new URL(member.url).port);
  const relay = createServer((socket) => {
    const onward = connect(memberPort, '127.0.0.1').on('error', () => {});
    socket
      .on('error', () => {})
      .pipe(onward)
      .pipe(socket);
  });
  await once(relay.listen(late, '127.0.0.1'), 'listening');
  onTestFinished(() => void relay.close());
  const resolves = (name: string) =>
    vi.waitFor(async () => {
      expect((await askDns(dns, queryOf(`${name}.service.consul`))).answers).toMatchObject([{ data: '127.0.0.1' }]);
    }, 15_000);
  await resolves('web');

  write('db.hcl', 'service { name = ');
  expect((await send(http, '/v1/agent/reload', { method: 'PUT' })).text).toContain('db.hcl');
  write('db.hcl', 'service { name = "db", port = 5432 }');
  await agent.reload();
  await resolves('db');

  await agent.stop();
  expect(JSON.parse((await send(memberPort, '/v1/catalog/services')).text)).toMatchObject({ web: [], db: [] });
});

test('a terminated agent leaves only with leave_on_terminate', async () => {
  const { agent, memberPort, reloadWith } = await startAgent({ service: { name: 'web', port: 80 } });
  const listed = async (what: string) => (await send(memberPort, `/v1/catalog/${what}`)).text;
  expect(await agent.leaveOnTerminate()).toBe(false);
  await vi.waitFor(async () => expect(await listed('services')).toContain('web'), 10_000);
  await reloadWith({ leave_on_terminate: true });
  expect(await agent.leaveOnTerminate()).toBe(true);
  expect((await listed('services')) + (await listed('nodes'))).not.toContain('web');
});
