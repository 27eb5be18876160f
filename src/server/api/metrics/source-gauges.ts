import { Gauge, type Registry } from '@prometheus-io/client';
import type { SourceRecord } from '../../../shared/replicated/sources/sources.ts';

type Gauges = readonly (readonly [name: string, help: string, valueIn: (source: SourceRecord) => number])[];

const isStale = ({ state }: SourceRecord) => Number(state === 'stale');
const omittedBy = ({ omitted }: SourceRecord) => omitted?.count ?? 0;

const sourceGauges: Gauges = [
  ['source_instances', 'Instances of a source', ({ instances }) => instances],
  ['source_age_seconds', 'Time since a source was last in sync with its origin', ({ age }) => age],
  [
    'source_unknown_after_seconds',
    'Age at which the instances of a source become unknown',
    (each) => each.unknown_after,
  ],
  ['source_stale', '1 if the instances of a source have become unknown', isStale],
  ['source_omitted_instances', 'Instances of the origin that a source lacks, because they were refused', omittedBy],
];

const regionGauges: Gauges = [
  ['region_instances', 'Instances that were copied from a peer region', ({ instances }) => instances],
  ['region_lag_seconds', 'Time since the copy of a peer region was last in sync', ({ age }) => age],
  ['region_stale', '1 if the copied instances of a peer region have become unknown', isStale],
  ['region_omitted_instances', 'Instances of a peer region that its copy lacks, because they were refused', omittedBy],
];

/** Adds the gauges that have one value for each source or peer region. The values of a deleted source disappear. */
export function addSourceGauges(registry: Registry, read: () => readonly SourceRecord[]): void {
  addGauges(registry, sourceGauges, 'source', () => read().filter(({ remote }) => !remote));
  // The label is not `region`, because Prometheus often gives that label to a target for the target's own region.
  addGauges(registry, regionGauges, 'peer_region', () => read().filter(({ remote }) => remote));
}

function addGauges(registry: Registry, gauges: Gauges, label: string, read: () => readonly SourceRecord[]): void {
  for (const [name, help, valueIn] of gauges) {
    const gauge: Gauge<string> = new Gauge({
      name: `manifest_${name}`,
      help,
      labelNames: [label],
      registers: [registry],
      collect() {
        gauge.reset();
        for (const source of read()) gauge.set({ [label]: source.name }, valueIn(source));
      },
    });
  }
}
