import { useEffect, useState } from 'preact/hooks';
import { rightsText, type TokenChangeRecord, type TokenRecord } from '../../../shared/model/access/token-service.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { type AdminFailure, adminFailureOf } from '../../access/admin-error.ts';
import { askMember } from '../../access/ask-member.ts';
import { failureText } from '../../parts/actions/failure-text.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { clockTime, exactTime, inSeconds, Since, secondsUntil } from '../../parts/time.tsx';
import { counted } from '../../parts/words.ts';
import { NewToken } from './new-token.tsx';
import './tokens.css';

/** The audit logs each read, and the time of a token's last use changes at most once a minute. */
const readEveryMs = 60_000;

/** The page checks again after this time if a read has failed, or if the tab is hidden. */
const retryMs = 5_000;

const shownChanges = 20;

interface Shown {
  readonly tokens?: readonly TokenRecord[];
  readonly changes?: readonly TokenChangeRecord[];
  readonly error?: AdminFailure;
}

/** Polls the tokens and their changes. @returns the data, and a function that reads it again at once */
function useTokens(): readonly [Shown, () => void] {
  const [shown, show] = useState<Shown>({});
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    let isWanted = true;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const get = (path: string, field: keyof Shown) => askMember<Shown>({ method: 'GET', path, returns: [field] });
    const read = async () => {
      let pauseMs = retryMs;
      try {
        if (!document.hidden) {
          const [list, history] = await Promise.all([
            get('/v1/tokens', 'tokens'),
            get('/v1/history/tokens', 'changes'),
          ]);
          if (isWanted) show({ ...list, ...history });
          pauseMs = readEveryMs;
        }
      } catch (error) {
        if (isWanted) show({ error: adminFailureOf(error) });
        if (error instanceof RegistryError && !error.retryable) return;
      }
      if (isWanted) timer = setTimeout(read, pauseMs);
    };
    void read();
    return () => {
      isWanted = false;
      clearTimeout(timer);
    };
  }, [reloads]);
  return [shown, () => setReloads((before) => before + 1)];
}

export default function Tokens() {
  const [{ tokens, changes = [], error }, readAgain] = useTokens();
  const [failure, setFailure] = useState<string | null>(null);
  const remove = (name: string) => {
    if (!confirm(`Delete the token "${name}"? Whoever uses it loses access at once.`)) return;
    setFailure(null);
    askMember({ method: 'DELETE', path: `/v1/tokens/${name}` })
      .catch((thrown) => setFailure(failureText(thrown, 'token')))
      .finally(readAgain);
  };
  if (!tokens && !error) return <Loading />;
  return (
    <div class="tokens">
      <h1>{tokens ? counted(tokens.length, 'token') : 'The tokens cannot be read.'}</h1>
      <p class="bad" role="alert">
        {error?.text ?? failure}
      </p>
      {error?.canRetry && (
        <button type="button" class="action" onClick={readAgain}>
          Refresh
        </button>
      )}
      {!!tokens?.length && <TokenTable tokens={tokens} onDelete={remove} />}
      <div class="columns">
        {/* This component stays after a failed read, because it may be showing the only copy of a new secret. */}
        <NewToken isPossible={!!tokens} onChange={readAgain} />
        {changes.length > 0 && <Changes changes={changes.slice(0, shownChanges)} />}
      </div>
    </div>
  );
}

function Expiry({ time }: { readonly time: string }) {
  const seconds = secondsUntil(time);
  return (
    <time class={seconds > 0 ? '' : 'bad'} dateTime={time} title={exactTime(time)}>
      {seconds > 0 ? inSeconds(seconds) : 'expired'}
    </time>
  );
}

interface TokenTableProps {
  readonly tokens: readonly TokenRecord[];
  readonly onDelete: (name: string) => void;
}

function TokenTable({ tokens, onDelete }: TokenTableProps) {
  return (
    <table aria-label="Tokens">
      <thead>
        <tr>
          <th>Name</th>
          <th>Rights</th>
          <th>Expires</th>
          <th>Last use</th>
          <th class="wide">Created</th>
          <th>
            <span class="spoken">Action</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {tokens.map((token) => (
          <tr key={token.name}>
            <td class="text">{token.name}</td>
            <td class="text">{rightsText(token)}</td>
            <td>{token.expires_at ? <Expiry time={token.expires_at} /> : 'never'}</td>
            <td>{token.last_used_at ? <Since time={token.last_used_at} suffix=" ago" /> : 'never'}</td>
            <td class="wide text soft">
              <Since time={token.created_at} suffix=" ago" /> by {token.created_by}
            </td>
            <td class="number">
              <button type="button" class="action" onClick={() => onDelete(token.name)}>
                Delete<span class="spoken"> {token.name}</span>
              </button>
            </td>
          </tr>
        ))}
      </tbody>
    </table>
  );
}

function Changes({ changes }: { readonly changes: readonly TokenChangeRecord[] }) {
  return (
    <section>
      <div class="heading">
        <h2>Latest changes</h2>
      </div>
      <ol>
        {changes.map((change) => (
          <li key={`${change.at} ${change.type} ${change.name}`}>
            <time class="soft" dateTime={change.at} title={exactTime(change.at)}>
              {clockTime(change.at)}
            </time>
            <span>
              <b>{change.name}</b> ({rightsText(change)}) {change.type} <span class="soft">by {change.actor}</span>
            </span>
          </li>
        ))}
      </ol>
    </section>
  );
}
