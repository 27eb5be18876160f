import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { errorText } from '../../base/text/error-text.ts';
import { signIn } from './ask-member.ts';
import { changeSession, gate } from './session.ts';
import './access.css';

/** Replaces the whole page with the sign-in form, or with a notice that the registry requires TLS. */
export default function Gate() {
  const { needs, reason = null } = gate.value ?? {};
  return (
    <main class="gate">
      {needs === 'tls' ? <NeedsTls /> : <SignIn reason={reason} isChoice={needs === 'choice'} />}
    </main>
  );
}

/**
 * Offers a link to the https address. A redirect could end at a certificate warning of the browser, which would not
 * tell the user what to do.
 */
function NeedsTls() {
  const url = location.href.replace(/^http:/, 'https:');
  return (
    <>
      <h1>This registry requires TLS.</h1>
      {location.protocol === 'https:' ? (
        <p>A proxy or gateway reaches it without TLS. Give that the https:// addresses of the members.</p>
      ) : (
        <>
          <a class="action" href={url}>
            Continue at https://{location.host}
          </a>
          <p class="soft">
            If your browser does not trust the certificate, import the CA that <code>chora-manifest ca</code> prints.
          </p>
        </>
      )}
    </>
  );
}

function SignIn({ reason, isChoice }: { readonly reason: string | null; readonly isChoice: boolean }) {
  const field = useRef<HTMLInputElement>(null);
  const [error, setError] = useState(reason);
  useLayoutEffect(() => field.current?.focus(), [error]);
  const submit = (event: Event) => {
    event.preventDefault();
    if (!field.current) return;
    const { value } = field.current;
    field.current.value = '';
    setError(null);
    signIn(value).catch((thrown) => setError(errorText(thrown)));
  };
  return (
    <form onSubmit={submit}>
      <h1>Sign in to Manifest</h1>
      {!isSecureContext && <p class="warn">This page has no TLS: others on the network can read your token.</p>}
      <label class="field">
        Token
        {/* The field has no name, so that no browser can put the token into a URL. */}
        <input ref={field} type="password" autocomplete="off" required />
      </label>
      {error && (
        <p class="bad" role="alert">
          {error}
        </p>
      )}
      <div class="buttons">
        <button type="submit" class="button">
          Sign in
        </button>
        {isChoice && (
          <button type="button" class="action" onClick={() => changeSession(null)}>
            Continue without a token
          </button>
        )}
      </div>
      <p class="soft">
        Ask an admin for a token. On the machine of a member, <code>chora-manifest member token</code> prints the admin
        token.
      </p>
    </form>
  );
}
