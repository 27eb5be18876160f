import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { SignInProvider } from '../../shared/model/access/sign-in.ts';
import { allowsAnonymous, signIn } from './ask-member.ts';
import { listProviders, returnFromProvider, visitProvider } from './provider-sign-in.ts';
import { changeSession, gate, session } from './session.ts';
import { useResponse } from './use-response.ts';
import './access.css';

/** Replaces the whole page with the sign-in form, or with a notice that the registry requires TLS. */
export default function Gate() {
  const shown = gate.value;
  if (!shown) return null;
  return (
    <main class="gate">
      {shown.needs === 'exchange' ? (
        <Exchange response={shown.response} />
      ) : shown.needs === 'tls' ? (
        <NeedsTls />
      ) : (
        <SignIn reason={shown.reason} isChoice={shown.needs === 'choice'} />
      )}
    </main>
  );
}

function Exchange({ response }: { readonly response: string }) {
  useEffect(() => {
    returnFromProvider(response).catch((thrown) => {
      gate.value = { needs: 'choice', reason: errorText(thrown) };
    });
  }, [response]);
  return <h1>Signing in…</h1>;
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
            If your browser does not trust the certificate, ask an admin for a gateway that has a certificate from your
            organisation's CA in <code>--tls-cert</code>.
          </p>
          <p class="warn">
            Import the cluster's own CA (<code>chora-manifest ca</code>) only into a separate browser profile. Anybody
            who has the cluster secret can pose as any website to a browser that trusts this CA.
          </p>
        </>
      )}
    </>
  );
}

function SignIn({ reason, isChoice }: { readonly reason: string | null; readonly isChoice: boolean }) {
  const field = useRef<HTMLInputElement>(null);
  const [error, setError] = useState(reason);
  const providers = useResponse('providers', listProviders);
  const isOpenToAll = useResponse(isChoice && !session.value ? 'anonymous' : null, allowsAnonymous);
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
      {error && (
        <p class="bad" role="alert">
          {error}
        </p>
      )}
      {!!providers?.length && <ProviderButtons providers={providers} onError={setError} />}
      <label class="field">
        Token
        {/* The field has no name, so that no browser can put the token into a URL. */}
        <input ref={field} type="password" autocomplete="off" required />
      </label>
      <div class="buttons">
        <button type="submit" class="button">
          Sign in
        </button>
        {isChoice && (session.value || isOpenToAll) && (
          <button type="button" class="action" onClick={() => changeSession(session.value)}>
            {session.value ? 'Stay signed in' : 'Continue without a token'}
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

interface ProviderButtonsProps {
  readonly providers: readonly SignInProvider[];
  readonly onError: (message: string | null) => void;
}

const hostOf = ({ issuer }: SignInProvider): string => issuer.split('/')[2] ?? issuer;

/** Offers a button for each OpenID provider. */
function ProviderButtons({ providers, onError }: ProviderButtonsProps) {
  const [isBusy, setBusy] = useState(false);
  const visit = (provider: SignInProvider) => {
    if (isBusy) return;
    onError(null);
    setBusy(true);
    visitProvider(provider)
      .catch((thrown) => onError(errorText(thrown)))
      .finally(() => setBusy(false));
  };
  // The host names a provider well enough, unless several realms or clients share it.
  const nameOf = (provider: SignInProvider): string =>
    providers.some((other) => other !== provider && hostOf(other) === hostOf(provider))
      ? `${provider.issuer.replace(/^\w+:\/\//, '')} (${provider.client_id})`
      : hostOf(provider);
  return (
    <>
      {providers.map((provider) => (
        <button
          key={nameOf(provider)}
          type="button"
          class="button provider"
          aria-disabled={isBusy}
          onClick={() => visit(provider)}
        >
          Continue with {nameOf(provider)}
        </button>
      ))}
      <p class="soft">Or paste a token.</p>
    </>
  );
}
