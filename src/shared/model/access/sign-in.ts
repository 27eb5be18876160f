/** This file has the messages with which the web UI signs a person in at an OpenID provider (docs/sign-in.md). */

/** A client that is registered at an OpenID provider. */
export interface SignInProvider {
  readonly issuer: string;
  readonly client_id: string;
}

export interface SignInRequest extends SignInProvider {
  /** The address of the web UI, to which the provider returns the browser. */
  readonly redirect_uri: string;
  /** Whether the provider must ask for credentials even if the person is still signed in there. */
  readonly asks_again?: boolean | undefined;
}

/** The browser tab keeps this while it visits the provider. Members keep nothing, so any member can finish the sign-in. */
export interface SignInAttempt extends SignInProvider {
  readonly redirect_uri: string;
  readonly state: string;
  readonly nonce: string;
  readonly code_verifier: string;
}

export interface StartedSignIn {
  /** The page of the provider that the browser must open. */
  readonly url: string;
  readonly attempt: SignInAttempt;
}

export interface SignInCallback {
  readonly attempt: SignInAttempt;
  /** The query string with which the provider returned the browser. */
  readonly response: string;
}
