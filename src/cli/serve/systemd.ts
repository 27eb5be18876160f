/** This file tells systemd when a unit of `Type=notify` has started, and asks it whether the machine shuts down. */

import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import type { Logger } from 'pino';
import { errorText } from '../../shared/base/text/error-text.ts';

const run = promisify(execFile);

/** Earlier versions of systemd drop a message whose sender has ended before they read it, so they get several. */
const firstReliableVersion = 246;
const repetitions = 10;

/** Returns `false` if systemd does not respond. */
export function isShuttingDown(): Promise<boolean> {
  return new Promise((resolve) => {
    // The command fails in every state but `running`, so only its output counts.
    execFile('systemctl', ['is-system-running'], { timeout: 2_000 }, (_, state) =>
      resolve(state.trim() === 'stopping'),
    );
  });
}

/**
 * Returns the function that reports the start, or `null` if systemd does not wait for this process. It removes systemd's
 * socket from the environment, so that script checks and watches cannot speak for the unit by accident.
 */
export function takeStartNotifier(log: Pick<Logger, 'warn'>): (() => Promise<void>) | null {
  const { NOTIFY_SOCKET, PATH = '/usr/bin' } = process.env;
  if (!NOTIFY_SOCKET) return null;
  delete process.env.NOTIFY_SOCKET;
  // Node.js cannot send a datagram to a Unix socket.
  const notify = (flag: string) =>
    run('systemd-notify', [flag], { env: { NOTIFY_SOCKET, PATH: `${PATH}:/usr/bin:/bin` } });
  return async () => {
    try {
      const version = Number(/\d+/.exec((await notify('--version')).stdout));
      await notify('--ready');
      for (let i = 0; version < firstReliableVersion && i < repetitions; i++) {
        await sleep(1_000);
        await notify('--ready');
      }
    } catch (error) {
      log.warn({ reason: errorText(error) }, 'cannot report the start to systemd; check that systemd-notify works');
    }
  };
}
