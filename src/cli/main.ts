#!/usr/bin/env node
import { readFileSync } from 'node:fs';
import { keepDebuggerClosed } from '../shared/base/runtime/no-debugger.ts';
import { runCommandLine } from './program.ts';
import { backgroundMessages, exitDespiteBlockedWrite } from './terminal/background-messages.ts';
import { printWarnings, wantsColour } from './terminal/command-io.ts';
import { exitCodes } from './terminal/exit-codes.ts';
import { withManualNotes } from './terminal/manual-notes.ts';
import { watchOutputReader } from './terminal/output-reader.ts';
import { makePrivate } from './terminal/private-output.ts';

keepDebuggerClosed();

const standardInput = 0;
const clearLine = '\r\x1b[K';

/** A command that does not wait for the reader of its output gives the last lines this much time. */
const lastOutputMs = 2_000;

/** It is aborted when a write has found that the reader of standard output, such as `head`, has ended. */
const readerGone = new AbortController();
let hasSecret = false;
let hasLostSecret = false;
let waitsForReader = true;

/**
 * Ends the process if a write to standard output has failed. A reader that stops early is not an error: the command
 * finishes its work without output, and keeps its exit code.
 */
function checkWritten(error?: NodeJS.ErrnoException | null): void {
  if (!error || readerGone.signal.aborted) return;
  if (error.code === 'EPIPE' || error.code === 'ECONNRESET') {
    readerGone.abort();
    return;
  }
  process.stderr.write(`error: cannot write the output: ${error.message}\n`);
  process.exit(exitCodes.failure);
}

function write(text: string): void {
  const isSecret = hasSecret;
  process.stdout.write(text, (error) => {
    if (error && isSecret) hasLostSecret = true;
    checkWritten(error);
  });
}

/** The line is written at once, because it must be gone before the next result reaches the same terminal. */
function showProgress(text: string): void {
  process.stderr.write(clearLine + text);
}

let messages = process.stderr.isTTY ? backgroundMessages() : process.stderr;

process.stdout.on('error', checkWritten);
// If messages cannot be written, the exit code still reports the result.
process.stderr.on('error', () => {});

printWarnings(process, (text) => messages.write(text));

const io = withManualNotes({
  write,
  writeError: (text) => messages.write(text),
  showProgress: process.stderr.isTTY ? showProgress : undefined,
  protectOutput() {
    hasSecret = true;
    messages.write(makePrivate(process.stdout.fd));
  },
  readInput: () => readFileSync(standardInput),
  colour: wantsColour(process.stdout, process.env),
  isTerminal: process.stdout.isTTY === true,
  columns: process.stdout.columns,
  watchReader(onGone) {
    readerGone.signal.addEventListener('abort', onGone);
    watchOutputReader(onGone);
  },
  ignoreStalledReader() {
    waitsForReader = false;
    if (messages === process.stderr) messages = backgroundMessages();
  },
  signals: process,
});

// Top-level await is not available, because this file is bundled as CommonJS.
void runCommandLine(process.argv.slice(2), io).then((exitCode) => {
  if (!waitsForReader) setTimeout(exitDespiteBlockedWrite, lastOutputMs, exitCode);
  // The process exits explicitly, so that open sockets and timers cannot keep it alive. The callbacks of the empty
  // writes run when all earlier output is flushed.
  process.stdout.write('', (error) => {
    checkWritten(error);
    const last = hasLostSecret ? 'error: the output was closed, so the new token or invitation is lost\n' : '';
    messages.write(last, () => process.exit(exitCode || (hasLostSecret ? exitCodes.failure : exitCodes.ok)));
  });
});
