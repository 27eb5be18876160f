import { hostname, networkInterfaces } from 'node:os';
import { createSecureContext, type SecureContext } from 'node:tls';
import type { Logger } from 'pino';
import { validitiesIn } from '../../client/calls/expiry-warnings.ts';
import { parseAddress } from '../../consensus/transport/address.ts';
import { clientAuthorities, issueClientPortCertificate } from '../../consensus/transport/tls/client-certificates.ts';
import { withoutBrackets } from '../../shared/base/text/brackets.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { Validity } from '../../shared/model/advice/expiry.ts';
import type { ClientTls } from '../api/admission/tls-entrance.ts';
import { hostNamesOf, isEveryInterface } from '../config/addresses.ts';
import type { MemberOptions } from '../config/member-options.ts';
import { readSavedFile } from '../config/saved-file.ts';
import { tlsOf } from '../config/security.ts';
import { expiryLog } from './certificate-expiry.ts';

/** A new connection causes the certificate files to be read again, at most this often. */
const filesEveryMs = 1_000;

/** A request for the chain reloads the files at most this often while no new connections arrive. */
const idleEveryMs = 5_000;

/** A member reissues its certificate long before it expires, because the addresses of the machine can change. */
const issueEveryMs = 3_600_000;

/** A certificate and its private key, both in PEM. */
interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

export interface ServedTls extends ClientTls {
  /** Returns the validity of each certificate that a new connection gets, with the server's own certificate first. */
  chain(): readonly Validity[];
}

/** Returns `undefined` if the client ports use no TLS. @throws Error if the certificate files cannot be used */
export function clientTlsOf(options: MemberOptions, logger: Logger): ServedTls | undefined {
  const source = tlsOf(options);
  if (source !== 'auto') return source === 'files' ? tlsFromFiles(options, logger) : undefined;
  const [secret = ''] = options.clusterSecrets ?? [];
  const tls = renewed(() => issueClientPortCertificate(secret, namesOf(options)), issueEveryMs, options, logger);
  return { ...tls, authorities: () => clientAuthorities(options.clusterSecrets ?? []) };
}

/** @throws Error if the files cannot be used */
export function tlsFromFiles(
  options: Pick<MemberOptions, 'tlsCert' | 'tlsKey' | 'allowsPlaintext'>,
  logger: Logger,
): ServedTls {
  const read = () => ({ cert: readSavedFile(options.tlsCert), key: readSavedFile(options.tlsKey) });
  try {
    return renewed(read, filesEveryMs, options, logger);
  } catch (error) {
    const advice = 'Both must be PEM files, and the key must belong to the first certificate and have no password';
    throw new Error(`tls-cert and tls-key cannot be used: ${errorText(error)}. ${advice}.`);
  }
}

/** Writes Fastify's log line with the right scheme. TLS ends before a connection reaches Fastify, which would log `http://`. */
export function listeningText(tls: ClientTls | undefined): (url: string) => string {
  return (url) => `Server listening at ${tls ? url.replace(/^http:/, 'https:') : url}`;
}

/**
 * Keeps the last pair that worked while the new pair is invalid, because the two files are never replaced at the same moment.
 */
function renewed(
  read: () => KeyPair,
  everyMs: number,
  { allowsPlaintext }: Pick<MemberOptions, 'allowsPlaintext'>,
  logger: Logger,
): ServedTls {
  let pair = read();
  let context: SecureContext = createSecureContext(pair);
  let chain = validitiesIn(pair.cert);
  let readAtMs = Date.now();
  let problem = '';
  const logExpiry = expiryLog(logger);
  logExpiry(chain);
  const renew = () => {
    const next = read();
    if (next.cert !== pair.cert || next.key !== pair.key) {
      [context, chain] = [createSecureContext(next), validitiesIn(next.cert)];
    }
    pair = next;
    problem = '';
  };
  const renewAfter = (ageMs: number) => {
    if (Math.abs(Date.now() - readAtMs) < ageMs) return;
    readAtMs = Date.now();
    try {
      renew();
    } catch (error) {
      if (errorText(error) !== problem)
        logger.warn(
          { reason: errorText(error) },
          'cannot read the new certificate, so this member keeps its last certificate: check tls-cert and tls-key',
        );
      problem = errorText(error);
    }
    logExpiry(chain);
  };
  return {
    allowsPlaintext,
    context() {
      renewAfter(everyMs);
      return context;
    },
    chain() {
      renewAfter(Math.max(everyMs, idleEveryMs));
      return chain;
    },
  };
}

/** All names and addresses under which clients may reach this member. */
function namesOf(options: MemberOptions): readonly string[] {
  const { host, restAddress, grpcAddress } = options;
  const interfaces = Object.values(networkInterfaces()).flatMap((each) => each ?? []);
  const listening = isEveryInterface(host) ? interfaces.map(({ address }) => address) : [host];
  const told = [withoutBrackets(new URL(restAddress).hostname), parseAddress(grpcAddress).host];
  return ['localhost', '127.0.0.1', '::1', hostname(), ...listening, ...told, ...hostNamesOf(options)];
}
