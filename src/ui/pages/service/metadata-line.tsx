import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { descriptionIn } from '../../../shared/search/description.ts';
import { count } from '../../parts/words.ts';

/** The page lists at most this many owners, tags or regions, because a service can have thousands. */
const shownValues = 20;

type Described = Pick<InstanceRecord, 'interfaces' | 'metadata'>;

/** Summarises the description, owners, interfaces, tags, regions and environments of all instances. */
export function Facts({ instances }: { readonly instances: readonly Described[] }) {
  const valuesOf = (list: (instance: Described) => string | readonly string[] | undefined) => {
    const values = [...new Set(instances.flatMap((instance) => list(instance) ?? []))].sort();
    const hidden = values.length - shownValues;
    return values.slice(0, shownValues).join(', ') + (hidden > 0 ? ` + ${count(hidden)} more` : '');
  };
  const owners = valuesOf(({ metadata }) => metadata.owner);
  const tags = valuesOf(({ metadata }) => metadata.tags);
  const regions = valuesOf(({ metadata }) => metadata.region);
  const description = instances.map(({ metadata }) => descriptionIn(metadata)).find(Boolean);
  const facts = [
    owners && `Owner ${owners}`,
    valuesOf(({ interfaces }) => Object.keys(interfaces)),
    tags && `tag ${tags}`,
    regions && `region ${regions}`,
    valuesOf(({ metadata }) => metadata.environment),
  ].filter(Boolean);
  return (
    <p class="soft">
      {description && <span class="description">{description}</span>}
      {/* <bdi> isolates each fact, because an owner's name can contain a character that reverses all text after it. */}
      {facts.map((fact, i) => [i > 0 && ' · ', <bdi key={i}>{fact}</bdi>])}
    </p>
  );
}
