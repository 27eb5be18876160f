import { mkdir, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Browser, Page } from 'playwright-core';
import { launchChromium, screens } from '../../test/harness/chromium.ts';
import { startCluster } from '../../test/harness/cluster.ts';
import { GuideSession, shownPorts } from '../../test/harness/guide-session.ts';
import { waitFor } from '../../test/harness/wait-for.ts';
import { DemoFleet } from './fleet.ts';
import { playReleaseScene, SceneClock } from './release-scene.ts';

/** Names of the files, and URLs. */
const pages: Readonly<Record<string, string>> = {
  overview: '/ui/#/',
  services: '/ui/#/services',
  service: '/ui/#/services/billing',
  graph: '/ui/#/graph',
  'graph-service': '/ui/#/graph/model-router',
  locks: '/ui/#/locks',
  timeline: '/ui/#/timeline',
  cluster: '/ui/#/cluster',
  docs: '/docs',
};

const looks = {
  light: { viewport: screens.desktop, colorScheme: 'light' },
  dark: { viewport: screens.desktop, colorScheme: 'dark' },
  phone: { viewport: screens.phone, colorScheme: 'light', deviceScaleFactor: 2 },
} as const;

async function show(page: Page, url: string): Promise<void> {
  await page.goto(url);
  await page.locator('h1').waitFor();
  await page.evaluate('document.fonts.ready');
  // Some parts appear after the headline.
  await delay(1_500);
}

async function capture(browser: Browser, url: string, directory: string, names: readonly string[]): Promise<void> {
  for (const [look, options] of Object.entries(looks)) {
    const context = await browser.newContext(options);
    for (const name of names) {
      const page = await context.newPage();
      await show(page, url + pages[name]);
      // The API reference is as long as a book.
      await page.screenshot({ path: join(directory, `${name}-${look}.png`), fullPage: name !== 'docs' });
      await page.close();
    }
    await context.close();
  }
}

/** A picture in `docs/images`. Its height ends it between two parts of its page. */
interface Picture {
  readonly name: string;
  readonly url: string;
  readonly width: number;
  readonly height: number;
}

async function capturePicture(
  browser: Browser,
  directory: string,
  { name, url, width, height }: Picture,
): Promise<void> {
  for (const colorScheme of ['light', 'dark'] as const) {
    const page = await browser.newPage({ viewport: { width, height: 770 }, deviceScaleFactor: 2, colorScheme });
    await show(page, url);
    const clip = { x: 0, y: 0, width, height };
    await page.screenshot({ path: join(directory, 'images', `${name}-${colorScheme}.png`), clip });
    await page.close();
  }
}

async function captureDemoFleet(browser: Browser, directory: string, names: readonly string[]): Promise<void> {
  const cluster = await startCluster();
  const fleet = new DemoFleet(cluster.urls);
  try {
    await fleet.start();
    await fleet.cause();
    const url = cluster.url(0) + pages['graph-service'];
    await capturePicture(browser, directory, { name: 'graph', url, width: screens.desktop.width, height: 721 });
    await capture(browser, cluster.url(0), directory, names);
  } finally {
    await fleet.stop();
    await cluster.stop();
  }
}

async function captureReadme(browser: Browser, directory: string): Promise<void> {
  const clockFile = resolve(directory, 'clock');
  const clock = new SceneClock(clockFile);
  const cluster = await startCluster({ env: clock.environment });
  try {
    await playReleaseScene(cluster.urls, clock);
    const url = `${cluster.url(0)}/ui/#/services/invoices`;
    await capturePicture(browser, directory, { name: 'cause', url, width: 1200, height: 640 });
  } finally {
    await cluster.stop();
    await rm(clockFile);
  }
}

/** Runs the commands of docs/why.md until the store is down. The picture shows a port, so it uses those of the page. */
async function captureIncident(browser: Browser, directory: string): Promise<void> {
  const session = new GuideSession('why.md', shownPorts);
  try {
    await session.startRegistry();
    for (const { heading, commands } of session.steps) {
      if (heading === 'Cause an incident') await session.run(commands);
    }
    const isDown = async () =>
      (await session.run('npx chora-manifest why store\n')).includes('has been down') || undefined;
    await waitFor(isDown, { timeoutMs: 60_000, everyMs: 500, what: 'the outage of the store' });
    const url = `${session.url}/ui/#/services/store`;
    await capturePicture(browser, directory, { name: 'why', url, width: 1200, height: 490 });
  } finally {
    await session.close();
  }
}

/** These pictures have a scene of their own. */
const scenes = { readme: captureReadme, why: captureIncident };
const allNames = [...Object.keys(scenes), ...Object.keys(pages)];

const { positionals, values } = parseArgs({ allowPositionals: true, strict: false });
const [directory, ...chosen] = positionals;
const unknown = chosen.filter((name) => !allNames.includes(name));
if (directory === undefined || unknown.length > 0 || Object.keys(values).length > 0) {
  console.error(`Usage: npm run tool -- screenshots DIRECTORY [PAGE…]\nPages: ${allNames.join(', ')}`);
  console.error('The pictures for docs/images go to DIRECTORY/images.');
  process.exit(64);
}
const names = chosen.length > 0 ? chosen : allNames;
const pageNames = names.filter((name) => name in pages);
await mkdir(directory, { recursive: true });
const browser = await launchChromium();
try {
  for (const [name, captureScene] of Object.entries(scenes)) {
    if (names.includes(name)) await captureScene(browser, directory);
  }
  if (pageNames.length > 0) await captureDemoFleet(browser, directory, pageNames);
} finally {
  await browser.close();
}
