import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Browser, Page } from 'playwright-core';
import { ManifestClient } from '../../src/client/grpc/index.ts';
import type { FigureHistory, LoadFigure } from '../../src/shared/model/figures.ts';
import { launchChromium, screens } from '../../test/harness/chromium.ts';
import { startCluster } from '../../test/harness/cluster.ts';
import { openEvents } from '../../test/harness/event-source.ts';
import { waitFor } from '../../test/harness/wait-for.ts';
import { percentile } from '../bench/percentiles.ts';

const usage = `Measures the web UI of a large registry: how soon a page opens, how long it blocks input, and how soon changes are
visible in two pages and at plain SSE clients of the same member.

  npm run tool -- bench:ui [--instances 100000] [--services 5000] [--clients 48] [--changes 200] [--members 3] [--trace]

--trace also shows the CPU time of the longest task. Tracing makes the pages slower.`;

const { values } = parseArgs({
  options: {
    instances: { type: 'string', default: '100000' },
    services: { type: 'string', default: '5000' },
    clients: { type: 'string', default: '48' },
    changes: { type: 'string', default: '200' },
    members: { type: 'string', default: '3' },
    trace: { type: 'boolean', default: false },
    help: { type: 'boolean', default: false },
  },
});
if (values.help) {
  console.log(usage);
  process.exit(0);
}
const [instances, services, clients, changes, members] = (
  ['instances', 'services', 'clients', 'changes', 'members'] as const
).map((name) => {
  const given = Number(values[name]);
  if (Number.isSafeInteger(given) && given > 0) return given;
  console.error(`--${name} must be a whole number above 0. It was "${values[name]}".`);
  return process.exit(64);
}) as [number, number, number, number, number];

const goals = { openMs: 1_000, blockedMs: 50, visibleMs: 1_000 };

/** Nobody sends heartbeats during the measurement. */
const ttl = { heartbeat_interval: 1_200, unhealthy_after: 3_600, remove_after: 7_200 };
const registrationsAtOnce = 500;
const changeEveryMs = 250;
const markerService = 'marker';

async function fill(client: ManifestClient): Promise<void> {
  let next = 0;
  const worker = async () => {
    while (next < instances) {
      const i = next++;
      const service = i % services;
      const dependencies = [service >> 1, service >> 2].filter((other) => other < service).map(nameOf);
      await client.register({
        name: nameOf(service),
        id: `${nameOf(service)}-${i}`,
        version: `1.${service % 20}.0`,
        interfaces: { REST: `http://10.0.${service % 256}.${i % 256}:8080` },
        metadata: { owner: `team-${service % 40}`, region: `eu-${i % 3}`, tags: [`tier-${service % 4}`], dependencies },
        ttl,
      });
    }
  };
  await Promise.all(Array.from({ length: registrationsAtOnce }, worker));
}

function nameOf(service: number): string {
  return `service-${String(service).padStart(5, '0')}`;
}

/** Runs in the page: notes when its headline shows a number of instances, and which tasks block input. */
const observe = `
  const seen = [];
  const tasks = [];
  const look = () => {
    const count = /([\\d,]+) instances/.exec(document.querySelector('hgroup p')?.textContent ?? '')?.[1];
    if (count) seen.push([Date.now(), Number(count.replaceAll(',', ''))]);
  };
  new MutationObserver(look).observe(document, { subtree: true, childList: true, characterData: true });
  new PerformanceObserver((list) => tasks.push(...list.getEntries().map(({ duration }) => duration)))
    .observe({ type: 'longtask', buffered: true });
  Object.assign(globalThis, { seen, tasks });
`;

async function open(browser: Browser, url: string): Promise<{ readonly page: Page; readonly openMs: number }> {
  // A session of its own, so that the pages share nothing.
  const context = await browser.newContext({ viewport: screens.desktop });
  await context.addInitScript(observe);
  const page = await context.newPage();
  const beganMs = Date.now();
  await page.goto(url);
  const [shownMs] = await waitFor(async () => ((await page.evaluate('globalThis.seen')) as [number, number][])[0], {
    timeoutMs: 120_000,
    what: 'the headline of the page',
  });
  return { page, openMs: shownMs - beganMs };
}

/** Notes when each marker arrives. */
async function listen(url: string, arrived: Map<string, number>, signal: AbortSignal): Promise<void> {
  const { events } = await openEvents(`${url}/v1/watch?service=${markerService}`, signal);
  try {
    for await (const { data } of events) {
      if (data.id !== undefined) arrived.set(data.id, Date.now());
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  }
}

/** Tells the threads of the pages from others in a trace. */
const markOfPages = 'page-of-the-bench';

interface TraceEvent {
  readonly name: string;
  readonly pid: number;
  readonly tid: number;
  /** Microseconds of CPU time. */
  readonly tdur?: number;
}

/** On a busy machine, a task takes longer because it waits for the CPU. Its CPU time does not have this. */
function longestCpuMs(trace: Buffer): number {
  const { traceEvents } = JSON.parse(trace.toString()) as { readonly traceEvents: readonly TraceEvent[] };
  const threadOf = ({ pid, tid }: TraceEvent) => `${pid}/${tid}`;
  const ofPages = new Set(traceEvents.filter(({ name }) => name === markOfPages).map(threadOf));
  const tasks = traceEvents.filter(
    (event) => event.name === 'ThreadControllerImpl::RunTask' && ofPages.has(threadOf(event)),
  );
  return tasks.reduce((longest, { tdur = 0 }) => Math.max(longest, tdur / 1_000), 0);
}

function show(what: string, value: number, goal?: number): void {
  const mark = goal === undefined ? '' : value <= goal ? `  (goal: ${goal} ms, met)` : `  (goal: ${goal} ms, MISSED)`;
  console.log(`${what.padEnd(56)} ${Math.round(value).toLocaleString('en').padStart(8)} ms${mark}`);
}

const browser = await launchChromium();
const cluster = await startCluster({ nodes: members });
const client = new ManifestClient(cluster.grpcAddresses, { timeoutMs: 60_000 });
const stopping = new AbortController();
try {
  const url = cluster.url(0);
  const filledMs = Date.now();
  await fill(client);
  console.log(`Registered ${instances} instances in ${Math.round((Date.now() - filledMs) / 1_000)} s.`);

  const arrivals = Array.from({ length: clients }, () => new Map<string, number>());
  const listening = arrivals.map((arrived) => listen(url, arrived, stopping.signal));
  const overview = await open(browser, `${url}/ui/#/`);
  const list = await open(browser, `${url}/ui/#/services`);
  const pages = [overview, list];
  // With the members themselves.
  const before = (await client.overview()).instances;
  // Before the measurement, because Playwright loads a large script of its own into the page for this.
  await list.page.getByRole('searchbox', { name: 'Name starts with' }).focus();
  // What loading the page blocked is measured apart.
  const loading = await Promise.all(pages.map(({ page }) => page.evaluate('globalThis.tasks.splice(0)')));

  if (values.trace) await browser.startTracing(undefined, { categories: ['toplevel', 'blink.user_timing'] });
  await Promise.all(pages.map(({ page }) => page.evaluate(`performance.mark('${markOfPages}')`)));
  const sentMs: number[] = [];
  for (let i = 0; i < changes; i++) {
    sentMs.push(Date.now());
    await client.register({ name: markerService, id: `marker-${i}`, version: '1.0.0', interfaces: { CLI: 'x' }, ttl });
    // The list is filtered meanwhile, and unfiltered again.
    if (i % 4 === 0) await list.page.keyboard.press(i % 8 === 0 ? '0' : 'Backspace');
    await delay(Math.max(0, (sentMs[i] ?? 0) + changeEveryMs - Date.now()));
  }
  await delay(3_000);
  const trace = values.trace ? await browser.stopTracing() : null;

  const seen = (await Promise.all(pages.map(({ page }) => page.evaluate('globalThis.seen')))) as [number, number][][];
  const delays = sentMs.map((sent, i) => {
    const inPages = seen.map((shown) => shown.find(([, count]) => count > before + i)?.[0]);
    const atClients = arrivals.map((arrived) => arrived.get(`marker-${i}`));
    const last = (times: readonly (number | undefined)[]) => Math.max(...times.map((at) => (at ?? Infinity) - sent));
    return { pages: last(inPages), clients: last(atClients) };
  });
  const p99 = (of: (each: (typeof delays)[number]) => number) =>
    percentile(
      delays.map(of).sort((a, b) => a - b),
      0.99,
    );
  const tasks = (await Promise.all(pages.map(({ page }) => page.evaluate('globalThis.tasks')))) as number[][];

  show('Overview opens', overview.openMs, goals.openMs);
  show('List of services opens', list.openMs);
  show('Longest task while the pages load', Math.max(0, ...(loading as number[][]).flat()));
  show('Longest task while services change and somebody types', Math.max(0, ...tasks.flat()), goals.blockedMs);
  if (trace) show('Most CPU time of one of these tasks', longestCpuMs(trace));
  show(
    'A change is visible in both pages, p99',
    p99((each) => each.pages),
    goals.visibleMs,
  );
  show(
    `A change has arrived at ${clients} SSE clients, p99`,
    p99((each) => each.clients),
    goals.visibleMs,
  );

  const history = (await (await fetch(`${url}/v1/cluster/figures`)).json()) as FigureHistory;
  const most = (figure: LoadFigure) =>
    Math.max(...(history.members['node-1']?.[figure] ?? []).map((value) => value ?? 0));
  show('Event loop delay of the member, highest p99 of 5 s', most('event_loop_delay_ms'));
  console.log(`${'Memory of the member'.padEnd(56)} ${String(Math.round(most('memory_bytes') / 1e6)).padStart(8)} MB`);

  stopping.abort();
  await Promise.all(listening);
} finally {
  stopping.abort();
  client.close();
  await browser.close();
  await cluster.stop();
}
