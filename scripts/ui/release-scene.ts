/** The scene of the README's picture: a release of `metering` crashes, and takes `invoices` down with it. */

import { renameSync, writeFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { ManifestClient } from '../../src/client/index.ts';
import { demoInstances } from './services.ts';

/** These instances send no heartbeats, because their leases outlast the scene. */
const longLease = { heartbeat_interval: 600, unhealthy_after: 3_600, remove_after: 7_200 };
const exporter = {
  name: 'pdf-export',
  id: 'pdf-export-1',
  version: '1.4.2',
  interfaces: { REST: 'http://10.0.99.11' },
};
const instances = [...demoInstances(), exporter].map((instance) => ({ ...instance, ttl: longLease }));
const findInstances = (service: string) => instances.filter(({ name }) => name === service);

/** The wall clock of the members, which starts in the past and jumps forward. See `shifted-clock.mjs`. */
export class SceneClock {
  readonly #file: string;

  constructor(file: string) {
    this.#file = file;
    this.#writeShift(90);
  }

  /** The variables with which a member follows this clock. */
  get environment(): Record<string, string> {
    return { NODE_OPTIONS: `--import=${new URL('shifted-clock.mjs', import.meta.url)}`, CLOCK_SHIFT_FILE: this.#file };
  }

  async moveTo(minutesAgo: number): Promise<void> {
    this.#writeShift(minutesAgo);
    // All members must have read the file before the next change gets its time.
    await delay(500);
  }

  #writeShift(minutes: number): void {
    writeFileSync(`${this.#file}.new`, String(Math.round(minutes * 60_000)));
    renameSync(`${this.#file}.new`, this.#file);
  }
}

export async function playReleaseScene(urls: readonly string[], clock: SceneClock): Promise<void> {
  // Hundreds of registrations at once take a while on a busy machine.
  const client = new ManifestClient(urls, { timeoutMs: 120_000 });
  const release = (service: string, version: string) =>
    Promise.all(findInstances(service).map((instance) => client.register({ ...instance, version })));
  const crash = (service: string, exitCode: number) =>
    Promise.all(
      findInstances(service).map(({ name, id }) => client.deregister({ name, id, reason: `exit code ${exitCode}` })),
    );
  try {
    await Promise.all(instances.map((instance) => client.register(instance)));
    await clock.moveTo(26);
    await release('gateway', '2.5.0');
    await clock.moveTo(11);
    await release('metering', '1.5.0');
    await clock.moveTo(9);
    await crash('metering', 1);
    await clock.moveTo(8.9);
    await crash('invoices', 2);
    await clock.moveTo(0);
  } finally {
    client.close();
  }
}
