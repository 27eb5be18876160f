import { count } from '../../parts/words.ts';
import type { ConsulEntry } from './consul-entries.ts';
import './sections.css';

/** The page lists at most this many tags, and as many instances in maintenance. */
const shownValues = 50;

interface ConsulFactsProps {
  readonly entries: readonly ConsulEntry[];
  /** This is true if sources own all instances of the service. */
  readonly isSynced: boolean;
}

export function ConsulFacts({ entries, isSynced }: ConsulFactsProps) {
  const maintenance = entries.flatMap(({ Service, Checks }) =>
    Checks.filter(({ Type }) => Type === 'maintenance').map(({ Notes }) => `${Service.ID}: ${Notes}`),
  );
  return (
    <section class="consul">
      <div class="heading">
        <h2>{isSynced ? 'Synced from Consul' : "Registered through Consul's API"}</h2>
      </div>
      <dl>
        <Values title="Name" values={entries.map(({ Service }) => Service.Service)} />
        <Values title="Tags" values={entries.flatMap(({ Service }) => Service.Tags ?? [])} />
        <Values title="Maintenance" values={maintenance} />
      </dl>
    </section>
  );
}

function Values({ title, values }: { readonly title: string; readonly values: readonly string[] }) {
  const distinct = [...new Set(values)];
  if (distinct.length === 0) return null;
  return (
    <>
      <dt class="soft">{title}</dt>
      {distinct.slice(0, shownValues).map((value) => (
        <dd key={value} class="mono">
          {value}
        </dd>
      ))}
      {distinct.length > shownValues && <dd class="soft">and {count(distinct.length - shownValues)} more</dd>}
    </>
  );
}
