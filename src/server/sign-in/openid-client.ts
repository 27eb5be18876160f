import type { JWTPayload } from 'jose';
import * as oauth from 'oauth4webapi';
import type { Logger } from 'pino';
import { errorText } from '../../shared/base/text/error-text.ts';
import { shortLine } from '../../shared/base/text/printable.ts';
import type { SignInCallback, SignInRequest, StartedSignIn } from '../../shared/model/access/sign-in.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { ConfiguredProvider } from '../api/sign-in/sign-in-service.ts';
import { readSavedFile } from '../config/saved-file.ts';
import { isSafeUrl, type JwtIssuer } from '../config/security/jwt-issuers.ts';
import { explainSignInFailure, isClientRejected } from './provider-errors.ts';
import { fetchFromProvider, type ProviderRequest } from './provider-fetch.ts';

/**
 * Anybody can start a sign-in, so the provider's configuration is requested at most this often. The time is short, so
 * that a provider that is down causes a message in the web UI, and not the error page of the browser.
 */
const keepConfigurationMs = 2_000;

/** The clock of a provider may differ from this member's clock by this much. */
const clockToleranceSeconds = 60;

export interface ClientFiles {
  readonly 'client-secret-file': string | undefined;
  readonly 'ca-file': string | undefined;
}

/** Adds claims from UserInfo to an ID token. `rules` are the rules of one client, and `signed` are the claims of the ID token. */
export interface UserInfoTokens {
  lacksClaims(rules: readonly JwtIssuer[], signed: JWTPayload): boolean;
  append(idToken: string, rules: readonly JwtIssuer[], signed: JWTPayload, userInfo: JWTPayload): string;
}

/** Runs the authorization code flow with PKCE for one client at one provider. It keeps nothing about a sign-in. */
export class OpenIdClient {
  readonly provider: ConfiguredProvider;
  readonly #files: ClientFiles;
  readonly #client: oauth.Client;
  readonly #rules: readonly JwtIssuer[];
  readonly #tokens: UserInfoTokens;
  readonly #logger: Logger;
  readonly #requestOptions = {
    // `fetchFromProvider` allows http:// only on loopback.
    [oauth.allowInsecureRequests]: true,
    [oauth.customFetch]: (url: string, request: ProviderRequest) =>
      fetchFromProvider(url, request, this.#read('ca-file')),
  };
  #configuration: Promise<oauth.AuthorizationServer> | null = null;

  constructor(
    provider: ConfiguredProvider,
    files: ClientFiles,
    rules: readonly JwtIssuer[],
    tokens: UserInfoTokens,
    logger: Logger,
  ) {
    this.provider = provider;
    this.#files = files;
    this.#client = { client_id: provider.client_id, [oauth.clockTolerance]: clockToleranceSeconds };
    this.#rules = rules;
    this.#tokens = tokens;
    this.#logger = logger;
  }

  async start({ redirect_uri, asks_again }: SignInRequest): Promise<StartedSignIn> {
    const { issuer, client_id, scopes } = this.provider;
    const url = new URL((await this.#discover()).authorization_endpoint ?? '');
    const state = oauth.generateRandomState();
    const nonce = oauth.generateRandomNonce();
    const code_verifier = oauth.generateRandomCodeVerifier();
    const parameters = {
      response_type: 'code',
      client_id,
      redirect_uri,
      scope: scopes.join(' '),
      state,
      nonce,
      code_challenge: await oauth.calculatePKCECodeChallenge(code_verifier),
      code_challenge_method: 'S256',
      ...(asks_again && { prompt: 'login' }),
    };
    for (const [name, value] of Object.entries(parameters)) url.searchParams.set(name, value);
    return { url: url.href, attempt: { issuer, client_id, redirect_uri, state, nonce, code_verifier } };
  }

  async finish(callback: SignInCallback): Promise<string> {
    const server = await this.#discover();
    const [usual, other] = this.#authenticationsAt(server);
    try {
      return await this.#exchange(server, usual, callback).catch((error: unknown) => {
        if (other && isClientRejected(error)) return this.#exchange(server, other, callback);
        throw error;
      });
    } catch (error) {
      throw explainSignInFailure(error);
    }
  }

  async #exchange(
    server: oauth.AuthorizationServer,
    authentication: oauth.ClientAuth,
    { attempt: { redirect_uri, state, nonce, code_verifier }, response }: SignInCallback,
  ): Promise<string> {
    const client = this.#client;
    const parameters = oauth.validateAuthResponse(server, client, new URLSearchParams(response), state);
    const granted = await oauth.authorizationCodeGrantRequest(
      server,
      client,
      authentication,
      parameters,
      redirect_uri,
      code_verifier,
      this.#requestOptions,
    );
    const expected = { expectedNonce: nonce, requireIdToken: true };
    return this.#withUserInfo(server, await oauth.processAuthorizationCodeResponse(server, client, granted, expected));
  }

  /**
   * Returns the ID token, with the claims from UserInfo if the rules need claims that the ID token lacks. A failure of
   * UserInfo does not end the sign-in, because the ID token alone can match a rule.
   */
  async #withUserInfo(server: oauth.AuthorizationServer, granted: oauth.TokenEndpointResponse): Promise<string> {
    const idToken = granted.id_token as string;
    const signed = oauth.getValidatedIdTokenClaims(granted) as oauth.IDToken;
    if (!server.userinfo_endpoint || !this.#tokens.lacksClaims(this.#rules, signed)) return idToken;
    try {
      const response = await oauth.userInfoRequest(server, this.#client, granted.access_token, this.#requestOptions);
      // The library refuses a response about another subject.
      const userInfo = await oauth.processUserInfoResponse(server, this.#client, signed.sub, response);
      return this.#tokens.append(idToken, this.#rules, signed, userInfo);
    } catch (error) {
      const facts = { issuer: server.issuer, reason: shortLine(errorText(error), 500) };
      this.#logger.warn(facts, 'cannot read UserInfo; the sign-in has only the claims of the ID token');
      return idToken;
    }
  }

  /**
   * Returns the ways to send the client secret, in the order in which they are tried. A provider can list both the header
   * and the body, and yet accept only one of them from this client.
   */
  #authenticationsAt(server: oauth.AuthorizationServer): readonly [oauth.ClientAuth, oauth.ClientAuth?] {
    const secret = this.#read('client-secret-file');
    if (secret === undefined) return [oauth.None()];
    const methods = server.token_endpoint_auth_methods_supported;
    const isBodyOnly = Array.isArray(methods) && !methods.includes('client_secret_basic');
    const inBody = oauth.ClientSecretPost(secret);
    return isBodyOnly ? [inBody] : [oauth.ClientSecretBasic(secret), inBody];
  }

  #discover(): Promise<oauth.AuthorizationServer> {
    const forget = () => {
      this.#configuration = null;
    };
    this.#configuration ??= this.#requestConfiguration().finally(() => setTimeout(forget, keepConfigurationMs).unref());
    return this.#configuration;
  }

  async #requestConfiguration(): Promise<oauth.AuthorizationServer> {
    const { issuer } = this.provider;
    try {
      const url = new URL(issuer);
      const server = await oauth.processDiscoveryResponse(url, await oauth.discoveryRequest(url, this.#requestOptions));
      // The library ignores a slash at the end, but the issuer of a token must match exactly.
      if (server.issuer !== issuer) throw new Error(`it names the issuer "${server.issuer}"`);
      // The browser opens the authorization endpoint, so an address such as `javascript:…` must never pass.
      for (const field of ['authorization_endpoint', 'token_endpoint'] as const) {
        if (!isSafeUrl(String(server[field]))) throw new Error(`${field} is not an https:// URL`);
      }
      return server;
    } catch (error) {
      if (error instanceof RegistryError) throw error;
      throw new RegistryError(
        'service_unavailable',
        `${issuer} has no usable OpenID configuration (${shortLine(errorText(error), 300)}). An admin must check "issuer" in jwt-issuers.`,
      );
    }
  }

  /** Reads a file at each use, so that a new secret needs no restart. Only the log names the path of the file. */
  #read(option: keyof ClientFiles): string | undefined {
    const file = this.#files[option];
    if (file === undefined) return undefined;
    try {
      const text = readSavedFile(file).trim();
      if (text === '') throw new Error('the file is empty');
      return text;
    } catch (error) {
      this.#logger.warn({ file, reason: errorText(error) }, `cannot read the ${option} of jwt-issuers for a sign-in`);
      const message = `The member cannot read the "${option}" of jwt-issuers. An admin finds the reason in its log.`;
      throw new RegistryError('service_unavailable', message);
    }
  }
}
