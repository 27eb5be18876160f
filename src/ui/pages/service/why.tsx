import type { Explanation } from '../../../shared/model/causes/explanation.ts';
import { reportText } from '../../parts/report-text.tsx';
import { Links } from '../../parts/short-name.tsx';
import { shownVerdict } from '../../parts/shown-verdict.ts';
import { clockTime, exactTime, secondsSince, withLocalTimes } from '../../parts/time.tsx';
import { count } from '../../parts/words.ts';
import { linesOf } from './why-lines.ts';
import './sections.css';

/** The page explains an outage for this long after its end, so that the morning shift sees what happened at night. */
const recentSeconds = 24 * 3_600;

const shownAffected = 12;

interface WhyProps {
  readonly explanation: Explanation;
  readonly hasProblem: boolean;
}

/** Shows the current facts about a service and its recent outage, as `chora-manifest why` does. */
export function Why({ explanation, hasProblem }: WhyProps) {
  const { began_at, ended_at, cause, verdict, current_facts, facts, affected } = explanation;
  const lines = linesOf(explanation);
  // An outage has no start if it began before the history.
  const lasts = hasProblem || Boolean(!ended_at && (began_at || cause));
  const isRecent = ended_at !== undefined && secondsSince(ended_at) < recentSeconds;
  if (lines.length === 0 || !(lasts || isRecent || current_facts)) return null;
  const isBad = verdict && shownVerdict(verdict).colour === 'bad';
  return (
    <section class={`why links ${lasts ? 'lasting' : ''} ${isBad ? 'severe' : ''}`}>
      <h2>
        {lasts ? 'Why' : isRecent ? 'Last outage' : 'Notes'}
        {lasts && began_at && !ended_at && (
          <time class="soft" dateTime={began_at} title={exactTime(began_at)}>
            {` · since ${clockTime(began_at)}`}
          </time>
        )}
      </h2>
      {lines.map((line, i) => (
        <p key={i}>
          <bdi>{reportText(line)}</bdi>
        </p>
      ))}
      {facts.length > 0 && <Events facts={facts} />}
      {affected.length > 0 && (
        <p>
          {'Affected: '}
          <Links page="services" names={affected.slice(0, shownAffected)} />
          {affected.length > shownAffected && ` and ${count(affected.length - shownAffected)} more`}
        </p>
      )}
    </section>
  );
}

/** The events repeat the facts above them with their times, so they are folded away. */
function Events({ facts }: Pick<Explanation, 'facts'>) {
  return (
    <details>
      <summary class="soft">Recorded events</summary>
      <ol>
        {facts.map(({ at, actor, text }, i) => (
          <li key={i}>
            <time class="soft" dateTime={at} title={exactTime(at)}>
              {clockTime(at)}
            </time>
            <span>
              <bdi>{withLocalTimes(text)}</bdi>
              {actor && !text.includes(actor) && <span class="soft"> By {actor}.</span>}
            </span>
          </li>
        ))}
      </ol>
    </details>
  );
}
