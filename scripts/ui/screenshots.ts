import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { Browser, Page } from 'playwright-core';
import { launchChromium, screens } from '../../test/harness/chromium.ts';
import { startCluster } from '../../test/harness/cluster.ts';
import { DemoFleet } from './fleet.ts';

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

/** The pictures in `docs/images`. Each height ends a picture between two parts of its page. */
const readmePictures = {
  overview: { path: pages.overview, height: 656 },
  graph: { path: pages['graph-service'], height: 721 },
};
const readmeLook = { viewport: { ...screens.desktop, height: 770 }, deviceScaleFactor: 2 };

async function captureForReadme(browser: Browser, url: string, directory: string): Promise<void> {
  for (const [name, { path, height }] of Object.entries(readmePictures)) {
    const clip = { x: 0, y: 0, width: screens.desktop.width, height };
    for (const colorScheme of ['light', 'dark'] as const) {
      const page = await browser.newPage({ ...readmeLook, colorScheme });
      await show(page, url + path);
      await page.screenshot({ path: join(directory, `${name}-${colorScheme}.png`), clip });
      await page.close();
    }
  }
}

const { positionals, values } = parseArgs({ allowPositionals: true, strict: false });
const [directory, ...chosen] = positionals;
const unknown = chosen.filter((name) => !(name in pages));
if (directory === undefined || unknown.length > 0 || Object.keys(values).length > 0) {
  console.error(`Usage: npm run tool -- screenshots DIRECTORY [PAGE…]\nPages: ${Object.keys(pages).join(', ')}`);
  process.exit(64);
}
const cluster = await startCluster();
const fleet = new DemoFleet(cluster.urls);
let browser: Browser | null = null;
try {
  browser = await launchChromium();
  await mkdir(directory, { recursive: true });
  await fleet.start();
  await fleet.cause();
  await captureForReadme(browser, cluster.url(0), join(directory, 'readme'));
  await capture(browser, cluster.url(0), directory, chosen.length > 0 ? chosen : Object.keys(pages));
} finally {
  await fleet.stop();
  await cluster.stop();
  await browser?.close();
}
