import type { EventEmitter } from 'node:events';
import { printableLines } from '../../shared/base/text/printable.ts';

/** A command does all input and output through this interface, so that tests can replace the streams of the process. */
export interface CommandIo {
  /** Writes results to standard output. */
  write(text: string): void;
  /** Writes errors, warnings and hints to standard error. */
  writeError(text: string): void;
  /**
   * Call this before writing a new secret. If standard output is a file that every user can read, it becomes private. If
   * it is closed, the command ends with an error.
   */
  protectOutput?(): void;
  /** Replaces the line of progress, or removes it if the text is empty. It exists only if messages go to a terminal. */
  readonly showProgress?: ((text: string) => void) | undefined;
  /** Reads standard input to its end. */
  readInput(): Uint8Array;
  /** Whether results may have colours. */
  readonly colour: boolean;
  /** Whether the output is a terminal. Scripts get no hints. */
  readonly isTerminal: boolean;
  /** The width of the terminal in characters, if it is known. */
  readonly columns?: number | undefined;
  /**
   * Calls `onGone` when the program that reads standard output has ended, at the latest after the next write. Only a
   * command that reads without end needs this. All others finish their work.
   */
  watchReader(onGone: () => void): void;
  /**
   * After this call, a reader that has stalled can neither block a message nor keep the command from ending. A command
   * that sends heartbeats or holds a lock needs this.
   */
  ignoreStalledReader?(): void;
  /** This emitter delivers signals such as SIGINT. Outside tests, it is `process`. */
  readonly signals: EventEmitter;
}

/** Terminals get colours, unless NO_COLOR is set (no-color.org). */
export function wantsColour(
  stream: { readonly isTTY?: boolean },
  environment: Readonly<Record<string, string | undefined>>,
): boolean {
  return stream.isTTY === true && !environment.NO_COLOR && environment.TERM !== 'dumb';
}

/** Prints warnings, such as those of the registry about a registration, without the details that Node adds. */
export function printWarnings(source: EventEmitter, write: (text: string) => void): void {
  source.removeAllListeners('warning');
  source.on('warning', ({ message }: Error) => write(printableLines(`warning: ${message}\n`)));
}

/** Returns the width at which text wraps. Output for pipes never wraps, so that `grep` finds whole rows. */
export function widthOf({ isTerminal, columns }: CommandIo): number {
  return isTerminal ? columns || 100 : Number.POSITIVE_INFINITY;
}

/** Prints a hint, but only to a terminal. */
export function hint(io: CommandIo, text: string): void {
  if (io.isTerminal) io.writeError(text);
}
