import { setTimeout as sleep } from 'node:timers/promises';
import { createLocalJWKSet, type JWK, type LocalJWKSet } from 'jose';
import type { Logger } from 'pino';
import { watchExpiry } from '../../client/calls/expiry-warnings.ts';
import { readText } from '../../client/rest/requests.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { shortLine } from '../../shared/base/text/printable.ts';
import { datesAdvice } from '../../shared/base/trust.ts';
import type { IssuerState } from '../../shared/model/access/issuers.ts';
import { readSavedFile } from '../config/saved-file.ts';
import { writeSecretFile } from '../config/secret-writing.ts';
import { isSafeUrl, isUrl } from '../config/security/jwt-issuers.ts';
import type { KeySource } from '../config/security/key-sources.ts';
import { fetchFromIssuer, isOutage } from '../sign-in/issuer-fetch.ts';
import { parseJsonMap, parseSigningKeys } from './key-set.ts';

const refreshEveryMs = 60_000;

/** Anybody can send a token with an unknown key, so the issuer is asked at most this often. */
const minPauseMs = 1_000;

const fetchMs = 3_000;

/** One set of public keys. The last known keys stay valid while the issuer is down, even across a restart. */
export class IssuerKeys {
  /** The keys are `null` until they have been read once. */
  keys: LocalJWKSet | null = null;
  /** Whether the issuer was unreachable at the last request for its keys. */
  isDown = false;
  /** How often the keys have changed. */
  changes = 0;
  readonly #issuer: KeySource;
  readonly #copyFile: string | null;
  readonly #logger: Logger;
  readonly #closing = new AbortController();
  readonly #secretFiles: readonly string[];
  #lacksSecret = false;
  readonly #timer = setInterval(() => void this.refresh(), refreshEveryMs).unref();
  #text = '';
  #problem: string | null = null;
  #published = new Set<string>();
  #refreshing: Promise<void> | null = null;
  #pause = Promise.resolve();

  /** @param secretFiles the client secrets for this issuer, which are checked with each renewal of the keys */
  constructor(issuer: KeySource, copyFile: string | null, logger: Logger, secretFiles: readonly string[] = []) {
    this.#secretFiles = secretFiles;
    this.#issuer = issuer;
    this.#copyFile = copyFile;
    this.#logger = logger;
    const caFile = issuer['ca-file'];
    if (caFile) {
      const read = () => ({ ca: readSavedFile(caFile) });
      watchExpiry(read, `the ca-file "${caFile}" of jwt-issuers`, (text) => logger.warn(text), this.#closing.signal);
    }
    try {
      if (copyFile) this.#use(readSavedFile(copyFile));
    } catch {
      // The copy does not exist before the first successful request.
    }
    void this.refresh();
  }

  /** Starts a request for the keys, or joins the request in progress. Never rejects. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#pause
      .then(() => this.#read())
      .then(() => {
        this.#refreshing = null;
        this.#pause = sleep(minPauseMs, undefined, { ref: false });
      });
    return this.#refreshing;
  }

  /**
   * Whether a key is no longer published. If so, the keys are requested again, so that one outdated response costs no leases.
   * @param key as `numberOf` returns it
   */
  hasWithdrawn(key: string): boolean {
    if (this.#published.has(key)) return false;
    void this.refresh();
    return true;
  }

  get state(): IssuerState {
    const hasKeys = this.#published.size > 0;
    const isEmpty = this.keys !== null && !hasKeys;
    const problem = this.#problem ?? (isEmpty ? 'The issuer publishes no key that signs JWTs.' : null);
    return {
      issuer: this.#issuer.issuer,
      hasKeys,
      isDown: this.isDown,
      problem,
      ...(this.#lacksSecret && { lacksSecret: true }),
    };
  }

  close(): void {
    clearInterval(this.#timer);
    this.#closing.abort();
  }

  /** A missing secret would otherwise show only when somebody signs in through this member. */
  #checkSecretFiles(): void {
    try {
      for (const file of this.#secretFiles) if (readSavedFile(file).trim() === '') throw new Error(`${file} is empty`);
      this.#lacksSecret = false;
    } catch (error) {
      const facts = { issuer: this.#issuer.issuer, reason: errorText(error) };
      if (!this.#lacksSecret) this.#logger.warn(facts, 'cannot read the client-secret-file of jwt-issuers');
      this.#lacksSecret = true;
    }
  }

  async #read(): Promise<void> {
    this.#checkSecretFiles();
    const { issuer, keys } = this.#issuer;
    try {
      const text = keys && !isUrl(keys) ? readSavedFile(keys) : await (keys ? this.#get(keys) : this.#discover());
      this.isDown = false;
      this.#problem = null;
      if (text === this.#text) return;
      this.#use(text);
      this.#logger.info({ issuer }, 'read new keys of an issuer');
      if (this.#copyFile) writeSecretFile(this.#copyFile, [text]);
    } catch (error) {
      const reason = errorText((error as Error).cause ?? error);
      if (!this.isDown) this.#logger.warn({ issuer, reason }, 'cannot renew the keys of an issuer; check jwt-issuers');
      this.#problem = reason;
      // Only an unreachable issuer means that workloads cannot get new tokens either. Invalid keys do not.
      this.isDown ||= error instanceof Unreachable;
    }
  }

  #use(text: string): void {
    const keys = parseSigningKeys(text, this.#issuer.issuer);
    this.keys = createLocalJWKSet({ keys });
    this.changes++;
    this.#text = text;
    this.#published = new Set(keys.map(numberOf));
  }

  /** Requests the keys from the URL that the issuer names, as OpenID Connect Discovery 1.0 describes in section 4. */
  async #discover(): Promise<string> {
    const { issuer, 'token-file': tokenFile } = this.#issuer;
    const address = `${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`;
    const document = parseJsonMap(await this.#get(address));
    if (!document) throw new Error(`${address} is not an OpenID configuration. Correct "issuer", or set "keys".`);
    if (document.issuer !== issuer) {
      const named =
        typeof document.issuer === 'string' ? `the issuer "${shortLine(document.issuer, 200)}"` : 'no issuer';
      throw new Error(`${address} names ${named}. Set "issuer" to exactly the name in that document, or set "keys".`);
    }
    const { jwks_uri } = document;
    if (typeof jwks_uri !== 'string' || !isSafeUrl(jwks_uri)) {
      throw new Error(`${address} names no https:// URL in jwks_uri.`);
    }
    const [{ href, origin, pathname }, home] = [new URL(jwks_uri), new URL(issuer).origin];
    if (!tokenFile || origin === home) return this.#get(href);
    // The token goes only to origins that the operator has named. Kubernetes names the IP address of its API server in
    // `jwks_uri` and demands the token there, but it serves the same path at the address of the issuer.
    return this.#get(href, { sendsToken: false }).catch((error: Error) => {
      if (!(error instanceof Denied)) throw error;
      return this.#get(home + pathname).catch((second: Error) => {
        if (second instanceof Unreachable) throw second;
        throw new Error(`${error.message} To send "token-file" to that address, set "keys" to it.`);
      });
    });
  }

  async #get(url: string, { sendsToken } = { sendsToken: true }): Promise<string> {
    const [ca, authToken] = [this.#issuer['ca-file'], sendsToken ? this.#issuer['token-file'] : undefined].map(
      (file) => file && readSavedFile(file).trim(),
    );
    const signal = AbortSignal.timeout(fetchMs);
    const headers = { accept: '*/*', ...(authToken !== undefined && { authorization: `Bearer ${authToken}` }) };
    const response = await fetchFromIssuer(url, { method: 'GET', headers, signal }, ca).catch((error: Error) => {
      const cause = errorText(error.cause ?? error);
      const advice = datesAdvice(cause);
      throw new Unreachable(`${url}: ${cause}${advice && `.${advice}`}`);
    });
    const text = await readText(response, signal);
    if (response.ok) return text;
    const Failure = isOutage(response) ? Unreachable : [401, 403].includes(response.status) ? Denied : Error;
    throw new Failure(`${url} responded with status ${response.status}.`);
  }
}

/** Identifies a key by its RSA modulus, or by the x coordinate of its curve point. A key id can be missing or reused. */
export function numberOf({ n, x = '' }: JWK): string {
  return Buffer.from(n ?? x, 'base64url')
    .toString('hex')
    .replace(/^0+/, '');
}

class Unreachable extends Error {}

class Denied extends Error {}
