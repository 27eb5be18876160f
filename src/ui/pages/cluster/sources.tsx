import { useView } from '../../live/use-view.ts';
import { count, duration } from '../../parts/time.tsx';

/** The age of a source changes without a new revision, so the page reads the sources again at this interval. */
const sourcesEveryMs = 2_000;

const stateClasses = { current: '', behind: 'warn', stale: 'bad' } as const;

/** Lists the sources. It shows nothing if the cluster has none, or if the member's release does not know sources. */
export function Sources() {
  const { value: sources } = useView('sources', [], sourcesEveryMs);
  if (!sources?.length) return null;
  return (
    <section class="sources">
      <div class="heading">
        <h2>Sources</h2>
      </div>
      <table aria-label="Sources">
        <thead>
          <tr>
            <th>Source</th>
            <th class="wide">Kind</th>
            <th>State</th>
            <th>Holder</th>
            <th class="number">Instances</th>
            <th class="number">In sync</th>
          </tr>
        </thead>
        <tbody>
          {sources.map(({ name, kind, state, holder, instances, synced_at, age }) => (
            <tr key={name}>
              <td class="text">
                <b>{name}</b>
              </td>
              <td class="wide">{kind}</td>
              <td class={stateClasses[state]}>{state}</td>
              <td class="text">{holder === undefined ? <span class="warn">none</span> : <bdi>{holder}</bdi>}</td>
              <td class="number">{count(instances)}</td>
              <td class="number">{synced_at === null ? 'never' : `${duration(age)} ago`}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
}
