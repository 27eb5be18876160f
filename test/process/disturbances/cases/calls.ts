/** Calls by name meet a broken, a hanging or a drained instance. Each case runs with every HTTP library. */

import { until } from '../../released-packages/load.ts';
import { type Library, libraries, type Reply } from '../callers.ts';
import type { Counts } from '../measures.ts';
import { type Condition, type ShopInstance, startShop } from '../shop.ts';
import { type Call, type Send, Traffic } from '../traffic.ts';
import { type Case, runVariants, type Trial } from '../trial.ts';

const callCount = 60;

/** The time limit of an attempt in the cases with a hanging instance. */
const impatientMs = 2_000;

interface Scene {
  readonly trial: Trial;
  readonly traffic: Traffic;
  readonly instances: readonly ShopInstance[];
  /** The condition of an instance after its drain. */
  readonly drainedCondition?: Condition;
}

interface Setting {
  readonly size?: number;
  /** The seed chooses the one instance that is in this condition. */
  readonly condition?: Condition;
}

async function setScene(trial: Trial, library: Library, { size = 3, condition }: Setting): Promise<Scene> {
  const traffic = new Traffic(trial, library, condition === 'hanging' ? impatientMs : undefined);
  const instances = await startShop(trial, traffic, size);
  await traffic.connect();
  if (condition) trial.random.fork('instance').pick(instances).condition = condition;
  return { trial, traffic, instances };
}

function withEachLibrary(setting: Setting, play: (scene: Scene) => Promise<Counts>): Case['run'] {
  return (trial) => runVariants(libraries, async (library) => play(await setScene(trial, library, setting)));
}

function repeating(setting: Setting, makeCall: (trial: Trial) => Call): Case['run'] {
  return withEachLibrary(setting, async ({ trial, traffic }) => {
    await traffic.repeat(callCount, makeCall(trial));
    return traffic.count();
  });
}

/** Returns the URL in the `Location` of a reply, or else the link in its body. */
const linkIn = ({ location, url, text }: Reply): string => (location ? new URL(location, url).href : text);

/** Returns a call that sends a request, and then reads the URL that the response names. */
function following(...request: Parameters<Send>): Call {
  return async (send) => {
    const reply = await send(...request);
    return URL.parse(linkIn(reply)) ? send('GET', linkIn(reply)) : reply;
  };
}

function oneOf(calls: readonly Call[]): (trial: Trial) => Call {
  return ({ random }) => {
    const choices = random.fork('calls');
    return (send) => choices.pick(calls)(send);
  };
}

const readWithoutSlash: Call = (send) => send('GET', '/items');

const pay: Call = (send) => send('POST', '/payments');

/** Returns a call of which a share comes from a user who gets 429 at every working instance. */
function withUserOverQuota({ random }: Trial, share: number, method: 'GET' | 'POST', path: string): Call {
  const users = random.fork('users');
  return (send) => send(method, path, { 'x-user': users.chance(share) ? 'over-quota' : 'ordinary' });
}

/** Chance decides when a caller tells a broken instance from those that give 429, so this adds up several callers. */
async function callAmongErrors(trial: Trial, library: Library): Promise<Counts> {
  let failedCalls = 0;
  const runCaller = async (number: number): Promise<void> => {
    const own = { ...trial, random: trial.random.fork(`caller ${number}`) };
    const { traffic } = await setScene(own, library, { condition: 500 });
    await traffic.repeat(2 * callCount, withUserOverQuota(own, 0.3, 'GET', '/items/'));
    failedCalls += traffic.count().failedCalls;
  };
  await Promise.all(Array.from({ length: 8 }, (_, number) => runCaller(number)));
  return { failedCalls };
}

/** Gets a link, drains the instance that has sent it, and then reads the link again and again. */
async function readLinkOfDrained(
  { traffic, instances, drainedCondition }: Scene,
  ...request: Parameters<Send>
): Promise<Counts> {
  for (const instance of instances) instance.requestCount = 0;
  const link = linkIn(await traffic.prepare((send) => send(...request)));
  const drained = instances.find(({ requestCount }) => requestCount > 0);
  if (!drained) throw new Error(`No instance has sent the link: ${link}`);
  await drained.drain();
  const otherLane = 1;
  await until('the caller to avoid the drained instance', async () => {
    drained.requestCount = 0;
    for (const _ of [...instances, ...instances]) await traffic.prepare((send) => send('GET', '/other'), otherLane);
    return drained.requestCount === 0;
  });
  drained.condition = drainedCondition ?? 'working';
  await traffic.repeat(callCount / 2, (send) => send('GET', link));
  const isUnneeded = link.endsWith('/items/') && !drainedCondition;
  return { ...traffic.count(), ...(isUnneeded && { callsAtDrained: drained.requestCount }) };
}

export const callCases: readonly Case[] = [
  {
    title: 'a hanging instance still redirects',
    run: repeating({ condition: 'hanging' }, () => readWithoutSlash),
  },
  { title: 'a hanging instance gets payments', run: repeating({ condition: 'hanging' }, () => pay) },
  {
    title: 'a broken instance still redirects',
    run: repeating({ condition: 503 }, () => readWithoutSlash),
  },
  {
    title: 'a broken instance still returns a Location with 201, 202 or 303',
    run: repeating({ condition: 503 }, oneOf(['/orders', '/jobs', '/login'].map((path) => following('POST', path)))),
  },
  {
    title: 'a broken instance still returns links',
    run: repeating({ condition: 503 }, () => following('GET', '/catalog')),
  },
  { title: 'a broken instance gets payments', run: repeating({ condition: 503 }, () => pay) },
  {
    title: 'a broken instance gives 500 while the others give 429 to 30 % of the calls',
    // A client that never paused the broken instance would fail 320 of the 960 calls.
    noise: { failedCalls: 80 },
    run: (trial) => runVariants(['fetch', 'httpx'], (library) => callAmongErrors(trial, library)),
  },
  {
    title: 'two busy instances give 429 to one user',
    // A burst of 429 can pause a healthy instance for a moment, which costs a few of the 400 calls.
    noise: { failedCalls: 20 },
    run: withEachLibrary({ size: 2 }, async ({ trial, traffic }) => {
      // The two instances can take twelve checkouts at a time, but one instance cannot take these ten.
      const lanes = Array.from({ length: 10 }, (_, lane) => lane);
      const checkOut = withUserOverQuota(trial, 0.3, 'POST', '/checkouts');
      await Promise.all(lanes.map((lane) => traffic.repeat(40, checkOut, lane)));
      return traffic.count();
    }),
  },
  {
    title: 'a stored link names a drained instance',
    run: withEachLibrary({}, (scene) => readLinkOfDrained(scene, 'GET', '/catalog')),
  },
  {
    title: 'a returned 303 names a drained instance',
    run: withEachLibrary({}, (scene) => readLinkOfDrained(scene, 'POST', '/login')),
  },
  {
    title: 'a stored link names a drained instance that has begun to answer 503',
    run: withEachLibrary({}, (scene) => readLinkOfDrained({ ...scene, drainedCondition: 503 }, 'GET', '/catalog')),
  },
  {
    title: 'only a drained instance knows a job, and the others call it pending',
    run: withEachLibrary({}, (scene) => readLinkOfDrained(scene, 'GET', '/progress-link')),
  },
  {
    title: 'only one instance has a result',
    run: repeating(
      {},
      oneOf([
        (send) => send('GET', '/export'),
        following('POST', '/export'),
        following('POST', '/reports'),
        following('GET', '/report-link'),
      ]),
    ),
  },
  {
    title: 'only a drained instance has the result behind a link',
    run: withEachLibrary({}, (scene) => readLinkOfDrained(scene, 'GET', '/report-link')),
  },
  {
    title: 'only a drained instance has the result behind a 202',
    run: withEachLibrary({}, (scene) => readLinkOfDrained(scene, 'POST', '/reports')),
  },
];
