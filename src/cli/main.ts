#!/usr/bin/env node
import { createWriteStream, readFileSync } from 'node:fs';
import { runCommandLine } from './program.ts';
import { printWarnings, wantsColour } from './terminal/command-io.ts';
import { exitCodes } from './terminal/exit-codes.ts';
import { withManualNotes } from './terminal/manual-notes.ts';
import { watchOutputReader } from './terminal/output-reader.ts';
import { makePrivate } from './terminal/private-output.ts';
import { tuneFetchForCommands } from './tune-fetch.ts';

const standardInput = 0;

/**
 * Ends the process if a write to standard output has failed. A reader that stops early, such as `head`, is not an
 * error.
 */
function checkWritten(error?: NodeJS.ErrnoException | null): void {
  if (!error) return;
  if (error.code === 'EPIPE') process.exit(exitCodes.ok);
  process.stderr.write(`error: cannot write the output: ${error.message}\n`);
  process.exit(exitCodes.failure);
}

// Messages to a terminal use an asynchronous stream, because `process.stderr` blocks there. After Ctrl+S has paused the
// terminal, a blocking write would stop the heartbeats of `register --keep-alive`.
const messages = process.stderr.isTTY ? createWriteStream('', { fd: 2, autoClose: false }) : process.stderr;

process.stdout.on('error', checkWritten);
// If messages cannot be written, the exit code still reports the result.
messages.on('error', () => {});

printWarnings(process, (text) => messages.write(text));
tuneFetchForCommands();

const io = withManualNotes({
  write: (text) => process.stdout.write(text, checkWritten),
  writeError: (text) => messages.write(text),
  protectOutput: () => messages.write(makePrivate(process.stdout.fd)),
  readInput: () => readFileSync(standardInput),
  colour: wantsColour(process.stdout, process.env),
  isTerminal: process.stdout.isTTY === true,
  columns: process.stdout.columns,
  watchReader: watchOutputReader,
  signals: process,
});

// Top-level await is not available, because this file is bundled as CommonJS.
void runCommandLine(process.argv.slice(2), io).then((exitCode) => {
  // The process exits explicitly, so that open sockets and timers cannot keep it alive. The callbacks of the empty
  // writes run when all earlier output is flushed.
  messages.write('', () => {
    process.stdout.write('', (error) => {
      checkWritten(error);
      process.exit(exitCode);
    });
  });
});
