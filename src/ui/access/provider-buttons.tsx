import { useState } from 'preact/hooks';
import { errorText } from '../../base/text/error-text.ts';
import type { SignInProvider } from '../../model/access/sign-in.ts';
import { visitProvider } from './provider-sign-in.ts';

interface ProviderButtonsProps {
  readonly providers: readonly SignInProvider[];
  readonly onError: (message: string | null) => void;
}

const hostOf = ({ issuer }: SignInProvider): string => issuer.split('/')[2] ?? issuer;

/** Offers a button for each OpenID provider. */
export function ProviderButtons({ providers, onError }: ProviderButtonsProps) {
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
