import type { Preview, ServiceNode } from '../../../shared/model/dependencies.ts';
import { instanceLabel } from '../../../shared/replicated/nodes/instance-names.ts';
import { useView } from '../../live/use-view.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { removalWord } from '../../parts/lists/removal-word.ts';
import { shownVerdict, verdictOfService } from '../../parts/shown-verdict.ts';
import { Since } from '../../parts/time.tsx';
import { counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import './previews.css';

/** Lists the previews. The oldest comes first, because it is the most likely to have been forgotten. */
const PreviewsPage: PageComponent = () => {
  const { value: graph, error } = useView('dependencies', []);
  if (error) return <h1>{`Cannot show the previews: ${error.message}`}</h1>;
  if (!graph) return <Loading />;
  const previews = (graph.previews ?? []).toSorted((one, other) => Date.parse(one.since) - Date.parse(other.since));
  const headline = previews.length > 0 ? `${counted(previews.length, 'preview')}.` : 'No preview has an instance.';
  return (
    <div class="previews">
      <PageTitle showsAge headline={headline}>
        A preview runs a few services itself, and borrows all others from its base.
      </PageTitle>
      {previews.length > 0 && (
        <table aria-label="Previews">
          <thead>
            <tr>
              <th>Preview</th>
              <th class="wide">Base</th>
              <th>Own services</th>
              <th class="number" title="The time since its oldest instance registered.">
                Age
              </th>
            </tr>
          </thead>
          <tbody>
            {previews.map((preview) => (
              <Row key={preview.environment} preview={preview} />
            ))}
          </tbody>
        </table>
      )}
    </div>
  );
};
export default PreviewsPage;

function Row({ preview: { environment, base, services, since } }: { readonly preview: Preview }) {
  return (
    <tr>
      <td>
        <a href={linkTo('graph', null, { environment })}>
          <b>{environment}</b>
        </a>
      </td>
      <td class="wide">{base}</td>
      <td class="links">
        {services.map((service, i) => [
          i > 0 && ', ',
          <OwnService key={service.name} service={service} environment={environment} />,
        ])}
      </td>
      <td class="number">
        <Since time={since} />
      </td>
    </tr>
  );
}

function OwnService({ service, environment }: { readonly service: ServiceNode; readonly environment: string }) {
  const verdict = verdictOfService(service);
  const { text, colour } = shownVerdict(verdict);
  const query = { services: [service.name], environment, limit: 1 };
  const last = useView('history', service.instances === 0 ? [query] : null).value?.changes[0];
  return (
    <>
      <a href={linkTo('services', service.name, { environment })}>{service.name}</a>
      {verdict.state !== 'up' && (
        <span class={colour}>
          {' '}
          ({text}
          {last && `: ${instanceLabel(last.record)} ${removalWord(last)}`})
        </span>
      )}
    </>
  );
}
