import { identityText } from '../../shared/model/access/token-service.ts';
import { state } from '../live/freshness.ts';
import { gate, session, signOut } from './session.ts';
import './access.css';

/** Shows the name of the signed-in token or person in the top bar, with a button to sign in or out. */
export function AccountMenu() {
  if (!session.value) {
    const choose = () => {
      gate.value = { needs: 'choice', reason: null };
    };
    // The button is disabled until a member responds. That member may require TLS, and nobody should enter a token
    // before this is known.
    return (
      <button type="button" class="account action" disabled={state.value !== 'live'} onClick={choose}>
        Sign in
      </button>
    );
  }
  const { identity } = session.value;
  return (
    <p class="account">
      <span title={`${identity.name}: ${identityText(identity)}`}>{identity.name}</span>
      <button type="button" class="action" onClick={signOut}>
        Sign out
      </button>
    </p>
  );
}
