import { useState } from 'preact/hooks';
import { obstacleFor } from '../../../shared/model/access/write-rights.ts';
import type { LocksPage } from '../../../shared/model/locks/lock-service.ts';
import type { LockRecord } from '../../../shared/replicated/locks/locks.ts';
import { useView } from '../../live/use-view.ts';
import { useIdentity } from '../../parts/actions/rights.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { Since } from '../../parts/time.tsx';
import { count, counted } from '../../parts/words.ts';
import { linkTo, type PageRoute } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import { lockText, RevokeDialog } from './revoke-dialog.tsx';
import { Sessions } from './sessions.tsx';
import './locks.css';

/** Claims do not change the revision, so the page reads the locks again at this interval. */
const locksEveryMs = 1_000;

const Locks: PageComponent = ({ query }) => {
  const { name, cursor } = query;
  const { value: page, error } = useView('locks', [{ name, cursor }], locksEveryMs);
  const identity = useIdentity();
  const [chosen, choose] = useState<LockRecord | null>(null);
  // If the rights are unknown, the button is offered, and the confirmation shows a refusal.
  const mayRevoke = (lock: LockRecord) =>
    identity === null ||
    (identity !== undefined && !obstacleFor(identity, lock.name, lock.environment, lock.holder?.node));
  if (error) return <h1>{`Cannot show the locks: ${error.message}`}</h1>;
  if (!page) return <Loading />;
  return (
    <div class="locks">
      <Headline page={page} query={query} />
      {page.locks.length > 0 && <Table locks={page.locks} mayRevoke={mayRevoke} onRevoke={choose} />}
      <p class="buttons">
        {(name || cursor) && (
          <a class="action" href={linkTo('locks')}>
            All locks
          </a>
        )}
        {page.next !== null && (
          <a class="action" href={linkTo('locks', null, { name, cursor: page.next })}>
            Next page
          </a>
        )}
      </p>
      {identity && <Sessions identity={identity} id={query.session} />}
      {chosen && <RevokeDialog chosen={chosen} locks={page.locks} onClose={() => choose(null)} />}
    </div>
  );
};

export default Locks;

function Headline({ page, query }: { readonly page: LocksPage; readonly query: PageRoute['query'] }) {
  const { total } = page;
  const subject = total === 0 ? 'No lock' : counted(total, 'lock');
  const filters = query.name ? ` named ${query.name}` : '';
  return (
    <PageTitle showsAge headline={`${subject}${filters} ${total > 1 ? 'are' : 'is'} in use.`}>
      A lock is listed while a client holds it or waits for it, for example with{' '}
      <code>chora-manifest lock NAME -- COMMAND</code>. Locks on Consul's keys belong to sessions.
    </PageTitle>
  );
}

interface TableProps {
  readonly locks: readonly LockRecord[];
  readonly mayRevoke: (lock: LockRecord) => boolean;
  readonly onRevoke: (lock: LockRecord) => void;
}

function Table({ locks, mayRevoke, onRevoke }: TableProps) {
  const hasActions = locks.some(mayRevoke);
  const hasEnvironments = locks.some(({ environment }) => environment);
  return (
    <table aria-label="Locks">
      <thead>
        <tr>
          <th>Lock</th>
          {hasEnvironments && <th>Environment</th>}
          <th>Holder</th>
          <th class="number">Held for</th>
          <th class="number">Fencing token</th>
          <th>Waiting</th>
          {hasActions && (
            <th>
              <span class="spoken">Action</span>
            </th>
          )}
        </tr>
      </thead>
      <tbody>
        {locks.map((lock) => {
          const { name, environment, holder, waiting, next } = lock;
          return (
            <tr key={`${name} ${environment}`}>
              <td class="text">
                <b>{name}</b>
              </td>
              {hasEnvironments && <td>{environment ?? 'all'}</td>}
              <td class="text">
                {holder ? <bdi>{holder.owner}</bdi> : <span class="warn">none in the pause after a restore</span>}
                {holder?.revoked && <span class="warn"> (revoked)</span>}
              </td>
              <td class="number" data-label="held for">
                {holder && <Since time={holder.since} />}
              </td>
              <td class="number mono" data-label="token">
                {holder?.fencing_token}
              </td>
              <td class="text" data-label="waiting">
                {count(waiting)}
                <span class="soft">
                  {next.map((owner, i) => [i > 0 ? ', ' : ': ', <bdi key={i}>{owner}</bdi>])}
                  {waiting > next.length && ` and ${count(waiting - next.length)} more`}
                </span>
              </td>
              {hasActions && (
                <td class="number">
                  {holder && !holder.revoked && mayRevoke(lock) && (
                    <button type="button" class="action" aria-haspopup="dialog" onClick={() => onRevoke(lock)}>
                      Revoke<span class="spoken"> {lockText(lock)}</span>
                    </button>
                  )}
                </td>
              )}
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}
