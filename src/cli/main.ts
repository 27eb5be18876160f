#!/usr/bin/env node
import { createWriteStream, readFileSync } from 'node:fs';
import { runCommandLine } from './program.ts';
import { printWarnings, wantsColour } from './terminal/command-io.ts';
import { exitCodes } from './terminal/exit-codes.ts';
import { watchOutputReader } from './terminal/output-reader.ts';

const standardInput = 0;

/** Ends the process if the output is lost. A reader that stops early, such as `head`, is not an error. */
function checkWritten(error?: NodeJS.ErrnoException | null): void {
  if (!error) return;
  if (error.code === 'EPIPE') process.exit(exitCodes.ok);
  process.stderr.write(`error: cannot write the output: ${error.message}\n`);
  process.exit(exitCodes.failure);
}

// Node.js writes to terminals synchronously. After Ctrl+S, a message would stop the heartbeats of `register --keep-alive`.
const messages = process.stderr.isTTY ? createWriteStream('', { fd: 2, autoClose: false }) : process.stderr;

process.stdout.on('error', checkWritten);
// If messages cannot be written, the exit code still reports the result.
messages.on('error', () => {});

printWarnings(process, (text) => messages.write(text));

// No top-level await: the bundle is CommonJS.
void runCommandLine(process.argv.slice(2), {
  write: (text) => process.stdout.write(text, checkWritten),
  writeError: (text) => messages.write(text),
  readInput: () => readFileSync(standardInput),
  colour: wantsColour(process.stdout, process.env),
  isTerminal: process.stdout.isTTY === true,
  watchReader: watchOutputReader,
  signals: process,
}).then((exitCode) => {
  // Open sockets and timers do not delay the end. The callbacks run after all output is written.
  messages.write('', () => {
    process.stdout.write('', (error) => {
      checkWritten(error);
      process.exit(exitCode);
    });
  });
});
