import { whereToRead } from '../../shared/base/runtime/installed-manual.ts';
import type { CommandIo } from './command-io.ts';

/**
 * Adds a line to standard error after a message that names a page of the manual, once for each page. Results are never
 * changed, and get such a line only on a terminal.
 */
export function withManualNotes(io: CommandIo): CommandIo {
  const printed = new Set<string>();
  const addNotes = (text: string) => {
    for (const place of whereToRead(text)) {
      if (!printed.has(place)) io.writeError(`manual: ${place}\n`);
      printed.add(place);
    }
  };
  return {
    ...io,
    write(text) {
      io.write(text);
      if (io.isTerminal) addNotes(text);
    },
    writeError(text) {
      io.writeError(text);
      addNotes(text);
    },
  };
}
