import { formatList } from '../../../shared/base/text/formats.ts';
import { type Explanation, listRows } from '../../../shared/model/causes/explanation.ts';
import type { Problem } from '../../../shared/model/overview.ts';
import { reportText } from '../../parts/report-text.tsx';
import { Links } from '../../parts/short-name.tsx';
import { shownVerdict } from '../../parts/shown-verdict.ts';
import { clockTime, exactTime, secondsSince } from '../../parts/time.tsx';
import { count } from '../../parts/words.ts';
import './sections.css';

/** The page explains an outage for this long after its end, so that the morning shift sees what happened at night. */
const recentSeconds = 24 * 3_600;

const shownAffected = 12;

export interface WhyProps {
  readonly explanation: Explanation;
  readonly problem: Problem | undefined;
}

/** Shows the current facts about a service and its recent outage, as `chora-manifest why` does. */
export function Why({ explanation, problem }: WhyProps) {
  const { began_at, ended_at, cause, verdict, current_facts, affected, statements, changes } = explanation;
  // The page shows the verdict and the advice in other places.
  const lines = statements?.filter(({ kind }) => kind !== 'verdict' && kind !== 'advice') ?? [];
  // An outage has no start if it began before the history.
  const lasts = problem !== undefined || Boolean(!ended_at && (began_at || cause));
  const isRecent = ended_at !== undefined && secondsSince(ended_at) < recentSeconds;
  if (lines.length === 0 || !(lasts || isRecent || current_facts || (changes && !ended_at))) return null;
  // An explanation begins with the first failure of a crash loop, but the heading dates the problem as the overview does.
  const since = problem?.since ?? (lasts && !ended_at ? began_at : undefined);
  const isBad = verdict && shownVerdict(verdict).colour === 'bad';
  return (
    <section class={`why links ${lasts ? 'lasting' : ''} ${isBad ? 'severe' : ''}`}>
      <h2>
        {lasts ? 'Why' : isRecent ? 'Last outage' : 'Notes'}
        {since && (
          <time class="soft" dateTime={since} title={exactTime(since)}>
            {` · since ${clockTime(since)}`}
          </time>
        )}
      </h2>
      {lines.map((line, i) => (
        <p key={i}>
          <bdi>{reportText(line)}</bdi>
        </p>
      ))}
      <Changes explanation={explanation} />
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

function Changes({ explanation }: Pick<WhyProps, 'explanation'>) {
  const [rows, since] = [listRows(explanation), explanation.more_changes_since];
  if (rows.length === 0) return null;
  return (
    <table>
      {since && <caption class="soft">The timeline has more changes since {clockTime(since)}.</caption>}
      <thead>
        <tr>
          {['Time', 'Subject', 'By', 'Change'].map((title) => (
            <th key={title}>{title}</th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map(({ at, until = at, subject, actors = [], text }, i) => (
          <tr key={i}>
            {[[...new Set([at, until].map(clockTime))].join('–'), subject, formatList(actors, { most: 1 }), text].map(
              (cell, column) => (
                <td key={column} class="text">
                  <bdi>{cell}</bdi>
                </td>
              ),
            )}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
