import type { EventEmitter } from 'node:events';
import { printableLines } from '../../base/text/printable.ts';

/** Input and output of a command. Tests pass their own. */
export interface CommandIo {
  /** Results, for people and scripts. */
  write(text: string): void;
  /** Errors and hints. */
  writeError(text: string): void;
  /** All of standard input. */
  readInput(): Uint8Array;
  /** Whether results may have colours. */
  readonly colour: boolean;
  /** Whether the output is a terminal. Scripts get no hints. */
  readonly isTerminal: boolean;
  /** Calls the function when nobody reads the results any more, if the platform can tell. */
  watchReader(onGone: () => void): void;
  /** Emits signals such as SIGINT: the process itself. */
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

/** Prints a hint, but only to a terminal. */
export function hint(io: CommandIo, text: string): void {
  if (io.isTerminal) io.writeError(text);
}
