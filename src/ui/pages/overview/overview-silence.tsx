import type { Problem, Silence } from '../../../shared/model/overview.ts';
import { Icon } from '../../parts/icon.tsx';
import { Links } from '../../parts/short-name.tsx';
import { shownVerdict } from '../../parts/shown-verdict.ts';
import { Since } from '../../parts/time.tsx';
import { capitalised } from '../../parts/words.ts';
import { isListedIn } from './overview-words.ts';

interface SilenceProps {
  readonly silence: Silence;
  readonly problems: readonly Problem[];
}

/** Shows instances that fell silent together as one problem, and lists their services by verdict. */
export function SilenceText({ silence, problems }: SilenceProps) {
  const { text, since, silent_nodes } = silence;
  const affected = problems
    .filter(({ service }) => isListedIn(silence, service))
    .map((problem) => ({ service: problem.service, ...shownVerdict(problem.verdict) }));
  const colours = new Map(affected.map((each) => [each.text, each.colour]));
  return (
    <>
      <Icon name={affected[0]?.icon ?? 'unhealthy'} label="silent" />
      <div>
        <p>
          <b>Silence:</b> <bdi>{text}</bdi>
        </p>
        {silent_nodes && (
          <p class="links">
            Nodes: <Links page="nodes" names={silent_nodes} />
          </p>
        )}
        {[...colours].map(([verdict, colour]) => (
          <p key={verdict} class="links">
            <span class={colour}>{capitalised(verdict)}: </span>
            <Links page="services" names={affected.flatMap((each) => (each.text === verdict ? each.service : []))} />
          </p>
        ))}
      </div>
      <span class="history" />
      <div class="since">
        <Since time={since} />
      </div>
    </>
  );
}
