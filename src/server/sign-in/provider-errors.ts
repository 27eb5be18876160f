import * as oauth from 'oauth4webapi';
import { errorText } from '../../shared/base/text/error-text.ts';
import { shortLine } from '../../shared/base/text/printable.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';

const checkClient = 'An admin must check "client-id" and "client-secret-file" in jwt-issuers.';

/** The fixes for the error codes of OAuth (RFC 6749, sections 4.1.2.1 and 5.2). */
const fixes: ReadonlyMap<string, string> = new Map([
  ['access_denied', 'Sign in again and give your consent, or ask an admin of the provider for access to Manifest.'],
  ['invalid_client', checkClient],
  // Keycloak also sends this code for a wrong client secret.
  ['unauthorized_client', `${checkClient} The provider must also allow the authorization code flow for this client.`],
  ['invalid_scope', 'An admin must correct "scopes" in jwt-issuers.'],
  ['invalid_grant', 'The code has expired or was used before. Sign in again.'],
]);

/** Whether the provider has rejected the credentials of the client, and not the code. */
export function isClientRejected(error: unknown): boolean {
  return (
    error instanceof oauth.WWWAuthenticateChallengeError ||
    (error instanceof oauth.ResponseBodyError && error.error === 'invalid_client')
  );
}

/** Turns a failure of the code exchange into an error that tells the person the cause and the fix. */
export function explainSignInFailure(error: unknown): RegistryError {
  if (error instanceof RegistryError) return error;
  if (isClientRejected(error)) {
    return new RegistryError('forbidden', `The provider does not accept the credentials of Manifest. ${checkClient}`);
  }
  if (error instanceof oauth.AuthorizationResponseError || error instanceof oauth.ResponseBodyError) {
    const reason = shortLine([error.error, error.error_description].filter(Boolean).join(': '), 300);
    const fix = fixes.get(error.error) ?? 'Sign in again. If this lasts, show this message to an admin.';
    return new RegistryError('forbidden', `The provider refused the sign-in (${reason}). ${fix}`);
  }
  return new RegistryError(
    'forbidden',
    `The response of the provider is not valid for this sign-in (${shortLine(errorText(error), 300)}). Sign in again. If this lasts, show this message to an admin.`,
  );
}
