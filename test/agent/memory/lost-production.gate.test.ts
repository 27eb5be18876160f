import { expect, onTestFinished, test } from 'vitest';
import { memoryLimits } from '../../../src/agent/memory/answer-memory.ts';
import { queryOf, startMember } from '../../server/api/dns/dns-member.ts';
import { askDns, open, scriptedMember, startForwarder } from '../forward/bench.ts';

type Instances = Readonly<Record<number, string | undefined>>;

/** @param instances the environment of each instance of `web`, by the last digit of its address */
async function clusterWith(instances: Instances) {
  const cluster = await startMember();
  onTestFinished(() => cluster.stop());
  const add = (digit: string, environment?: string) =>
    cluster.register('web', `web-${digit}`, `10.0.0.${digit}:80`, { metadata: environment ? { environment } : {} });
  for (const [digit, environment] of Object.entries(instances)) await add(digit, environment);
  return { url: cluster.url, add };
}

/** Starts an agent that has looked `web` up, and then puts another cluster behind the same address. */
async function afterLoss(before: Instances, after: Instances) {
  const [first, second] = [await clusterWith(before), await clusterWith(after)];
  let { url } = first;
  const front = await scriptedMember(async (request, response) => {
    const reply = await open(Number(new URL(url).port), request.url ?? '');
    reply.pipe(response.writeHead(reply.statusCode ?? 500, reply.headers));
  });
  const agent = await startForwarder([front]);
  const lookUp = async () => {
    const texts = [JSON.stringify(await askDns(agent.dnsPort, queryOf('web.service.consul')))];
    for (const path of ['health/service/web', 'services/web?consistency=stale'])
      texts.push((await agent.send(`/v1/${path}`)).text);
    return texts.map((text) => [...new Set(text.match(/(?<=10\.0\.0\.)\d/g))].sort().join(''));
  };
  await lookUp();
  await agent.time.pass(0);
  [url, front.identity] = [second.url, 'second'];
  return { lookUp, add: second.add, time: agent.time };
}

test.each([undefined, 'production'])(
  'a host keeps the instances with the environment %s until production returns, although staging returns first',
  async (environment) => {
    const { lookUp, add } = await afterLoss({ 1: environment, 2: 'staging' }, { 2: 'staging' });
    expect(await lookUp()).toEqual(['1', '1', '1']);
    await add('3', environment);
    expect(await lookUp()).toEqual(['3', '3', '3']);
  },
);

test("a host keeps production's instances no longer than any other answer", async () => {
  const { lookUp, time } = await afterLoss({ 1: 'production', 2: 'development' }, { 2: 'development' });
  expect(await lookUp()).toEqual(['1', '1', '1']);
  time.nowMs += memoryLimits.newClusterMs;
  expect(await lookUp()).toEqual(['2', '2', '2']);
});

test.each<[Instances, Instances]>([
  [{ 1: 'staging' }, { 3: 'staging' }],
  [{ 1: 'production', 2: 'staging' }, { 3: 'production' }],
])('a host that had %j gets %j at once', async (before, after) => {
  expect(await (await afterLoss(before, after)).lookUp()).toEqual(['3', '3', '3']);
});
