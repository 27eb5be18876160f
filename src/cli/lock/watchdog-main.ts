/** This file is the program that `Watchdog` starts. Its argument is the marker of the command's processes. */

import { keepDebuggerClosed } from '../../shared/base/runtime/no-debugger.ts';
import { machineMs, maxGraceMs, ProcessTree } from './process-tree.ts';
import type { Order } from './watchdog.ts';

keepDebuggerClosed();

const tree = new ProcessTree(process.argv[2] ?? '');
let order: Order | null = null;
let timer: NodeJS.Timeout | undefined;
let isEnding = false;

function endCommand(): void {
  if (order === null || isEnding) return;
  isEnding = true;
  clearTimeout(timer);
  const killAtMs = Math.min(order.killAtMs, machineMs() + maxGraceMs);
  void tree.end(killAtMs, order.askAtMs === null, () => {}).then(() => process.exit());
}

process.title = 'chora-manifest lock watchdog';
// A supervisor may send its stop signal to all processes of a service. The command can outlast that signal.
for (const signal of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT']) process.on(signal, () => {});
process.on('message', (latest: Order) => {
  if (latest.pid !== undefined) tree.adopt(latest.pid);
  if (isEnding) return;
  order = latest;
  clearTimeout(timer);
  // Timers run before messages are read. If this process was delayed itself, a later order may be waiting.
  const endUnlessReplaced = () => setImmediate(() => order === latest && endCommand());
  timer = setTimeout(endUnlessReplaced, Math.max(0, (latest.askAtMs ?? latest.killAtMs) - machineMs()));
});
process.on('disconnect', endCommand);
process.send?.('ready', () => {});
