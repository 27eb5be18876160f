import { type DestinationStream, levels } from 'pino';
import { printable } from '../base/text/printable.ts';
import { LogOutput } from './log-output.ts';

/** Returns the destination for a log on standard output. A terminal gets readable lines; pipes and files get JSON. */
export function standardLog(): DestinationStream {
  const output = new LogOutput(process.stdout.fd);
  return process.stdout.isTTY ? { write: (line) => output.write(readableLine(line)) } : output;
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
