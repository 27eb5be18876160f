/**
 * For generated fleets, all interfaces give one caller the instances that `model.ts` names. This command tries other seeds:
 * `TEST_LONG=true BOUNDARY_SEED=100 npx vitest run test/boundary`.
 */

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { pipeline } from 'node:stream';
import { expect, onTestFinished, test, vi } from 'vitest';
import { useIdleClock } from '../client/idle-clock.ts';
import { patienceMs } from '../harness/wait-for.ts';
import { isLongRun } from '../long-run.ts';
import { numbersIn } from '../server/api/selector/ways.ts';
import { SimulatedRandom } from '../simulation/random.ts';
import { History, preview } from './history.ts';
import { type Caller, chosenAmong, dayMs, hourMs, type Instance, minuteMs } from './model.ts';
import { openReaders, type Reader, rememberedAt, startAgent, startPythonCallers } from './readers.ts';
import { type Site, startSite } from './site.ts';

const environments = ['production', 'staging', 'development', 'staging-qa', preview];

const onHosts: readonly Caller[] = [
  {},
  ...environments.map((host) => ({ host })),
  { host: 'development', named: 'staging' },
];

const callers: readonly Caller[] = [
  ...onHosts,
  ...['production', 'staging', preview].map((setting) => ({ setting })),
  { setting: 'development', host: 'staging' },
  { setting: 'production', token: 'staging' },
  { label: 'staging' },
  { label: 'production', host: 'development' },
  { label: preview, token: 'development', host: 'production' },
  { label: 'staging', setting: 'development' },
  { token: 'production', host: 'staging' },
  { token: 'staging' },
  { token: 'staging', named: 'production' },
  { token: 'staging', host: 'development' },
  { token: preview },
  { token: preview, host: 'production' },
];

const firstSeed = Number(process.env.BOUNDARY_SEED ?? 1);
const seeds = Array.from({ length: isLongRun ? 20 : 1 }, (_, at) => firstSeed + at);

useIdleClock();

async function expectResult(reader: Reader, caller: Caller, reached: readonly Instance[], history: History) {
  const wanted = chosenAmong(reader.isWait ? reached.filter(({ isPresumed }) => !isPresumed) : reached, reader.choice);
  const message = `${JSON.stringify(caller)} asks ${reader.title}, after:\n${history.titles.join('\n')}\n`;
  const expected = reader.isWait && wanted.length > 0 ? [expect.toBeOneOf(wanted)] : wanted;
  const check = async () => expect(numbersIn(await reader.read()), message).toEqual(expected);
  await (reader.isFollowing ? vi.waitFor(check, { timeout: patienceMs, interval: 10 }) : check());
}

/** Opens the readers of all callers. The function `check` compares them with the model. */
async function openCallers(site: Site, history: History) {
  const askPython = startPythonCallers();
  const groups: { caller: Caller; readers: Reader[]; before: Instance[] }[] = [];
  for (const caller of callers)
    groups.push({ caller, readers: await openReaders(site, caller, askPython), before: [] });
  return {
    async restartRegistry(): Promise<void> {
      await history.restartRegistry();
      for (const reader of groups.flatMap(({ readers }) => readers)) await vi.waitFor(reader.read, patienceMs);
    },
    async check(): Promise<void> {
      for (const group of groups) {
        const { caller, readers, before } = group;
        const reached = history.model.reachedBy(caller);
        await Promise.all(readers.map((reader) => expectResult(reader, caller, reached, history)));
        // A reader must not cross the boundary between two results either.
        const allowed = chosenAmong([...before, ...reached], 'all');
        for (const { title, shown = [] } of readers) {
          const crossed = numbersIn(shown.splice(0)).filter((number) => !allowed.includes(number));
          const message = `${JSON.stringify(caller)} has seen in ${title}:\n${history.titles.join('\n')}\n`;
          expect(crossed, message).toEqual([]);
        }
        group.before = reached;
      }
    },
  };
}

test.each(seeds)(
  'all interfaces give each caller the instances of the model, under seed %i',
  { timeout: 600_000 },
  async (seed) => {
    const site = await startSite();
    const [history, random] = [new History(site), new SimulatedRandom(`boundary ${seed}`)];
    const { check, restartRegistry } = await openCallers(site, history);
    for (let count = 1; count <= 60; count++) {
      await (count % 25 === 0 ? restartRegistry() : history.step(random));
      await check();
    }
  },
);

test('all interfaces follow each beginning and end of a kept name', { timeout: 600_000 }, async () => {
  const site = await startSite();
  const history = new History(site);
  const { check, restartRegistry } = await openCallers(site, history);
  /** The numbers are what a caller reaches after the step. They keep the model to its rules. */
  async function after<Result>(step: Promise<Result>, numbers: number[], caller: Caller = {}): Promise<Result> {
    const result = await step;
    expect(chosenAmong(history.model.reachedBy(caller), 'all'), history.titles.join('\n')).toEqual(numbers);
    await check();
    return result;
  }

  // A young instance keeps no name, unless it has the label `production` and leaves beside staging.
  await after(history.crash(await after(history.start('production'), [1])), []);
  const staged = await after(history.start('staging'), [2]);
  const tryOut = await after(history.start(undefined), [3]);
  await after(history.fallSilent(tryOut), [3]);
  await after(history.crash(tryOut), [2]);
  await after(history.stop(await after(history.start('production'), [4])), []);
  await after(history.release('production'), [2]);

  // An instance that was listed for an hour keeps the name when it leaves, but not when its label changes.
  const [moving, leaving] = [await after(history.start(undefined), [5]), await after(history.start(undefined), [5, 6])];
  await after(history.pass(1.2 * hourMs), [5, 6]);
  await after(history.relabel(moving, 'development'), [6]);
  await after(history.relabel(leaving, 'development'), [2, 5, 6]);
  await after(history.relabel(leaving, undefined), [6]);
  await after(history.expire(leaving), []);

  // A preview keeps a name for an hour, and only after a loss.
  const inPreview = { host: preview };
  await after(history.stop(await after(history.start(preview), [7], inPreview)), [2], inPreview);
  await after(history.crash(await after(history.start(preview), [8], inPreview)), [], inPreview);
  await after(restartRegistry(), [], inPreview);
  await after(history.pass(50 * minuteMs), [], inPreview);
  await after(history.pass(20 * minuteMs), [2], inPreview);

  // The seven days count only while no environment has the service.
  await after(history.pass(8 * dayMs), []);
  await after(history.stop(staged), []);
  await after(history.stop(moving), []);
  await after(history.pass(6 * dayMs), []);
  await after(history.stop(await after(history.start('staging'), [])), []);
  await after(history.pass(6 * dayMs), []);
  await after(history.stop(await after(history.start('staging'), [])), []);
  await after(history.pass(8 * dayMs), []);
  await after(history.start('staging'), [11]);
});

/** Starts a path to a port, which the test can cut. */
async function startPath(port: number) {
  const [sockets, state] = [new Set<Socket>(), { isCut: false }];
  const server = createServer((socket) => {
    if (state.isCut) return void socket.destroy();
    sockets.add(socket);
    pipeline(socket, connect(port, '127.0.0.1'), socket, () => sockets.delete(socket));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const cut = (isCut: boolean) => {
    state.isCut = isCut;
    for (const socket of sockets) socket.destroy();
  };
  onTestFinished(() => {
    cut(true);
    server.close();
  });
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, cut };
}

test.each(seeds)(
  'an agent that is cut off keeps the instances of its host, under seed %i',
  { timeout: 600_000 },
  async (seed) => {
    const site = await startSite();
    const [history, random] = [new History(site), new SimulatedRandom(`agents ${seed}`)];
    const { model } = history;
    const path = await startPath(site.restPort);
    const steps = async (count: number) => {
      for (let made = 0; made < count; made++) await history.step(random);
    };
    for (let round = 0; round < (isLongRun ? 6 : 2); round++) {
      await steps(8);
      const hosts = await Promise.all(
        onHosts.map(async (caller) => ({
          caller,
          agent: await startAgent(path.url, caller),
          reached: structuredClone(model.reachedBy(caller)),
        })),
      );
      const expectRemembered = () =>
        Promise.all(
          hosts.flatMap(({ caller, agent, reached }) =>
            rememberedAt(agent, caller).map((reader) => expectResult(reader, caller, reached, history)),
          ),
        );
      await expectRemembered();
      history.titles.push('the agents are cut off');
      path.cut(true);
      await steps(4);
      await expectRemembered();

      history.titles.push('the agents restart');
      for (const host of hosts) {
        await host.agent.stop();
        host.agent = await startAgent(path.url, host.caller, host.agent.dataDirectory);
      }
      await expectRemembered();

      // After a cut, an agent may keep an instance that has fallen silent, but it gains none from another environment.
      history.titles.push('the cut ends');
      path.cut(false);
      for (const { caller, agent, reached } of hosts) {
        const now = model.reachedBy(caller);
        for (const { title, read, choice } of rememberedAt(agent, caller)) {
          const message = `${JSON.stringify(caller)} asks ${title}, after:\n${history.titles.join('\n')}\n`;
          const check = async () => {
            const found = numbersIn(await read());
            expect(chosenAmong([...reached, ...now], 'all'), message).toEqual(expect.arrayContaining(found));
            return found;
          };
          await check();
          const wanted = expect.arrayContaining(chosenAmong(now, choice === 'all' ? choice : 'serving'));
          await expect.poll(check, { message }).toEqual(wanted);
        }
        await agent.stop();
      }
    }
  },
);
