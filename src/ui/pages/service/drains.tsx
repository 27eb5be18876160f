import { type Verdict, verdictsOf } from '../../../shared/model/verdict.ts';
import { DrainedText } from '../../parts/drained-text.tsx';

/** Lists the restarts in progress, and the other drains of a service. */
export function DrainList({ verdict }: { readonly verdict: Verdict }) {
  const drained = verdictsOf(verdict).flatMap((each) => each.drained ?? []);
  if (drained.length === 0) return null;
  return (
    <section>
      <div class="heading">
        <h2>Restarts and drains</h2>
      </div>
      <ul class="notes links" aria-label="Restarts and drains">
        {drained.map((each) => (
          <li key={each.id}>
            <DrainedText drained={each} />
          </li>
        ))}
      </ul>
    </section>
  );
}
