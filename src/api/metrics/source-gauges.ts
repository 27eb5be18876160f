import { Gauge, type Registry } from 'prom-client';
import type { SourceRecord } from '../../model/sources/sources.ts';

const gauges: readonly (readonly [name: string, help: string, valueIn: (source: SourceRecord) => number])[] = [
  ['instances', 'Instances of a source', ({ instances }) => instances],
  ['age_seconds', 'Time since a source was last in sync with its origin', ({ age }) => age],
  ['unknown_after_seconds', 'Age at which the instances of a source become unknown', (each) => each.unknown_after],
  ['stale', '1 if the instances of a source have become unknown', ({ state }) => Number(state === 'stale')],
];

/** Adds the gauges that have one value for each source. The values of a deleted source disappear. */
export function addSourceGauges(registry: Registry, read: () => readonly SourceRecord[]): void {
  for (const [name, help, valueIn] of gauges) {
    const gauge: Gauge = new Gauge({
      name: `manifest_source_${name}`,
      help,
      labelNames: ['source'],
      registers: [registry],
      collect() {
        gauge.reset();
        for (const source of read()) gauge.set({ source: source.name }, valueIn(source));
      },
    });
  }
}
