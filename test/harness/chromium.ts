import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, chromium } from 'playwright-core';

/** The first one has no window, and opens a page with less than half of the CPU time. */
const names = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome'];

/** The path comes from `CHROMIUM_PATH` or the `PATH`. It is `null` if this machine has no such browser. */
export const chromiumPath =
  process.env.CHROMIUM_PATH ??
  (process.env.PATH ?? '')
    .split(delimiter)
    .flatMap((directory) => names.map((name) => join(directory, name)))
    .find(isExecutable) ??
  null;

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

export const screens = {
  desktop: { width: 1440, height: 900 },
  phone: { width: 390, height: 844 },
} as const;

export async function launchChromium(moreArgs: readonly string[] = []): Promise<Browser> {
  if (chromiumPath === null) {
    throw new Error('Found no Chromium on the PATH. Install it, or set CHROMIUM_PATH to the path of the program.');
  }
  // Chromium looks for updates and other things on the internet unless it is told not to.
  const args = ['--disable-gpu', '--disable-quic', '--disable-background-networking', '--disable-component-update'];
  // Without a language, which servers often lack, the first one fails to format numbers.
  const env = { ...process.env, LC_ALL: 'en_US.UTF-8' };
  return chromium.launch({ executablePath: chromiumPath, args: [...args, ...moreArgs], env });
}
