/** Compares the releases as `releases.gate.test.ts` does, but with members that require TLS and a token. */

import { describe, expect, test } from 'vitest';
import { howToInstallPackages, modulePaths } from '../../harness/python.ts';
import { isLongRun } from '../../long-run.ts';
import { SimulatedRandom } from '../../simulation/random.ts';
import { History, type Life } from '../../visibility/history.ts';
import type { Route } from '../../visibility/routes.ts';
import { isMissing } from '../programs/program.ts';
import { Comparison, findUnseen } from './comparison.ts';
import { startAgent, startGateway } from './fronts.ts';
import { listedDifferences } from './listed-differences.ts';
import { seeds } from './seeds.ts';
import { secured } from './side.ts';
import { atMember, withToken } from './steps.ts';
import { consulTraffic, keepNodesAlive, openRegion, withoutFurtherEnvironments, writesOf } from './traffic/cluster.ts';
import { createTokens, requestWith, tokens, withRandomTokens } from './traffic/holders.ts';
import { InstanceTraffic } from './traffic/instances.ts';
import { keyTraffic } from './traffic/keys.ts';
import { lockTraffic } from './traffic/locks.ts';
import { lockAndKeysOf, others, reads, requestFor } from './traffic/lookups.ts';
import { mistakes } from './traffic/mistakes.ts';
import { lifeOf, type ServedProgram } from './traffic/served.ts';
import { blockingReads, openWatches } from './traffic/waiting.ts';

const hasUvicorn = !isMissing(modulePaths('uvicorn'), howToInstallPackages);

/** The long run sends this many times the gate's traffic. */
const scale = isLongRun ? 3 : 1;

async function createAllTokens(comparison: Comparison): Promise<void> {
  for (const step of createTokens()) expect(await comparison.send(step)).toMatchObject({ status: 201 });
}

/** Gives both members the tokens, and instances of every kind. */
async function populate(comparison: Comparison, random: SimulatedRandom) {
  const [history, instances] = [new History(random), new InstanceTraffic(random)];
  const lives = (): Life[] => withoutFurtherEnvironments([...history.lives, ...instances.lives]);
  comparison.sides.forEach(keepNodesAlive);
  await createAllTokens(comparison);
  await comparison.sendAll([openRegion(), ...writesOf(history.beginning()), ...instances.steps(12)].map(atMember));
  await comparison.sendAll([...lockAndKeysOf(lives())].map(atMember));
  return { instances, lives };
}

/** Sends each route with each token. @returns the statuses that each holder has got */
async function tryEachToken(
  comparison: Comparison,
  routes: readonly Route[],
  random: SimulatedRandom,
  lives: readonly Life[],
): Promise<Record<string, number[]>> {
  const statuses: Record<string, number[]> = {};
  for (const route of routes) {
    for (const [holder, token] of Object.entries(tokens)) {
      const { status } = await comparison.send(requestWith(token, route, random, lives));
      statuses[holder] = [...(statuses[holder] ?? []), status];
    }
  }
  return statuses;
}

const some = (...statuses: number[]): unknown => expect.arrayContaining(statuses);

/** These statuses show that the tokens have reached the member, and that it has checked them. */
const checkedTokens = { admin: some(200), reader: some(200, 403), writer: some(200, 403), stranger: some(401) };

function servedPrograms(random: SimulatedRandom): ServedProgram[] {
  const servers = ['node:http', 'http.server', ...(hasUvicorn ? ['uvicorn'] : [])];
  const places = [
    { HOST: '127.0.0.1' },
    { HOST: '0.0.0.0' },
    { HOST: '0.0.0.0', MANIFEST_ADDRESS: 'web.example.test' },
  ];
  return servers.map((SERVER) => ({
    language: SERVER === 'node:http' ? 'TypeScript' : 'Python',
    variables: {
      SERVER,
      ...random.pick(places),
      MANIFEST_ENVIRONMENT: random.pick(['staging', 'production']),
      ...(random.chance(0.5) && { MANIFEST_ZONE: 'a' }),
    },
  }));
}

describe.each(seeds)('with seed %i', (seed) => {
  test('a member grants and refuses the same requests to each token', async () => {
    const comparison = await Comparison.start(secured);
    const random = new SimulatedRandom(`tokens ${seed}`);
    const { instances, lives } = await populate(comparison, random);
    const writes = [
      ...instances.steps(60 * scale),
      ...consulTraffic(random, 30 * scale),
      ...keyTraffic(random, 15 * scale),
      ...lockTraffic(random, 20 * scale),
    ];
    await comparison.sendAll(withRandomTokens(random, writes));
    const statuses = await tryEachToken(comparison, [...reads, ...others], random, lives());
    expect(comparison.faults).toEqual([]);
    expect(statuses).toMatchObject({ ...checkedTokens, node: some(200, 403), nobody: some(401) });
  });

  test('a gateway responds as in the latest release', async () => {
    const comparison = await Comparison.start(secured, startGateway);
    const random = new SimulatedRandom(`gateway ${seed}`);
    const { instances, lives } = await populate(comparison, random);
    const compareWatches = await openWatches(comparison);
    const writes = [...instances.steps(60 * scale), ...lockTraffic(random, 20 * scale)];
    await comparison.sendAll([...withRandomTokens(random, writes), ...mistakes(), ...blockingReads()]);
    await compareWatches();
    const routes = [...reads, ...others].filter(({ entrances }) => entrances.includes('gateway'));
    const statuses = await tryEachToken(comparison, routes, random, lives());
    expect(comparison.faults).toEqual([]);
    expect(statuses).toMatchObject({ ...checkedTokens, nobody: some(401) });
  });

  test('a host agent responds as in the latest release', async () => {
    const variables = seed % 2 === 0 ? { MANIFEST_ENVIRONMENT: 'production' } : {};
    const comparison = await Comparison.start(secured, (side) => startAgent(side, variables));
    const random = new SimulatedRandom(`agent ${seed}`);
    const { lives } = await populate(comparison, random);
    // Programs on a host usually send no token, so the agent adds its own.
    const calls = [...consulTraffic(random, 80 * scale), ...keyTraffic(random, 20 * scale)];
    await comparison.sendAll([...calls.map((step) => withToken(tokens.nobody, step)), ...blockingReads()]);
    const questions = reads.filter(({ title }) => title.startsWith('DNS'));
    for (let round = 0; round < 10 * scale; round++)
      await comparison.sendAll(questions.map((route) => requestFor(route, random, lives())));
    const routes = reads.filter(({ title }) => title.startsWith('Consul'));
    const statuses = await tryEachToken(comparison, routes, random, lives());
    expect(comparison.faults).toEqual([]);
    expect(statuses).toMatchObject({ admin: some(200), nobody: some(200), stranger: some(403) });
    expect(findUnseen(listedDifferences.filter(({ needsAgent }) => needsAgent))).toEqual([]);
  });

  test('serve registers the same instance, and stops in the same way', async () => {
    const comparison = await Comparison.start(secured);
    await createAllTokens(comparison);
    for (const program of servedPrograms(new SimulatedRandom(`serve ${seed}`))) {
      const life = await comparison.send(withToken(tokens.writer, lifeOf(program)));
      expect(life).toMatchObject({ openCall: { text: 'first last' }, changes: [{ type: 'deregistered' }, {}] });
    }
    expect(comparison.faults).toEqual([]);
  });
});
