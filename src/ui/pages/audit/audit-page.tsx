import { useEffect, useState } from 'preact/hooks';
import type { AuditEntry, AuditPage } from '../../../shared/model/access/audit-service.ts';
import { type AdminFailure, adminFailureOf } from '../../access/admin-error.ts';
import { askMember } from '../../access/ask-member.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { clockTime, exactTime } from '../../parts/time.tsx';
import { count } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import './audit.css';

/** The page does not poll, because each read of the audit is itself an admin operation that the audit records. */
const Audit: PageComponent = ({ query: { before } }) => {
  const [shown, show] = useState<{ readonly page?: AuditPage; readonly error?: AdminFailure } | null>(null);
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    let isWanted = true;
    const query = new URLSearchParams(before === undefined ? {} : { before });
    void askMember<AuditPage>({ method: 'GET', path: '/v1/audit', query, returns: ['entries'] })
      .then(
        (page) => ({ page }),
        (error) => ({ error: adminFailureOf(error) }),
      )
      .then((result) => isWanted && show(result));
    return () => {
      isWanted = false;
    };
  }, [before, reloads]);
  if (!shown) return <Loading />;
  const { page, error } = shown;
  return (
    <div class="audit">
      {page ? (
        <PageTitle headline="Audit">
          Admin operations, backups, revoked locks and deleted folders, the latest first
        </PageTitle>
      ) : (
        <>
          <h1>The audit cannot be read.</h1>
          <p class="bad" role="alert">
            {error?.text}
          </p>
        </>
      )}
      <p class="buttons">
        {(page || error?.canRetry) && (
          <button type="button" class="action" onClick={() => setReloads(reloads + 1)}>
            Refresh
          </button>
        )}
        {before !== undefined && (
          <a class="action" href={linkTo('audit')}>
            Latest entries
          </a>
        )}
        {page?.next !== undefined && (
          <a class="action" href={linkTo('audit', null, { before: String(page.next) })}>
            Older entries
          </a>
        )}
      </p>
      {page?.entries.length === 0 && <p class="soft">There are no entries.</p>}
      {!!page?.entries.length && <Entries entries={page.entries} />}
    </div>
  );
};

export default Audit;

const resultClasses = { done: '', failed: 'warn', refused: 'bad' } as const;

function Entries({ entries }: { readonly entries: readonly AuditEntry[] }) {
  return (
    <table aria-label="Audit">
      <thead>
        <tr>
          <th>Time</th>
          <th>Identity</th>
          <th>Operation</th>
          <th>Target</th>
          <th>Result</th>
          <th>Address</th>
          <th class="wide">Member</th>
        </tr>
      </thead>
      <tbody>
        {entries.map((entry) => (
          <tr key={entry.number}>
            <td class="soft">
              <time dateTime={entry.at} title={exactTime(entry.at)}>
                {clockTime(entry.at)}
              </time>
            </td>
            <td class="text">{entry.identity}</td>
            <td class="text">
              {entry.operation}
              {entry.count > 1 && <span class="soft"> ({count(entry.count)} times)</span>}
            </td>
            <td class="text">{entry.target}</td>
            <td class={`text ${resultClasses[entry.result]}`}>
              {entry.result}
              {entry.error && ` (${entry.error})`}
            </td>
            <td class="text soft">{entry.address}</td>
            <td class="wide soft">{entry.member}</td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}
