import { DirectoryError } from '../../consensus/storage/make-directory.ts';
import { StorageLockedError } from '../../consensus/storage/storage.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { type ListeningPort, noSuchAddress, portsForbidden, portsInUse } from './ports.ts';

/** Converts an error during the start of a server into a message with a hint how to fix the problem. */
export function explainStartFailure(error: unknown, ports: readonly ListeningPort[], host: string): CommandError {
  const message = errorText(error);
  const system: { code?: unknown; port?: unknown } = Object(error);
  const code = /\b(EADDRINUSE|EACCES|EADDRNOTAVAIL)\b/.exec(`${system.code} ${message}`)?.[1];
  const listening = ports.find(({ port }) => port === Number(system.port) || new RegExp(`:${port}\\b`).test(message));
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
