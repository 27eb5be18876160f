import type { Overview } from '../../../model/overview.ts';
import { DrainedText } from '../../parts/drained-text.tsx';
import { withLocalTimes } from '../../parts/time.tsx';
import { count } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';

/** Lists what is drained or not ready. That needs no attention by itself, but a forgotten drain must be seen. */
export function Notes({ overview }: { readonly overview: Overview }) {
  const { drained_nodes = [], drained_instances = [], service_notes = [] } = overview;
  const { drained_nodes_total = 0, drained_instances_total = 0, service_notes_total = 0 } = overview;
  const shown = drained_nodes.length + drained_instances.length + service_notes.length;
  const hidden = drained_nodes_total + drained_instances_total + service_notes_total - shown;
  if (shown === 0) return null;
  return (
    <section>
      <div class="heading">
        <h2>Out of traffic</h2>
      </div>
      <ul class="notes links" aria-label="Out of traffic">
        {drained_nodes.map(({ node, text }) => (
          <li key={node}>
            <a href={linkTo('nodes', node)}>Node {node}</a>: <bdi>{withLocalTimes(text)}</bdi>
          </li>
        ))}
        {drained_instances.map((each) => (
          <li key={`${each.service}/${each.id}`}>
            <DrainedText drained={each} />
          </li>
        ))}
        {service_notes.map(({ service, environment, text }) => (
          <li key={`${service} ${environment}`}>
            <a href={linkTo('services', service)}>{service}</a>
            <bdi>{text.startsWith(service) ? text.slice(service.length) : `: ${text}`}</bdi>
          </li>
        ))}
        {hidden > 0 && <li class="soft">and {count(hidden)} more</li>}
      </ul>
    </section>
  );
}
