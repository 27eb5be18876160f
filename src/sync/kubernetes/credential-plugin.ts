/** This file runs the credential plugin of a kubeconfig (`exec`), with Kubernetes' ExecCredential protocol. */

import { type ExecFileException, execFile } from 'node:child_process';
import { createSecureContext } from 'node:tls';
import { z } from 'zod';
import type { Facilities } from '../../client/calls/facilities.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { shortLine } from '../../shared/base/text/printable.ts';
import { OriginError } from '../origin-error.ts';
import type { KubeCredentials, PluginSettings } from './kubeconfig.ts';

const timeoutMs = 60_000;
const maxOutputBytes = 1_048_576;
const maxQuotedCharacters = 600;

/** After a failure or a rejection, the plugin rests this long, so that many failing watches do not keep it running. */
const restMs = 5_000;

const execCredential = z.object({
  kind: z.literal('ExecCredential'),
  apiVersion: z.string(),
  status: z.object({
    token: z.string().nullish(),
    clientCertificateData: z.string().nullish(),
    clientKeyData: z.string().nullish(),
    expirationTimestamp: z.iso.datetime({ offset: true }).nullish(),
  }),
});

interface Issued {
  readonly credentials: KubeCredentials;
  /** This time is on the wall clock, as the plugin reports it. */
  readonly expiresAtMs: number;
}

/** Keeps the credentials of a plugin until they expire, or until the API server rejects them. */
export class CredentialPlugin implements Disposable {
  readonly #settings: PluginSettings;
  readonly #name: string;
  readonly #facilities: Facilities;
  readonly #disposed = new AbortController();
  #issued: Issued | null = null;
  #running: Promise<KubeCredentials> | null = null;
  #failure: { readonly error: unknown; readonly untilMs: number } | null = null;
  #ignoresRejectionsUntilMs = -Infinity;

  /** @param description says where the settings come from */
  constructor(settings: PluginSettings, description: string, facilities: Facilities) {
    this.#settings = settings;
    this.#name = `the credential plugin "${settings.command}" of ${description}`;
    this.#facilities = facilities;
  }

  /**
   * Returns valid credentials. Concurrent callers share one run of the plugin.
   * @throws OriginError with the cause and the fix
   */
  async credentials(): Promise<KubeCredentials> {
    if (this.#issued && Date.now() < this.#issued.expiresAtMs) return this.#issued.credentials;
    if (this.#failure && this.#facilities.monotonicMs() < this.#failure.untilMs) throw this.#failure.error;
    this.#running ??= this.#renew();
    return this.#running;
  }

  /**
   * Drops credentials that the API server has rejected.
   * @returns whether the next call of `credentials` can return other credentials
   */
  reject(credentials: KubeCredentials): boolean {
    if (this.#issued?.credentials !== credentials) return true;
    const nowMs = this.#facilities.monotonicMs();
    if (nowMs < this.#ignoresRejectionsUntilMs) return false;
    this.#ignoresRejectionsUntilMs = nowMs + restMs;
    this.#issued = null;
    return true;
  }

  /** Ends the plugin if it is running. */
  [Symbol.dispose](): void {
    this.#disposed.abort();
  }

  async #renew(): Promise<KubeCredentials> {
    try {
      this.#issued = this.#parse(await this.#run());
      return this.#issued.credentials;
    } catch (error) {
      this.#failure = { error, untilMs: this.#facilities.monotonicMs() + restMs };
      throw error;
    } finally {
      this.#running = null;
    }
  }

  #run(): Promise<string> {
    const { command, args, env, apiVersion, cluster } = this.#settings;
    const request = { kind: 'ExecCredential', apiVersion, spec: { interactive: false, cluster } };
    const options = {
      env: { ...process.env, ...env, KUBERNETES_EXEC_INFO: JSON.stringify(request) },
      maxBuffer: maxOutputBytes,
      killSignal: 'SIGKILL',
      windowsHide: true,
    } as const;
    const { signal } = this.#disposed;
    return new Promise((resolve, reject) => {
      let isLate = false;
      const child = execFile(command, args, options, (error, output, messages) => {
        cancelTimeout();
        signal.removeEventListener('abort', end);
        if (error) reject(this.#failureOf(error, messages, isLate));
        else resolve(output);
      });
      const end = () => {
        // A process that the plugin has started can keep the pipes open after the plugin's end.
        child.stdout?.destroy();
        child.stderr?.destroy();
        child.kill('SIGKILL');
      };
      const cancelTimeout = this.#facilities.after(timeoutMs, () => {
        isLate = true;
        end();
      });
      signal.addEventListener('abort', end);
      child.stdin?.end();
    });
  }

  /** The message of `error` is not used, because it quotes the arguments, which can contain secrets. */
  #failureOf({ code, signal }: ExecFileException, messages: string, isLate: boolean): OriginError {
    if (code === 'ERR_CHILD_PROCESS_STDIO_MAXBUFFER') return this.#unusable(`it has more than ${maxOutputBytes} bytes`);
    if (code === 'ENOENT') {
      const advice = shortLine(this.#settings.installHint ?? '', maxQuotedCharacters).replace(/\.$/, '');
      const hint = `install it, or write its full path into the kubeconfig${advice && `. The kubeconfig says: ${advice}`}`;
      return new OriginError(`${this.#name} was not found`, 'misconfigured', hint);
    }
    if (typeof code === 'string') {
      const hint = 'check that it is an executable file';
      return new OriginError(`${this.#name} cannot be started (${code})`, 'misconfigured', hint);
    }
    const ending = signal ? `was ended by ${signal}` : `failed with exit code ${code}`;
    const cause = isLate ? `did not finish within ${timeoutMs / 1_000} s` : ending;
    const quoted = shortLine(messages.trim().slice(-maxQuotedCharacters), maxQuotedCharacters);
    const hint =
      'sign in to your provider, and check that "kubectl get services" works in this context without a prompt';
    return new OriginError(`${this.#name} ${cause}${quoted && `: ${quoted}`}`, 'unauthorized', hint);
  }

  /** No error quotes the output, because it contains secrets. */
  #parse(output: string): Issued {
    let json: unknown;
    try {
      json = JSON.parse(output);
    } catch {
      throw this.#unusable(output.trim() === '' ? 'it is empty' : 'it is not JSON');
    }
    const parsed = execCredential.safeParse(json);
    if (!parsed.success)
      throw this.#unusable(`${parsed.error.issues[0]?.path.join('.') || 'kind'} is missing or invalid`);
    const { apiVersion, status } = parsed.data;
    if (apiVersion !== this.#settings.apiVersion) {
      const hint = 'update the plugin, or set exec.apiVersion in the kubeconfig to the version that it prints';
      throw this.#unusable(
        `its apiVersion is "${shortLine(apiVersion, 60)}", not "${this.#settings.apiVersion}"`,
        hint,
      );
    }
    const [token, cert, key] = [status.token, status.clientCertificateData, status.clientKeyData].map(
      (each) => each?.trim() || undefined,
    );
    if (!cert !== !key || !(token || cert))
      throw this.#unusable('it has neither a token nor a client certificate with its key');
    if (!/^[!-~]*$/.test(token ?? '')) throw this.#unusable('its token has spaces or special characters');
    try {
      if (cert) createSecureContext({ cert, key });
    } catch (error) {
      throw this.#unusable(`its certificate or key is invalid: ${errorText(error)}`);
    }
    const expiresAtMs = status.expirationTimestamp ? Date.parse(status.expirationTimestamp) : Infinity;
    return { credentials: { token, cert, key }, expiresAtMs };
  }

  #unusable(
    cause: string,
    hint = 'check that the command prints one ExecCredential as JSON, and nothing else',
  ): OriginError {
    return new OriginError(`the output of ${this.#name} cannot be used: ${cause}`, 'misconfigured', hint);
  }
}
