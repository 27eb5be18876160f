/**
 * Finds the servers behind the registrations. The workers of one server register separately but stop together, and a killed
 * process stays listed beside its successor. The state machine uses these rules, so a change needs a feature level.
 */

import { needsHeartbeats } from '../checks/checks.ts';
import { type InstanceHeader, unpackRegistration } from '../instance-header.ts';
import { agentCheckId } from '../nodes/nodes.ts';
import type { InstanceRecord, Registration } from '../records.ts';
import { type Located, siteOf } from './addresses.ts';
import { markOf } from './served-mark.ts';

/** The workers of one server have the same text under this key of the metadata. An address cannot show that they are one. */
export const serverKey = 'manifest_server';

export type Listed = InstanceHeader | InstanceRecord;

export interface Server<Each> {
  /** The only instance of the server, or its workers. */
  readonly instances: readonly Each[];
  /** True if the server has sent no heartbeat since another one took its address. Its next heartbeat can refute that. */
  readonly isSuspected: boolean;
  /** True if the suspicion is strong enough to refuse a drain that cannot wait for the next heartbeat. */
  readonly isReplaced: boolean;
}

/** Where and when a server is known to have run. */
interface Life<Each> {
  readonly instances: Each[];
  fromMs: number;
  untilMs: number;
  hasSentHeartbeat: boolean;
  /** Whether the server has shown that it is more than a fresh registration, by a heartbeat or by the mark of `serve`. */
  isEstablished: boolean;
}

/** Identifies the server of a worker. Metadata can be copied, so the address and the environment must be equal too. */
export function serverOf(instance: Listed | Located): string | undefined {
  const located = locatedOf(instance);
  const { [serverKey]: text, environment } = located.metadata;
  return typeof text === 'string' && text !== '' ? JSON.stringify([environment, siteOf(located), text]) : undefined;
}

/** A record shows that a host agent has registered it by the first of its checks. */
export function isHosted(own: Registration | InstanceRecord): boolean {
  return 'lease_id' in own ? own.checks?.[0]?.id === agentCheckId : Boolean(own.compat?.consul.hosted);
}

/** Works like `serverOf`, but omits the instances of sources and host agents, which decide about each drain separately. */
export function drainingServerOf(own: Registration | InstanceRecord): string | undefined {
  return own.source || isHosted(own) ? undefined : serverOf(own);
}

/** Returns a test for the other workers of a service that drain together with `own`. */
export function drainsWith(own: Registration | InstanceRecord): (other: Registration | InstanceRecord) => boolean {
  const server = drainingServerOf(own);
  return (other) => server !== undefined && other.id !== own.id && drainingServerOf(other) === server;
}

/** Returns the listed workers of the server of `own`, which need not be listed. It returns none if `own` is no worker. */
export function workersOf<Each extends Listed>(own: Listed | Located, listed: readonly Each[]): Each[] {
  const server = serverOf(own);
  return server === undefined ? [] : listed.filter((each) => serverOf(each) === server);
}

/** Works like `workersOf` for each of `own`, in that order, but reads the list once and returns each worker once. */
export function workersOfAll<Each extends Listed>(own: readonly Listed[], listed: readonly Each[]): Each[] {
  const workers = new Map(own.map((each): [string | undefined, Each[]] => [serverOf(each), []]));
  workers.delete(undefined);
  if (workers.size > 0) for (const each of listed) workers.get(serverOf(each))?.push(each);
  return [...workers.values()].flat();
}

/** Returns the instances that are not workers of the server of `own`. */
export function apartFrom<Each extends Listed>(own: Listed | Located, listed: readonly Each[]): readonly Each[] {
  const server = serverOf(own);
  return server === undefined ? listed : listed.filter((each) => serverOf(each) !== server);
}

/** Groups the instances of one service into servers. */
export function serversOf<Each extends Listed>(instances: readonly Each[]): Server<Each>[] {
  const ofWorkers = new Map<string, Life<Each>>();
  const bySite = new Map<string | undefined, Life<Each>[]>();
  for (const instance of instances) {
    const located = locatedOf(instance);
    const [fromMs, untilMs] = timesOf(instance);
    const server = serverOf(located);
    let life = server === undefined ? undefined : ofWorkers.get(server);
    if (!life) {
      life = { instances: [], fromMs, untilMs, hasSentHeartbeat: false, isEstablished: false };
      if (server !== undefined) ofWorkers.set(server, life);
      const site = siteOf(located);
      if (!bySite.get(site)?.push(life)) bySite.set(site, [life]);
    }
    life.instances.push(instance);
    life.fromMs = Math.min(life.fromMs, fromMs);
    life.untilMs = Math.max(life.untilMs, untilMs);
    life.hasSentHeartbeat ||= untilMs > fromMs;
    life.isEstablished ||= life.hasSentHeartbeat || markOf(located.metadata) !== undefined;
  }
  return [...bySite].flatMap(([site, lives]) => {
    const successor = site === undefined ? undefined : successorAmong(lives);
    // Peers that have started together, such as workers without `serverKey`, send their first heartbeats in any order.
    const isEvident = !!successor?.isEstablished && lives.some((life) => life !== successor && life.hasSentHeartbeat);
    return lives.map((life) => {
      const isSuspected = successor !== undefined && life !== successor && life.instances.every(sendsHeartbeats);
      return { instances: life.instances, isSuspected, isReplaced: isSuspected && isEvident };
    });
  });
}

/**
 * Returns the newest server at one address, if the servers have followed each other. Peers behind a load balancer run at the
 * same time, and peers that have only just registered have had no chance to show that.
 */
function successorAmong<Each>(lives: readonly Life<Each>[]): Life<Each> | undefined {
  if (lives.length < 2 || !lives.some(({ isEstablished }) => isEstablished)) return undefined;
  let untilMs = Number.NEGATIVE_INFINITY;
  const ordered = lives.toSorted((one, other) => one.fromMs - other.fromMs);
  for (const life of ordered) {
    // A life that ends before it begins comes from a wall clock that has gone back.
    if (life.fromMs <= untilMs || life.untilMs < life.fromMs) return undefined;
    untilMs = life.untilMs;
  }
  return ordered.at(-1);
}

export function locatedOf(instance: Listed | Located): Located {
  if (!('registration' in instance)) return instance;
  return instance.registration.locate?.() ?? unpackRegistration(instance.registration);
}

function timesOf(instance: Listed): readonly [fromMs: number, untilMs: number] {
  return 'registration' in instance
    ? [instance.registeredAtMs, instance.lastHeartbeatMs]
    : [Date.parse(instance.registered_at), Date.parse(instance.last_heartbeat)];
}

function sendsHeartbeats(instance: Listed): boolean {
  return needsHeartbeats('registration' in instance ? instance.registration : instance);
}
