import { useEffect, useState } from 'preact/hooks';
import { formatDuration } from '../../../shared/base/text/formats.ts';
import type { IdentityRecord } from '../../../shared/model/access/token-service.ts';
import { mayReadKey } from '../../../shared/model/keys/key-rights.ts';
import { lockDelayMsOf } from '../../../shared/replicated/keys/sessions.ts';
import { askConsul, readFailureText } from '../../consul/ask-consul.ts';
import { readablePrefixes } from '../../consul/key-rights.ts';
import { readSessions, type Session } from '../../consul/sessions.ts';
import { useRead } from '../../consul/use-read.ts';
import { Confirmation } from '../../parts/actions/confirmation.tsx';
import { failureText } from '../../parts/actions/failure-text.ts';
import { count } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';

/** The list has no pages, so the pause between two reads also grows by a millisecond for each session. */
const pauseMs = 2_000;

const shownSessions = 200;

interface SessionsProps {
  readonly identity: IdentityRecord;
  /** An id limits the list to that session. */
  readonly id: string | undefined;
}

export function Sessions({ identity, id }: SessionsProps) {
  return (
    <section>
      <div class="heading">
        <h2>Consul's sessions</h2>
        {id && (
          <a class="action" href={linkTo('locks')}>
            All sessions
          </a>
        )}
      </div>
      {readablePrefixes(identity).length > 0 ? (
        <SessionList key={id} identity={identity} id={id} />
      ) : (
        <p class="soft">To see the sessions, sign in with a token that has a right on keys.</p>
      )}
    </section>
  );
}

function SessionList({ identity, id }: SessionsProps) {
  const [read, readAgain] = useRead(() => readSessions(id));
  const { value: sessions, error } = read;
  useEffect(() => {
    if (!sessions && !error) return;
    const timer = setInterval(
      () => {
        if (document.hidden) return;
        clearInterval(timer);
        readAgain();
      },
      pauseMs + (sessions?.length ?? 0),
    );
    return () => clearInterval(timer);
  }, [read]);
  const [chosen, choose] = useState<Session | null>(null);
  const seesOnlyOwn = !id && !mayReadKey(identity, '');
  return (
    <>
      {!!error && <p class="bad">The sessions cannot be read. {readFailureText(error)}</p>}
      {sessions?.length === 0 && <p class="soft">{id ? 'This session has ended.' : 'No session is open.'}</p>}
      {!!sessions?.length && <Table sessions={sessions.slice(0, shownSessions)} onEnd={choose} />}
      {sessions && sessions.length > shownSessions && (
        <p class="soft">
          These are {shownSessions} of {count(sessions.length)} sessions. The page of a locked key links to its session.
        </p>
      )}
      {seesOnlyOwn && <p class="soft">You may not read all keys, so only your own sessions are listed.</p>}
      {chosen && (
        <Confirmation
          title={`End the session ${chosen.Name || chosen.ID}?`}
          effects={effectsOfEnding(chosen)}
          label="End session"
          isDestructive
          send={() => askConsul('PUT', `session/destroy/${chosen.ID}`).finally(readAgain)}
          explain={(thrown) => failureText(thrown, 'session')}
          onClose={() => choose(null)}
        />
      )}
    </>
  );
}

function checksOf({ NodeChecks, ServiceChecks }: Session): readonly string[] {
  return [...(NodeChecks ?? []), ...(ServiceChecks ?? []).map(({ ID }) => ID)];
}

function effectsOfEnding({ Behavior, LockDelay }: Session) {
  const isDeleting = Behavior === 'delete';
  const delayMs = lockDelayMsOf(LockDelay);
  const delay = delayMs > 0 ? `after ${formatDuration(delayMs / 1_000, 'exact')}` : 'at once';
  return [
    { text: `All keys that the session has locked are ${isDeleting ? 'deleted' : 'unlocked'}.`, isWarning: isDeleting },
    { text: `Another session can lock them ${delay}, even if the program has not stopped its work.`, isWarning: true },
  ];
}

interface TableProps {
  readonly sessions: readonly Session[];
  readonly onEnd: (session: Session) => void;
}

function Table({ sessions, onEnd }: TableProps) {
  const hasActions = sessions.some(({ ManifestRights }) => ManifestRights?.MayEnd);
  return (
    <table aria-label="Sessions">
      <thead>
        <tr>
          <th>Name</th>
          <th>Id</th>
          <th>Node</th>
          <th>TTL</th>
          <th>Checks</th>
          {hasActions && (
            <th>
              <span class="spoken">Action</span>
            </th>
          )}
        </tr>
      </thead>
      <tbody>
        {sessions.map((session) => (
          <tr key={session.ID}>
            <td class="text">{session.Name && <b>{session.Name}</b>}</td>
            <td class="text mono">{session.ID}</td>
            <td class="text" data-label="node">
              {session.Node}
            </td>
            <td data-label="TTL">{session.TTL || 'none'}</td>
            <td class="text" data-label="checks">
              {checksOf(session).join(', ') || 'none'}
            </td>
            {hasActions && (
              <td class="number">
                {session.ManifestRights?.MayEnd && (
                  <button type="button" class="action" aria-haspopup="dialog" onClick={() => onEnd(session)}>
                    End<span class="spoken"> {session.Name || session.ID}</span>
                  </button>
                )}
              </td>
            )}
          </tr>
        ))}
      </tbody>
    </table>
  );
}
