import { throughputColumns } from '../compare.ts';
import { measureFdatasync } from '../floors/disk.ts';
import type { Measured, Scenario } from '../scenario.ts';

export const diskScenario: Scenario = {
  name: 'disk',
  title: 'Synced writes of this disk',
  quick: true,
  async run(stage): Promise<Measured> {
    const { perSecond, latencyMs } = measureFdatasync(stage.directory, stage.settings.durationMs);
    const values = {
      operationsPerSecond: perSecond,
      p50Ms: latencyMs.p50,
      p99Ms: latencyMs.p99,
      p999Ms: latencyMs.p999,
    };
    return {
      method: 'A write is acknowledged after a majority has synced it, so no write can be faster than this.',
      columns: throughputColumns,
      rows: [{ case: '1 at a time', system: 'disk', operation: 'append of 512 bytes and fdatasync', values }],
    };
  },
};
