import type { NotChecked } from '../../../shared/model/checks/not-checked.ts';
import { addCheckAdvice, describeNotChecked } from '../../../shared/model/checks/not-checked-texts.ts';
import type { Overview } from '../../../shared/model/overview.ts';
import { DrainedText } from '../../parts/drained-text.tsx';
import { NoteText, reportText } from '../../parts/report-text.tsx';
import { Links } from '../../parts/short-name.tsx';
import { count, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';

/** Lists what raises no alarm but must be seen, such as a forgotten drain or a large loss. */
export function Notes({ overview }: { readonly overview: Overview }) {
  const { drained_nodes = [], drained_instances = [], service_notes = [] } = overview;
  const { drained_nodes_total = 0, drained_instances_total = 0, service_notes_total = 0 } = overview;
  const { not_checked, previews_total } = overview;
  const shown = drained_nodes.length + drained_instances.length + service_notes.length;
  const hidden = drained_nodes_total + drained_instances_total + service_notes_total - shown;
  // The facts of a service already have its drains.
  const told = new Set(overview.problems.flatMap(({ service, facts }) => (facts ? service : [])));
  const drains = drained_instances.filter(({ service }) => !told.has(service));
  if (drained_nodes.length + drains.length + service_notes.length + hidden === 0 && !not_checked && !previews_total)
    return null;
  return (
    <section>
      <div class="heading">
        <h2>Notes</h2>
      </div>
      <ul class="notes links" aria-label="Notes">
        {drained_nodes.map(({ node, ...words }) => (
          <li key={node}>
            <a href={linkTo('nodes', node)}>Node {node}</a>: <bdi>{reportText(words)}</bdi>
          </li>
        ))}
        {drains.map((each) => (
          <li key={`${each.service}/${each.id}`}>
            <DrainedText drained={each} />
          </li>
        ))}
        {service_notes.map((note) => (
          <li key={`${note.service} ${note.environment}`}>
            <NoteText note={note} />
          </li>
        ))}
        {not_checked && <NotCheckedNote found={not_checked} />}
        {previews_total && (
          <li>
            <a href={linkTo('previews')}>{counted(previews_total, 'preview')}</a> {previews_total === 1 ? 'is' : 'are'}{' '}
            running.
          </li>
        )}
        {hidden > 0 && <li class="soft">and {count(hidden)} more</li>}
      </ul>
    </section>
  );
}

function NotCheckedNote({ found }: { readonly found: NotChecked }) {
  const more = found.services_total - found.services.length;
  return (
    <li>
      {describeNotChecked(found)}: <Links page="services" names={found.services} />
      {more > 0 && ` and ${count(more)} more`}. {addCheckAdvice}
    </li>
  );
}
