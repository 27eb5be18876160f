/**
 * Looks up the names of members, and leaves a thread to the lookups of the program. Node.js runs only two lookups at a
 * time, and cannot cancel one. The name of a stopped container can take many seconds, because the name server forwards it.
 */

import type { LookupFunction } from 'node:net';
import { isLoopback } from '../../shared/base/loopback.ts';
import { OneAtATime } from '../../shared/base/runtime/one-at-a-time.ts';

/** A lookup that has waited this long for another one tries to overtake it. */
const overtakeAfterMs = 100;

/** A name counts as quick if the name server answers within this time. */
const quickAnswerMs = 1_000;

const queue = new OneAtATime();
const pending = new Map<string, Promise<unknown>>();

/**
 * Runs one lookup at a time. A quick name overtakes a slow lookup, so that a stopped member does not delay the others.
 * @param variant calls with the same host and variant share one result
 */
export function lookUpMember<Found>(host: string, variant: string, look: () => Promise<Found>): Promise<Found> {
  if (isLoopback(host)) return look();
  const key = `${host} ${variant}`;
  return pending.getOrInsertComputed(key, () =>
    enqueue(host, look).finally(() => pending.delete(key)),
  ) as Promise<Found>;
}

function enqueue<Found>(host: string, look: () => Promise<Found>): Promise<Found> {
  return new Promise((resolve) => {
    let looking: Promise<Found> | undefined;
    const begin = (): Promise<unknown> => {
      clearTimeout(timer);
      looking ??= Promise.try(look);
      resolve(looking);
      return looking.catch(() => {});
    };
    const timer = setTimeout(async () => {
      if (await isQuick(host)) await begin();
    }, overtakeAfterMs);
    void queue.run(host, begin);
  });
}

/** Asks the name server directly, which needs no thread. The answer is not used, because it ignores `/etc/hosts`. */
async function isQuick(host: string): Promise<boolean> {
  const resolver = new (process.getBuiltinModule('node:dns/promises').Resolver)();
  const timer = setTimeout(() => resolver.cancel(), quickAnswerMs);
  try {
    await resolver.resolve4(host);
    return true;
  } catch (error) {
    return !['ECANCELLED', 'ETIMEOUT'].includes(Object(error).code);
  } finally {
    clearTimeout(timer);
  }
}

/** The option `lookup` for a connection to a member. */
export const memberLookup: LookupFunction = (host, options, answer) => {
  const dns = process.getBuiltinModule('node:dns');
  const look = () =>
    new Promise<Parameters<typeof answer>>((end) => dns.lookup(host, options, (...result) => end(result)));
  lookUpMember(host, JSON.stringify(options), look).then(
    (result) => answer(...result),
    (error) => answer(error, []),
  );
};
