/** Measures the latency of heartbeats at a member with 10,000 services, in alternating rounds with and without scrapes. */
import { setTimeout as sleep } from 'node:timers/promises';
import { request } from 'undici';
import { startCluster } from '../../test/harness/cluster.ts';
import { call, registration } from '../../test/harness/rest.ts';
import { latencyOf, median } from './percentiles.ts';

const services = 10_000;
const rounds = 6;
const roundMs = 1_500;

/** This is 30 times as often as the documented job scrapes. */
const scrapeEveryMs = 500;

const cluster = await startCluster({ nodes: 1 });
const url = cluster.url(0);

async function send(method: 'POST' | 'PUT', path: string, body?: unknown): Promise<void> {
  const { status } = await call(url, method, path, body);
  if (status >= 300) throw new Error(`${method} ${path} failed with ${status}.`);
}

/** Starts the work at a fixed rate for one round, without waiting for responses, and adds its durations to the list. */
async function repeat(everyMs: number, timesMs: number[], work: () => Promise<unknown>): Promise<void> {
  const running: Promise<unknown>[] = [];
  for (const untilMs = performance.now() + roundMs; performance.now() < untilMs; await sleep(everyMs)) {
    const beganMs = performance.now();
    running.push(work().then(() => timesMs.push(performance.now() - beganMs)));
  }
  await Promise.all(running);
}

async function scrape(): Promise<void> {
  const { statusCode, body } = await request(`${url}/v1/metrics/services`, { headers: { 'accept-encoding': 'gzip' } });
  await body.arrayBuffer();
  if (statusCode !== 200) throw new Error(`A scrape failed with ${statusCode}.`);
}

try {
  const more = { metadata: { min_up: 1 }, ttl: { unhealthy_after: 3_600, remove_after: 7_200 } };
  let next = 0;
  const register = async () => {
    while (next < services) await send('POST', '/v1/services', registration(`service-${next++}`, 'a', more));
  };
  await Promise.all(Array.from({ length: 64 }, register));
  const beat = () => send('PUT', `/v1/services/service-${next++ % services}/a/heartbeat`);
  await Promise.all([repeat(5, [], beat), repeat(scrapeEveryMs, [], scrape)]);

  const [quiet, scraped, scrapes]: [number[], number[], number[]] = [[], [], []];
  for (let round = 0; round < rounds; round++) {
    await repeat(5, quiet, beat);
    await Promise.all([repeat(5, scraped, beat), repeat(scrapeEveryMs, scrapes, scrape)]);
  }
  const [before, after] = [latencyOf(Float64Array.from(quiet)), latencyOf(Float64Array.from(scraped))];
  console.log(`${scrapes.length} scrapes of ${services} services: median ${median(scrapes).toFixed(0)} ms`);
  for (const key of ['p50', 'p99', 'worst'] as const) {
    const times = `${before[key].toFixed(1)} ms without scrapes, ${after[key].toFixed(1)} ms with scrapes`;
    console.log(`heartbeats, ${key}: ${times}, ratio ${(after[key] / before[key]).toFixed(2)}`);
  }
} finally {
  await cluster.stop();
}
