import type {
  SignInCallback,
  SignInProvider,
  SignInRequest,
  StartedSignIn,
} from '../../../shared/model/access/sign-in.ts';

export interface ConfiguredProvider extends SignInProvider {
  readonly scopes: readonly string[];
  /** The audiences of the rules that name this client. */
  readonly audiences: readonly string[];
}

/** Runs the authorization code flow of OpenID Connect for the web UI. Both methods throw a `RegistryError`. */
export interface SignInService {
  readonly providers: readonly ConfiguredProvider[];
  start(request: SignInRequest): Promise<StartedSignIn>;
  /** Exchanges the code, and returns the ID token. The token gets its rights like any other JWT, when it is used. */
  finish(callback: SignInCallback): Promise<string>;
}
