/** Stops the server of an instance that is deregistered, without failing a call, and in a bounded time. */

import type { Server } from 'node:net';
import { sleep, systemFacilities } from '../calls/facilities.ts';
import { warn } from '../calls/warnings.ts';
import { type NodeServer, type ServerOwner, serverOf } from './servers.ts';
import { type FeedAge, type Traffic, trafficOf } from './traffic.ts';

/** The port closes after this time without a request. The longer time applies if a request has arrived recently. */
const idleQuietMs = 200;
const busyQuietMs = 1_000;

/** Probes and load balancers may never stop, so the port closes after this time, or after a third of the grace. */
const maxDrainMs = 5_000;

/** After the last other request, the program has this time to end its WebSockets and streams of events. */
const streamsMs = 1_000;

/**
 * A GET stream of events may need what the clean-up closes. But it may also never end, and a supervisor may
 * not wait for the whole grace. So the clean-up waits for such streams only for this share of the grace.
 */
const shareOfEventStreams = 1 / 5;

/** The program's clean-up gets this time even if the requests have used up the grace. */
const minCleanUpMs = 3_000;

const pollMs = 50;

const monotonicMs = (): number => systemFacilities.monotonicMs();

interface Shutdown {
  readonly name: string;
  readonly server: NodeServer | ServerOwner | undefined;
  readonly close: (() => unknown) | undefined;
  readonly graceMs: number;
}

/** The times of a stop, on the monotonic clock. */
interface StopPlan {
  readonly deadlineMs: number;
  readonly cleanUpDueMs: number;
  readonly feedAge: FeedAge;
}

function planStop(graceMs: number): StopPlan {
  const nowMs = monotonicMs();
  const cleanUpDueMs = nowMs + graceMs * shareOfEventStreams;
  return { deadlineMs: nowMs + graceMs, cleanUpDueMs, feedAge: { graceMs, oldestMs: nowMs - graceMs } };
}

/** Ends one of several services on a server. Its clean-up waits for the requests that are open when its callers have left. */
export async function leaveOpen(shutdown: Shutdown): Promise<void> {
  const { server, close, graceMs } = shutdown;
  const { deadlineMs, cleanUpDueMs, feedAge } = planStop(graceMs);
  const traffic = server && trafficOf(serverOf(server));
  await untilQuiet(traffic, Math.min(maxDrainMs, graceMs / 3));
  await endsBy(traffic?.openRequestsEnded(), deadlineMs);
  while (close && traffic?.hasFinishingStreams(feedAge) && monotonicMs() < cleanUpDueMs)
    await sleep(systemFacilities, pollMs);
  await awaitCleanUp(close?.(), deadlineMs, shutdown);
}

export async function shutDown(shutdown: Shutdown): Promise<void> {
  const { server, close, graceMs } = shutdown;
  const { deadlineMs, cleanUpDueMs, feedAge } = planStop(graceMs);
  const cleanUp = (work: unknown): Promise<void> => awaitCleanUp(work, deadlineMs, shutdown);
  const traffic = server && trafficOf(serverOf(server));
  await untilQuiet(traffic, Math.min(maxDrainMs, graceMs / 3));
  if (!traffic) return cleanUp(close?.());

  const { drained, ownerClosed, releaseOwner } = closePort(server);
  const { promise: onlyStreams, resolve: onlyStreamsRemain } = Promise.withResolvers<void>();
  let streamsEndMs = Number.POSITIVE_INFINITY;
  // `close` of a server ends only the connections that are idle at that moment.
  const sweep = setInterval(() => {
    traffic.closeIdleConnections();
    const hasFinishingStreams = traffic.hasFinishingStreams(feedAge);
    if (!traffic.hasOnlyEndlessStreams || (hasFinishingStreams && monotonicMs() < cleanUpDueMs)) return;
    onlyStreamsRemain();
    streamsEndMs = Math.min(streamsEndMs, monotonicMs() + streamsMs);
    if (monotonicMs() < streamsEndMs) return;
    traffic.cutOffEndlessStreams(feedAge);
    if (hasFinishingStreams) releaseOwner?.();
  }, pollMs);
  const ended = endsBy(drained, deadlineMs).then((isInTime) => {
    clearInterval(sweep);
    if (!isInTime && !traffic.hasOnlyEndlessStreams)
      warnLate(shutdown, 'its open requests are cut off. If they need longer');
    traffic.cutOffAll();
  });
  // The clean-up begins while the streams are open, so that it can end them in their own protocol.
  await Promise.race([ended, onlyStreams]);
  try {
    await cleanUp(ownerClosed).finally(() => cleanUp(close?.()));
  } finally {
    const feed = !(await endsBy(ended, monotonicMs() + streamsMs)) && traffic.findPossibleFeed(feedAge);
    if (feed) warnOfFeed(shutdown, feed);
    await ended;
  }
}

function warnOfFeed({ name, graceMs }: Shutdown, path: string): void {
  warn(
    `The service "${name}" waits for the stream of events at ${path} until its grace of ${graceMs} ms is over. If that ` +
      'stream is a live feed, end it in the option close, or set graceMs below the time after which your supervisor kills the process.',
    'ManifestStopWarning',
  );
}

async function awaitCleanUp(work: unknown, deadlineMs: number, shutdown: Shutdown): Promise<void> {
  if (!(await endsBy(work, Math.max(deadlineMs, monotonicMs() + minCleanUpMs))))
    warnLate(shutdown, 'its clean-up is not awaited. If it needs longer');
}

function warnLate({ name, graceMs }: Shutdown, consequence: string): void {
  warn(
    `The service "${name}" did not stop within ${graceMs} ms, so ${consequence}, raise graceMs.`,
    'ManifestStopWarning',
  );
}

/** Callers learn of a deregistration at different times, and closing a port resets the connections that wait there. */
async function untilQuiet(traffic: Traffic | undefined, longestMs: number): Promise<void> {
  const beganMs = monotonicMs();
  for (;;) {
    const lastMs = traffic?.lastArrivalMs ?? Number.NEGATIVE_INFINITY;
    const quietMs = lastMs > beganMs - busyQuietMs ? busyQuietMs : idleQuietMs;
    const leftMs = Math.min(Math.max(beganMs, lastMs) + quietMs, beganMs + longestMs) - monotonicMs();
    if (leftMs <= 0) return;
    await sleep(systemFacilities, leftMs);
  }
}

interface ClosedPort {
  /** Resolves after the last connection. */
  readonly drained: Promise<void>;
  /** Settles after the hooks of an application. */
  readonly ownerClosed?: Promise<unknown>;
  /** Lets an application go on to its hooks, although its server still has connections. */
  readonly releaseOwner?: () => void;
}

function closePort(given: NodeServer | ServerOwner): ClosedPort {
  if (!('server' in given)) return { drained: new Promise((resolve) => given.close(() => resolve())) };
  const { server } = given;
  const { close } = server;
  let waiting: ((...facts: unknown[]) => void) | undefined;
  let isReleased = false;
  const goOn = (...facts: unknown[]): void => {
    const closed = waiting;
    waiting = undefined;
    closed?.(...facts);
  };
  server.close = (closed) => {
    server.close = close;
    waiting = closed;
    return server.close(goOn);
  };
  const ownerClosed = (async () => given.close())();
  const drained = new Promise<void>((resolve) => {
    (server as Partial<Server>).once?.('close', resolve);
    const settled = () => isReleased || resolve();
    ownerClosed.then(settled, settled);
  });
  const releaseOwner = (): void => {
    isReleased ||= waiting !== undefined;
    goOn();
  };
  return { drained, ownerClosed, releaseOwner };
}

async function endsBy(work: unknown, deadlineMs: number): Promise<boolean> {
  const timer = new AbortController();
  const late = sleep(systemFacilities, deadlineMs - monotonicMs(), timer.signal).then(() => false);
  return Promise.race([Promise.resolve(work).then(() => true), late]).finally(() => timer.abort());
}
