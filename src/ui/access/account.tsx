import { rightsText } from '../../model/tokens.ts';
import { state } from '../live/freshness.ts';
import { changeSession, gate, session } from './session.ts';
import './access.css';

/** For the top bar. */
export function Account() {
  if (!session.value) {
    const choose = () => {
      gate.value = { needs: 'choice', reason: null };
    };
    // Until a member has responded, it may require TLS.
    return (
      <button type="button" class="account action" disabled={state.value !== 'live'} onClick={choose}>
        Sign in
      </button>
    );
  }
  const { identity } = session.value;
  return (
    <p class="account">
      <span title={identity ? `${identity.name}: ${rightsText(identity)}` : undefined}>
        {identity?.name ?? 'Signed in'}
      </span>
      <button type="button" class="action" onClick={() => changeSession(null)}>
        Sign out
      </button>
    </p>
  );
}
