import type { Explanation } from '../../../shared/model/causes/explanation.ts';
import { Icon } from '../../parts/icon.tsx';
import { reportText } from '../../parts/report-text.tsx';
import './sections.css';

/** Says which instance leads a service, in the words of `chora-manifest why`. */
export function Leaders({ leaders }: { readonly leaders: NonNullable<Explanation['leaders']> }) {
  return (
    <ul class="leaders" aria-label="Leaders of this service">
      {leaders.map(({ environment = '', instance, ...words }) => (
        <li key={environment} class={instance ? '' : 'warn'}>
          <Icon name={instance ? 'leader' : 'unhealthy'} isNamed={false} />
          <bdi>{reportText(words)}</bdi>
        </li>
      ))}
    </ul>
  );
}
