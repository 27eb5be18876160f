import { fstatSync } from 'node:fs';
import { type DestinationStream, type Logger, levels, pino } from 'pino';
import { whereToRead } from '../../shared/base/runtime/installed-manual.ts';
import { escapeControls, printable } from '../../shared/base/text/printable.ts';
import { hideSecrets } from '../../shared/replicated/secrets.ts';
import { LogOutput } from './log-output.ts';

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
    hooks: { streamWrite: (line: string) => escapeControls(withManualField(withoutSecretsInTexts(line))) },
  };
  return pino(options, destination ?? standardLog());
}

/** Any text of a JSON line can quote an address, such as the message of an error. */
function withoutSecretsInTexts(line: string): string {
  return line.replace(/"[^"\\]*(?:\\.[^"\\]*)*"/g, (json) => {
    const text: string = json.includes('\\') ? JSON.parse(json) : json.slice(1, -1);
    const shown = hideSecrets(text);
    return shown === text ? json : JSON.stringify(shown);
  });
}

/** Adds the field `manual` to a JSON line that names a page of the manual. The field says where to open the page. */
function withManualField(line: string): string {
  const [place] = whereToRead(line.includes('docs/') ? line.replaceAll('\\"', '"') : '');
  return place === undefined ? line : `${line.slice(0, line.lastIndexOf('}'))},"manual":${JSON.stringify(place)}}\n`;
}

/** Returns the destination for a log on standard output. A terminal gets readable lines; pipes and files get JSON. */
export function standardLog(): DestinationStream {
  const output = new LogOutput(process.stdout.fd);
  if (isJournal(process.stdout.fd)) return { write: (line) => output.write(withPriority(line)) };
  return process.stdout.isTTY ? { write: (line) => output.write(readableLine(line)) } : output;
}

/** A process with a redirected output inherits systemd's variable too, so the variable must name this very file. */
function isJournal(fd: number): boolean {
  if (!process.env.JOURNAL_STREAM) return false;
  const { dev, ino } = fstatSync(fd, { bigint: true });
  return process.env.JOURNAL_STREAM === `${dev}:${ino}`;
}

const syslogPriorities: Readonly<Record<string, number>> = { fatal: 2, error: 3, warn: 4, info: 6, debug: 7, trace: 7 };

/** The journal takes the prefix as the line's priority, and stores only the JSON. */
function withPriority(json: string): string {
  const level = levels.labels[Number(/(?<="level":)\d+/.exec(json))] ?? 'info';
  return `<${syslogPriorities[level]}>${json}`;
}

/**
 * Converts a line of the JSON log to `TIME LEVEL MESSAGE KEY=VALUE…`, with the local time. The logger has already
 * redacted the secrets. The name of the member or gateway is omitted, because it is the same in every line.
 */
export function readableLine(json: string): string {
  const { time, level, msg = '', node: _node, gateway: _gateway, err, ...fields } = JSON.parse(json);
  const { stack, ...error } = typeof err === 'object' && err !== null ? err : { stack: '', message: err };
  const name = String(levels.labels[level] ?? level).toUpperCase();
  const details = [...pairsOf(fields, ''), ...pairsOf(error, 'err.')].join(' ');
  const line = `${new Date(time).toTimeString().slice(0, 8)}  ${name.padEnd(5)}  ${msg}  ${details}`.trimEnd();
  const calls = level >= (levels.values.error ?? 0) ? (String(stack).match(/^ +at .*$/gm) ?? []) : [];
  return [line, ...calls].map((each) => `${printable(each)}\n`).join('');
}

function pairsOf(fields: Readonly<Record<string, unknown>>, prefix: string): readonly string[] {
  return Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([key, value]) => {
      const isWord = typeof value === 'string' && /^[^\s"]+$/.test(value);
      return `${prefix}${key}=${isWord ? value : JSON.stringify(value)}`;
    });
}
