/**
 * Without a handler for SIGUSR1, which log rotation sends, Node.js starts its debugger. Every local user could then read
 * the secrets of the process. Each program of ours calls this first. Libraries leave the signal to their application.
 */
export function keepDebuggerClosed(): void {
  process.on('SIGUSR1', () => {});
}
