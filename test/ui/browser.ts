import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import type { Browser, Locator, Page } from 'playwright-core';
import { afterAll, describe, expect } from 'vitest';
import { chromiumPath, launchChromium, screens } from '../harness/chromium.ts';
import { processPatienceMs } from '../harness/wait-for.ts';
import { isLongRun } from '../long-run.ts';

interface OpenOptions {
  /** The part of the URL behind `#`. */
  readonly path?: string;
  readonly size?: keyof typeof screens;
  readonly theme?: 'light' | 'dark';
}

/** A theme changes only colours, and a size only the layout. So the gate tries each of them once. */
export const looks = (
  [
    { theme: 'light', size: 'desktop' },
    { theme: 'dark', size: 'phone' },
    { theme: 'light', size: 'phone' },
    { theme: 'dark', size: 'desktop' },
  ] as const
).slice(0, isLongRun ? 4 : 2);

/** A page lives for seconds, so it does not pay to optimize its code. */
const v8Option = '--js-flags=--max-opt=1 --single-threaded-gc';

/** Two processes less save an eighth of the CPU time. The list replaces that of Playwright, whose two features follow. */
const fewerProcesses = [
  '--in-process-gpu',
  '--enable-features=NetworkServiceInProcess2,CDPScreenshotNewSurface,SkipListAccountsWithoutGaiaCookies',
];

/** All files of a worker share one browser. Playwright closes it when Vitest ends the worker. */
let browser: Browser | null = null;

/** Chromium aborts all requests when another test starts a container, because this changes the network of the machine. */
const networkChanged = 'net::ERR_NETWORK_CHANGED';

/** Tests that need a browser. Without one they are skipped, and their title says why. */
export function describeInBrowser(title: string, tests: () => void): void {
  const reason = chromiumPath === null ? ' (skipped: no Chromium found on the PATH)' : '';
  describe.skipIf(chromiumPath === null)(title + reason, () => {
    // A test that has timed out leaves its page open.
    afterAll(() => Promise.all(browser?.contexts().map((context) => context.close()) ?? []));
    tests();
  });
}

/** The next page then starts a new browser, with the variables of that moment. */
export const closeBrowser = async () => browser?.close();

/** Opens a page of the web UI in a session of its own. The page closes itself with `await using`. */
export async function openUi(url: string, { path = '/', size = 'desktop', theme = 'light' }: OpenOptions = {}) {
  if (!browser?.isConnected()) browser = await launchChromium([v8Option, ...fewerProcesses]);
  const context = await browser.newContext({ viewport: screens[size], colorScheme: theme });
  context.setDefaultTimeout(processPatienceMs);
  const page = await context.newPage();
  const errors: string[] = [];
  page.on('pageerror', (error) => errors.push(String(error)));
  page.on('console', (message) => {
    const isProblem = message.type() === 'error' || message.type() === 'warning';
    if (isProblem && !message.text().includes(networkChanged)) errors.push(message.text());
  });
  page.on('requestfailed', (request) => {
    const isEmpty =
      ['script', 'stylesheet'].includes(request.resourceType()) && request.failure()?.errorText === networkChanged;
    if (isEmpty) page.reload().catch(() => undefined);
  });
  const response = await page.goto(`${url}/ui/#${path}`);
  // Such as that the web UI is not built. Without this, the test would wait for its page until it times out.
  if (!response?.ok()) throw new Error(await response?.text());
  return Object.assign(page, {
    /** What the browser reported: exceptions, violations of the Content Security Policy, failed requests. */
    errors,
    [Symbol.asyncDispose]: async () => {
      // A request that is still redirected would fail the whole run.
      await page.unrouteAll({ behavior: 'ignoreErrors' });
      await context.close();
    },
  });
}

/** Finds the headline of a page together with the line of details below it, if they have all of these texts. */
export function headline(page: Page, ...texts: readonly (string | RegExp)[]): Locator {
  return texts.reduce((found, hasText) => found.filter({ hasText }), page.locator('hgroup'));
}

const axePath = createRequire(import.meta.url).resolve('axe-core/axe.min.js');

/** Checks the page against the rules for accessibility of axe-core. */
export async function expectAccessible(page: Page): Promise<void> {
  // Not as a script element, which the page's Content Security Policy forbids.
  if (await page.evaluate('typeof axe === "undefined"')) await page.evaluate(await readFile(axePath, 'utf8'));
  // All rules run. The option only omits the details of elements that pass.
  const violations = await page.evaluate(
    'axe.run({ resultTypes: ["violations"] }).then(({ violations }) => violations)',
  );
  const found = (violations as { id: string; help: string; nodes: { html: string; failureSummary: string }[] }[]).map(
    ({ id, help, nodes }) => ({
      id,
      help,
      nodes: nodes.slice(0, 3).map(({ html, failureSummary }) => [html, failureSummary]),
    }),
  );
  expect(found).toEqual([]);
}
