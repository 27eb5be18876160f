import { readFileSync, statSync, writeFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import dnsPacket from 'dns-packet';
import { expect, onTestFinished, test } from 'vitest';
import { MemberConnection } from '../../../src/agent/forward/member-connection.ts';
import { readAnswers } from '../../../src/agent/memory/answer-file.ts';
import { AnswerMemory, memoryLimits } from '../../../src/agent/memory/answer-memory.ts';
import { askAgainIfKnown } from '../../../src/agent/memory/known-service.ts';
import { questionOf } from '../../../src/agent/memory/questions.ts';
import { adminToken, ca, startSecured } from '../../server/security/secured.ts';
import { askDns, SteppedTime, scriptedMember, startForwarder } from '../forward/bench.ts';

const responding =
  (body: unknown, index = 7) =>
  (_: IncomingMessage, response: ServerResponse) =>
    response.writeHead(200, { 'x-consul-index': index }).end(JSON.stringify(body));

const web = '/v1/health/service/web';
const as = (token: string) => ({ headers: { 'x-consul-token': token } });

test('an answer lasts through a restart, and only its own token gets it', async () => {
  const member = await scriptedMember(responding(['a']));
  const first = await startForwarder([member]);
  await first.send(`${web}?passing&tag=x&index=3&token=hush-hush`);
  await first.stop();
  member.stop();
  const file = join(first.dataDirectory, 'answers');
  expect(readFileSync(file, 'latin1')).not.toContain('hush-hush');
  expect(statSync(file).mode & 0o777).toBe(0o600);

  const { time, send } = await startForwarder([member], { dataDirectory: first.dataDirectory });
  const path = `${web}?tag=x&passing`;
  time.nowMs = 90_000;
  const headers = { 'x-consul-knownleader': 'false', 'x-consul-lastcontact': '90000', 'x-consul-index': '7' };
  expect(await send(path, as('hush-hush'))).toMatchObject({ status: 200, text: '["a"]', headers });
  expect((await time.until(send(path, as('other')))).status).toBe(500);
  expect((await time.until(send(path))).status).toBe(500);
  time.nowMs = memoryLimits.useMs + 1;
  expect((await time.until(send(path, as('hush-hush')))).status).toBe(500);

  writeFileSync(file, readFileSync(file, 'latin1').replace('["a"]', '["b"]'), 'latin1');
  expect(await readAnswers(file)).toEqual({ answers: [], isDamaged: true });
});

test.each([
  ['/v1/catalog/services', true],
  ['/v1/services/web?consistency=stale', true],
  ['/v1/services/web', false],
  ['/v1/services/web?consistency=stale&leader=true', false],
  ['/v1/locks/job?consistency=stale', false],
  [`${web}?consistent`, false],
  [`${web}?tag=leader`, false],
  ['/v1/kv/a?stale', false],
  ['/v1/session/list?stale', false],
  ['/v1/status/leader', false],
])('%s is remembered: %s', async (path, isRemembered) => {
  const member = await scriptedMember(responding(['a']));
  const { time, send } = await startForwarder([member]);
  await send(path);
  member.stop();
  expect((await time.until(send(path))).status === 200).toBe(isRemembered);
});

test('a blocking query waits during an outage, and continues when a member returns', async () => {
  const member = await scriptedMember(responding(['a']));
  const { time, send } = await startForwarder([member]);
  await send(web);
  member.state = 'silent';
  expect((await time.until(send(`${web}?index=7&wait=30s`))).text).toBe('["a"]');
  expect(time.nowMs).toBeGreaterThanOrEqual(30_000);
  const waiting = send(`${web}?index=7`);
  await time.pass(10_000);
  Object.assign(member, { state: 'ready', handle: responding(['b'], 8) });
  // The member has restarted, which ends the connections of the requests that it has never read.
  for (const { socket } of member.requests) socket.destroy();
  expect((await time.until(waiting)).text).toBe('["b"]');
  expect(time.nowMs).toBeLessThan(55_000);
});

test('a question is asked again with its token, and forgotten when the members refuse that token', async () => {
  const member = await scriptedMember(responding(['a']));
  const { time, send } = await startForwarder([member]);
  for (const token of ['kept', 'deleted']) await send(web, as(token));
  member.handle = (request, response) =>
    request.headers.authorization === 'Bearer kept'
      ? responding(['b'])(request, response)
      : response.writeHead(403).end();
  await time.pass(80_000);
  member.stop();
  expect((await send(web, as('kept'))).text).toBe('["b"]');
  expect((await time.until(send(web, as('deleted')))).status).toBe(500);
});

test('an empty result replaces an answer at once, but only after 5 minutes if the cluster is new', async () => {
  const member = await scriptedMember(responding(['a']));
  const { time, send } = await startForwarder([member]);
  const textAfter = async (body: unknown, path = web) => {
    member.handle = responding(body, 9);
    return (await send(path)).text;
  };
  await textAfter(['a']);
  await time.pass(0);
  expect(await textAfter([])).toBe('[]');
  await textAfter(['a']);
  await textAfter({ web: [], db: [] }, '/v1/catalog/services');
  member.identity = 'second';
  expect(await textAfter([])).toBe('["a"]');
  expect(await textAfter({ db: ['new'] }, '/v1/catalog/services')).toBe('{"web":[],"db":["new"]}');
  time.nowMs += memoryLimits.newClusterMs;
  expect(await textAfter([])).toBe('[]');
});

test('an empty result of a new cluster replaces an answer at once if that cluster knows the service', async () => {
  const queryOf = (service: string) => ({
    questions: [{ type: 'A' as const, name: `primary.${service}.service.consul` }],
  });
  let hasPrimary = true;
  const member = await scriptedMember((request, response) => {
    const { pathname, searchParams } = new URL(`http://member${request.url}`);
    const dns = searchParams.get('dns');
    const isKnown = pathname === '/v1/services/db/instances' && !searchParams.has('datacenter');
    if (!dns) return responding(hasPrimary || isKnown ? ['a'] : [])(request, response);
    const { questions = [] } = dnsPacket.decode(Buffer.from(dns, 'base64url'));
    const answers = hasPrimary ? questions.map(({ name }) => ({ type: 'A' as const, name, data: '10.0.0.7' })) : [];
    return response.end(dnsPacket.encode({ type: 'response', questions, answers }));
  });
  const { time, send, dnsPort } = await startForwarder([member]);
  const counts = async (service: string) => [
    (await askDns(dnsPort, dnsPacket.encode(queryOf(service)))).answers?.length,
    JSON.parse((await send(`/v1/health/service/${service}?tag=primary&passing`)).text).length,
    JSON.parse((await send(`/v1/health/service/${service}?dc=west`)).text).length,
  ];
  for (const service of ['db', 'lost']) expect(await counts(service)).toEqual([1, 1, 1]);
  await time.pass(0);
  member.identity = 'second';
  hasPrimary = false;
  // The local instances say nothing about those of another region.
  expect(await counts('db')).toEqual([0, 0, 1]);
  expect(await counts('lost')).toEqual([1, 1, 1]);
});

test('a real member knows a service whose only instance is critical and lacks the tag', async () => {
  const member = await startSecured();
  const time = new SteppedTime();
  const connection = new MemberConnection(member.url, ca, time);
  onTestFinished(() => {
    connection.close();
    return member.stop();
  });
  await member.ask(adminToken, 'PUT', '/v1/agent/service/register', { Name: 'My_db', Check: { TTL: '1h' } });
  const ask = (service: string, more = '') =>
    askAgainIfKnown(
      { target: `/v1/health/service/${service}?tag=primary${more}`, token: adminToken },
      connection,
      time,
      65_536,
    );
  for (const more of ['', '&dc=dc1']) expect(String((await ask('My_db', more))?.body).trim()).toBe('[]');
  expect(await ask('lost')).toBeNull();
});

test('the agent logs once that it serves remembered answers, for a new cluster and for each outage', async () => {
  const warnings: string[] = [];
  const warn = (_: object, message: string) => void (message.includes('remembered') && warnings.push(message));
  const member = await scriptedMember(responding(['a']));
  const { time, send } = await startForwarder([member], { log: { info() {}, warn, error() {} } });
  await send(web);
  await time.pass(0);
  Object.assign(member, { identity: 'second', handle: responding([]) });
  for (const _ of [1, 2]) await send(web);
  member.stop();
  for (const _ of [1, 2]) await time.until(send(web));
  expect(warnings).toEqual([expect.stringContaining('new identity'), expect.stringContaining('no member')]);
});

test('the memory keeps its limits, drops empty answers first, and forgets what nobody asks', async () => {
  const time = new SteppedTime();
  const memory = new AnswerMemory(
    time,
    () => time.nowMs,
    { warn() {} },
    () => undefined,
    () => null,
  );
  const member = { identity: async () => 'first', send: () => Promise.reject(new Error('not expected')) };
  const learn = (name: string, body: string) =>
    memory.learn(questionOf(name, undefined), { status: 200, headers: {}, body: Buffer.from(body), member });
  await learn('/useful', '[1]');
  for (let each = 0; each < memoryLimits.answers; each++) await learn(`/unknown-${each}`, '[]');
  expect(memory.toSave()).toHaveLength(memoryLimits.answers);
  expect(memory.recall(questionOf('/useful', undefined))).toBeDefined();
  for (let each = 0; each < 9; each++) await learn(`/long-${each}`, 'x'.repeat(1024 * 1024));
  expect(memory.toSave()).toHaveLength(7);
  time.nowMs = memoryLimits.keepMs;
  memory.recall(questionOf('/long-8', undefined));
  time.nowMs++;
  expect([...memory.due()].map(({ target }) => target)).toEqual(['/long-8']);
  expect(memory.toSave()).toHaveLength(1);
});

test('many callers get a service of 5,000 instances at once, and it is remembered through a restart', async () => {
  const instances = Array.from({ length: 5_000 }, (_, id) => ({ id, notes: 'x'.repeat(1_200) }));
  const body = JSON.stringify(instances);
  const member = await scriptedMember((_, response) => response.end(body));
  const first = await startForwarder([member]);
  const replies = await Promise.all(Array.from({ length: 8 }, () => first.send(web)));
  expect(replies.filter(({ text }) => text === body).length).toBe(8);
  await first.stop();
  member.stop();
  const { time, send } = await startForwarder([member], { dataDirectory: first.dataDirectory });
  expect((await time.until(send(web))).text.length).toBe(body.length);
});

test('large responses displace no small one, and the log names each limit once', async () => {
  const member = await scriptedMember(({ url = '' }, response) =>
    response.end(Buffer.alloc(Number(url.split('-')[1]) * 1e6 + 20, 'x')),
  );
  const warnings: unknown[] = [];
  const log = { info() {}, error() {}, warn: (fields: unknown) => void warnings.push(fields) };
  const { send } = await startForwarder([member], { log });
  for (const size of [0, 11, 12, 13, 17, 18]) expect((await send(`${web}-${size}`)).text.length).toBe(size * 1e6 + 20);
  expect(warnings).toEqual([{ path: `${web}-11` }, { path: `${web}-17` }]);
  member.stop();
  expect((await send(`${web}-0`)).status).toBe(200);
});
