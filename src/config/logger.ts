import { type DestinationStream, type Logger, pino } from 'pino';
import { standardLog } from './readable-log.ts';

const secretNames = [
  'authorization',
  'Authorization',
  'authToken',
  'authTokens',
  '["auth-token"]',
  'token',
  'clusterSecrets',
  '["cluster-secret"]',
];

/** `describeOptions` writes these values in place of a secret, so they need no redaction. */
const withoutSecret: ReadonlySet<unknown> = new Set(['(none)', '(set)']);

/** Secrets are redacted at the top level of a log line, and in objects up to two levels below it. */
const secretPaths = secretNames.flatMap((name) => {
  const below = name.startsWith('[') ? name : `.${name}`;
  return [name, `*${below}`, `*.*${below}`];
});

/**
 * Creates every logger of the program. It writes JSON lines with times in RFC 3339, and redacts the fields that can hold a
 * secret. Without a destination, it writes to standard output, where a terminal gets readable lines instead of JSON.
 */
export function createLogger(
  level: string,
  bindings: Readonly<Record<string, unknown>> = {},
  destination?: DestinationStream,
): Logger {
  const options = {
    level,
    base: { ...bindings },
    timestamp: pino.stdTimeFunctions.isoTime,
    redact: { paths: secretPaths, censor: (value: unknown) => (withoutSecret.has(value) ? value : '(secret)') },
  };
  return pino(options, destination ?? standardLog());
}
