import { useRef } from 'preact/hooks';
import { useView } from '../../live/use-view.ts';
import { Icon } from '../../parts/icon.tsx';
import { reportText } from '../../parts/report-text.tsx';
import './sections.css';

interface LeadersProps {
  readonly name: string;
  /** If true, the text does not change, because that could move the rows below it away from the pointer. */
  readonly isHeld: boolean;
}

/** Says which instance leads a service in each environment, in the words of `chora-manifest why`. */
export function Leaders({ name, isHeld }: LeadersProps) {
  const { value: latest } = useView('why', [{ service: name }]);
  const shown = useRef(latest);
  if (!isHeld || !shown.current) shown.current = latest;
  const leaders = shown.current?.leaders;
  if (!leaders) return null;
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
