import { errorText } from '../../base/text/error-text.ts';
import { DirectoryError } from '../../storage/make-directory.ts';
import { StorageLockedError } from '../../storage/storage.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { type ListeningPort, noSuchAddress, portsForbidden, portsInUse } from './ports.ts';

/** Converts an error during the start of a server into a message with a hint how to fix the problem. */
export function explainStartFailure(error: unknown, ports: readonly ListeningPort[], host: string): CommandError {
  const message = errorText(error);
  const code = /\b(EADDRINUSE|EACCES|EADDRNOTAVAIL)\b/.exec(`${codeOf(error)} ${message}`)?.[1];
  const listening = ports.find(({ port }) => port === portOf(error) || new RegExp(`:${port}\\b`).test(message));
  const fail = (text: string, hint: string | null) => new CommandError(text, exitCodes.failure, hint);
  if (code === 'EADDRINUSE' && listening) return portsInUse([listening]);
  if (code === 'EACCES' && listening) return portsForbidden([listening]);
  if (code === 'EADDRNOTAVAIL') return noSuchAddress(host);
  if (error instanceof DirectoryError) return fail(message, directoryHint(error, '--data-dir'));
  if (error instanceof StorageLockedError) {
    return fail(message, 'another process uses this directory: stop it, or choose another directory with --data-dir');
  }
  return fail(message, null);
}

/** @param option the name of the option that sets the directory, such as `--data-dir` */
export function directoryHint({ closedFolder }: DirectoryError, option: string): string {
  if (closedFolder === null) return `choose another directory with ${option}`;
  return `give the user of this process the execute permission (x) on ${closedFolder}`;
}

function codeOf(error: unknown): string {
  return typeof error === 'object' && error !== null && 'code' in error ? String(error.code) : '';
}

function portOf(error: unknown): number | null {
  return typeof error === 'object' && error !== null && 'port' in error ? Number(error.port) : null;
}
