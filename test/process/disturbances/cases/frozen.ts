/** One of two served programs freezes, as in a paused container, so it accepts connections and sends no heartbeats. */

import { type Library, libraries } from '../callers.ts';
import type { Counts } from '../measures.ts';
import { secondsSince, startService } from '../services.ts';
import { Traffic } from '../traffic.ts';
import { type Case, runVariants, type Trial } from '../trial.ts';

/** The registry finds the instance unhealthy long before an attempt reaches its time limit. */
const ttl = { heartbeat_interval: 2, unhealthy_after: 10, remove_after: 120 };
const attemptTimeoutMs = 30_000;

/** The instances take turns, so each of them gets some of this many calls. */
const callsOfEachMethod = 4;

async function callDuringFreeze(trial: Trial, library: Library): Promise<Counts> {
  const traffic = new Traffic(trial, library, attemptTimeoutMs);
  const start = () =>
    startService(trial, { name: traffic.service, kind: 'node:http', ttl }, (each) => traffic.note(each));
  const [frozen] = [await start(), await start()];
  await traffic.connect();
  const callAtOnce = (method: 'GET' | 'POST', firstLane: number) =>
    Promise.all(
      Array.from({ length: callsOfEachMethod }, (_, at) =>
        traffic.make((send) => send(method, '/items/'), firstLane + at),
      ),
    );

  frozen.program.signal('SIGSTOP');
  const beganMs = performance.now();
  const [reads, payments] = [callAtOnce('GET', 0), callAtOnce('POST', callsOfEachMethod)];
  await reads;
  const waitSeconds = secondsSince(beganMs);
  // The program now records the payments that it has received, so a payment that was also sent elsewhere counts twice.
  frozen.program.signal('SIGCONT');
  await payments;
  await frozen.program.stop('SIGTERM');
  return { ...traffic.count(), waitSeconds };
}

export const frozenCases: readonly Case[] = [
  {
    title: 'reads and payments meet a frozen instance',
    run: (trial) => runVariants(libraries, (library) => callDuringFreeze(trial, library)),
  },
];
