/** A served program gets SIGTERM while it has calls or streams. Each case runs with every kind of server. */

import { setTimeout as sleep } from 'node:timers/promises';
import type { Counts } from '../measures.ts';
import {
  allServers,
  type OpenResponse,
  openResponse,
  type ServerKind,
  type Service,
  type StreamPath,
  secondsSince,
  startService,
  timeStop,
} from '../services.ts';
import { readOrPay, Traffic } from '../traffic.ts';
import { type Case, makeServiceName, runVariants, type Trial } from '../trial.ts';

/** The programs keep the default grace of 25 s. */
const olderThanGraceMs = 27_000;

/** An answer takes 12 s, and the stop begins after this time. */
const youngMs = 2_000;

async function openOldFeed(service: Service, path: StreamPath = '/feed'): Promise<OpenResponse> {
  const feed = await openResponse(service, path);
  const isOpen = await Promise.race([sleep(olderThanGraceMs, true), feed.body.then(() => false)]);
  if (!isOpen) throw new Error(`The feed has ended before the stop: ${service.program.errors}`);
  return feed;
}

/** A feed has no end, so its subscriber must get an error. */
const countHiddenCuts = async ({ body }: OpenResponse): Promise<number> => Number((await body) !== undefined);

/** The time of this stop counts from the end of the response, so that a build gains nothing by cutting the response. */
async function stopDuringAnswer(service: Service, path: StreamPath = '/answer', ageMs = youngMs): Promise<Counts> {
  const answer = await openResponse(service, path);
  await sleep(ageMs);
  const stopped = timeStop(service);
  const isComplete = (await answer.body)?.includes('data: end');
  const answeredMs = performance.now();
  await stopped;
  return { cutResponses: Number(!isComplete), stopSeconds: secondsSince(answeredMs) };
}

function withEachServer(play: (service: Service) => Promise<Counts>): Case['run'] {
  return (trial) =>
    runVariants(allServers, async (kind) => play(await startService(trial, { name: makeServiceName(), kind })));
}

async function stopOneOfTwo(trial: Trial, kind: ServerKind): Promise<Counts> {
  const traffic = new Traffic(trial, kind === 'node:http' ? 'fetch' : 'httpx');
  const start = () => startService(trial, { name: traffic.service, kind }, (each) => traffic.note(each));
  const [stopping, staying] = [await start(), await start()];
  const call = readOrPay(trial);
  await traffic.connect();
  await traffic.repeat(20, call);
  const stopSeconds = await traffic.repeatDuring(timeStop(stopping), call);
  await traffic.repeat(20, call);
  await staying.program.stop('SIGKILL');
  return { ...traffic.count(), stopSeconds };
}

export const stopCases: readonly Case[] = [
  {
    title: 'a stop meets an endless feed that is older than the grace',
    run: withEachServer(async (service) => {
      const feed = await openOldFeed(service);
      return { stopSeconds: await timeStop(service), hiddenCuts: await countHiddenCuts(feed) };
    }),
  },
  {
    title: 'a stop meets an old feed and a young response',
    run: withEachServer(async (service) => {
      const feed = await openOldFeed(service);
      return { ...(await stopDuringAnswer(service)), hiddenCuts: await countHiddenCuts(feed) };
    }),
  },
  {
    title: 'a stop meets a response that streams for longer than the grace',
    run: withEachServer(async (service) => {
      await (await openResponse(service, '/logs/short')).body;
      return stopDuringAnswer(service, '/logs/long', olderThanGraceMs);
    }),
  },
  { title: 'a stop meets a young response that streams', run: withEachServer(stopDuringAnswer) },
  {
    title: 'a stop meets a stream that pauses',
    run: withEachServer((service) => stopDuringAnswer(service, '/pausing-answer')),
  },
  {
    title: 'a stop meets an endless feed that pauses, with an old and a young subscriber',
    run: withEachServer(async (service) => {
      const feeds = [await openOldFeed(service, '/quiet-feed'), await openResponse(service, '/quiet-feed')];
      const stopSeconds = await timeStop(service);
      return { stopSeconds, hiddenCuts: Math.max(...(await Promise.all(feeds.map(countHiddenCuts)))) };
    }),
  },
  {
    title: 'a stop meets reads and payments',
    run: (trial) => runVariants(allServers, (kind) => stopOneOfTwo(trial, kind)),
  },
];
