/** Measures what it costs one region to copy another one. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ManifestClient } from '../../../src/client/index.ts';
import type { SourceRecord } from '../../../src/shared/replicated/sources/sources.ts';
import { type Following, linkWithRoundTrip } from '../../../test/harness/region-following.ts';
import { call } from '../../../test/harness/rest.ts';
import { waitFor } from '../../../test/harness/wait-for.ts';
import { fillText } from '../load/template.ts';
import { latencyOf } from '../percentiles.ts';
import { cpuSecondsOf, residentBytesOf } from '../process-usage.ts';
import type { Row, Stage } from '../scenario.ts';
import { samplesOf, sumOf } from '../systems/exposition.ts';
import type { ManifestSystem } from '../systems/manifest-system.ts';
import { heartbeatRest, instancePath } from '../workloads.ts';
import { regionCases } from './cases.ts';

export const originName = 'us';
export const roundTripMs = 80;
export const singleChanges = 200;
export const manyChanges = 5_000;
export const heartbeatPauseMs = 10;

/** A change should appear in the other region within one round trip and this time. */
const allowanceMs = 200;
const idleMs = 15_000;
const timeoutMs = 120_000;

type Values = Row['values'];

export interface Setting {
  readonly stage: Stage;
  readonly local: ManifestSystem;
  readonly origin: ManifestSystem;
  readonly following: Following;
  readonly instances: number;
}

export async function measureCopying(setting: Setting): Promise<Row[]> {
  const { stage, local, following } = setting;
  const rows: Row[] = [];
  const add = (name: string, values: Values): void => {
    rows.push({ case: name, system: local.name, operation: 'sync', values });
    stage.say(`  ${name}: done`);
  };
  following.setLinks(linkWithRoundTrip(roundTripMs));
  add(regionCases.firstCopy, await firstCopy(setting));
  add(regionCases.manyChanges, await costsOf(setting, manyChanges, () => changeMany(setting)));
  add(regionCases.singleChanges, await costsOf(setting, singleChanges, () => changeSingly(setting)));
  add(regionCases.idle, await costsOf(setting, idleMs / 1_000, () => sleep(idleMs, {}, { signal: stage.signal })));

  const uncut = await local.revision();
  following.setLinks({ kind: 'silent' });
  add(regionCases.waiting, await heartbeatsUntil(setting, uncut + 1));
  add(regionCases.unknown, await heartbeatsUntil(setting, uncut + setting.instances));
  following.setLinks(linkWithRoundTrip(roundTripMs));
  add(regionCases.returning, await heartbeatsUntil(setting, uncut + 2 * setting.instances));
  await isInSync(setting, setting.instances);
  return rows;
}

export async function sourceOf(local: ManifestSystem): Promise<SourceRecord | undefined> {
  return (await call(local.cluster.url(0), 'GET', '/v1/sources')).body.sources[0];
}

async function until({ stage, following }: Setting, what: string, look: () => Promise<boolean>): Promise<void> {
  const ends = async () => {
    following.expectRunning();
    return stage.signal.aborted || (await look()) || undefined;
  };
  await waitFor(ends, { timeoutMs, everyMs: 20, what });
  stage.signal.throwIfAborted();
}

function isInSync(setting: Setting, instances: number): Promise<void> {
  return until(setting, `${instances} copies`, async () => {
    const source = await sourceOf(setting.local);
    return source?.state === 'current' && source.instances === instances;
  });
}

function reaches(setting: Setting, revision: number): Promise<void> {
  return until(setting, 'the changes of the copies', async () => (await setting.local.revision()) >= revision);
}

/** Returns the bytes on the link and the CPU time that `work` causes, each divided by `count`. */
async function costsOf({ local, following }: Setting, count: number, work: () => Promise<Values>): Promise<Values> {
  const read = () => ({
    bytes: following.bytes,
    members: cpuSecondsOf(local.pids()) / local.pids().length,
    follower: cpuSecondsOf([following.pid]),
  });
  const before = read();
  const values = await work();
  const after = read();
  return {
    ...values,
    linkBytes: (after.bytes - before.bytes) / count,
    memberCpuMicros: (1e6 * (after.members - before.members)) / count,
    followerCpuMicros: (1e6 * (after.follower - before.follower)) / count,
  };
}

async function firstCopy(setting: Setting): Promise<Values> {
  const { local, following, instances } = setting;
  const memory = async () => ({
    member: Math.max(...local.pids().map(residentBytesOf)),
    follower: residentBytesOf(following.pid),
    quota: sumOf(samplesOf(await local.metrics(0), 'manifest_registered_bytes')),
  });
  // A sync that copies nothing shows the memory of the program itself.
  following.start('--service', 'nothing');
  await isInSync(setting, 0);
  const before = await memory();
  await following.kill('SIGTERM');

  const startedMs = performance.now();
  following.start();
  const costs = await costsOf(setting, instances, () => isInSync(setting, instances).then(() => ({})));
  const tookMs = performance.now() - startedMs;
  const after = await memory();
  if (after.quota <= before.quota) throw new Error('The copies do not count in manifest_registered_bytes.');
  return {
    ...costs,
    instances,
    tookMs,
    emptyMemberBytes: before.member,
    emptyFollowerBytes: before.follower,
    memberBytes: (after.member - before.member) / instances,
    followerBytes: (after.follower - before.follower) / instances,
    quotaBytes: (after.quota - before.quota) / instances,
  };
}

async function setWeight({ origin }: Setting, instance: number, weight: number): Promise<void> {
  const path = `${fillText(instancePath, instance)}/maintenance`;
  const { status } = await call(origin.cluster.url(0), 'PATCH', path, { weight });
  if (status >= 300) throw new Error(`A change of a weight got the status ${status}.`);
}

async function changeMany(setting: Setting): Promise<Values> {
  const before = await setting.local.revision();
  let next = 0;
  const changeSome = async (): Promise<void> => {
    while (next < manyChanges) await setWeight(setting, next++, 50);
  };
  await Promise.all(Array.from({ length: 32 }, changeSome));
  await reaches(setting, before + manyChanges);
  return {};
}

function changeSingly(setting: Setting): Promise<Values> {
  const client = new ManifestClient(setting.local.cluster.urls);
  return timeChanges(setting, client).finally(() => client.close());
}

async function timeChanges(setting: Setting, client: ManifestClient): Promise<Values> {
  const { local, stage } = setting;
  const query = { datacenter: originName, from: await local.revision() };
  const events = client.watch(query, { signal: AbortSignal.timeout(timeoutMs) })[Symbol.asyncIterator]();
  const arrival = async (instance: number): Promise<number> => {
    const id = `${originName}-${fillText('bench-##########', instance)}`;
    for (let next = await events.next(); !next.done; next = await events.next())
      if ('record' in next.value && next.value.record.id === id) return performance.now();
    throw new Error(`The change of ${id} did not arrive.`);
  };
  const times = new Float64Array(singleChanges);
  for (const instance of times.keys()) {
    const send = async (): Promise<number> => {
      // The pauses vary, so that the changes do not keep step with a timer of the sync.
      await sleep(10 + ((instance * 7) % 40), null, { signal: stage.signal });
      const sentMs = performance.now();
      await setWeight(setting, instance, 25);
      return sentMs;
    };
    const [arrivedMs, sentMs] = await Promise.all([arrival(instance), send()]);
    times[instance] = arrivedMs - sentMs;
  }
  const { p50, p99, worst } = latencyOf(times);
  return { p50Ms: p50, p99Ms: p99, worstMs: worst, targetMs: roundTripMs + allowanceMs };
}

/** Sends heartbeats of local instances to the leader until the local region has this revision. */
async function heartbeatsUntil(setting: Setting, revision: number): Promise<Values> {
  const url = setting.local.cluster.url(await setting.local.leader());
  const startedMs = performance.now();
  const times: number[] = [];
  let isOver = false;
  const beat = async (): Promise<void> => {
    do {
      const sentMs = performance.now();
      const { status } = await call(url, 'PUT', fillText(heartbeatRest.path, times.length % 1_000));
      if (status >= 300) throw new Error(`A local heartbeat got the status ${status}.`);
      times.push(performance.now() - sentMs);
      await sleep(heartbeatPauseMs);
    } while (!isOver);
  };
  const wait = reaches(setting, revision).finally(() => {
    isOver = true;
  });
  await Promise.all([beat(), wait]);
  const { p50, worst } = latencyOf(Float64Array.from(times));
  return { tookMs: performance.now() - startedMs, p50Ms: p50, worstMs: worst };
}
