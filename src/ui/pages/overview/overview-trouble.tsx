import type { TroubleClause } from '../../../model/trouble.ts';
import { classOfName } from '../../parts/short-name.tsx';
import { isOutage } from '../../parts/shown-verdict.ts';
import { linkTo } from '../../route.ts';

/** Shows the sentence of `status` that names the services in trouble. */
export function Trouble({ clauses }: { readonly clauses: readonly TroubleClause[] }) {
  return clauses.map(({ service, problem, text }, i) => (
    <span key={i} class={problem && isOutage(problem) ? 'bad' : 'warn'}>
      {service && (
        <a class={classOfName(service)} href={linkTo('services', service)}>
          {service}
        </a>
      )}
      {text}
    </span>
  ));
}
