import { closeSync, openSync } from 'node:fs';
import { isatty } from 'node:tty';

/** How the command under a lock relates to the terminal from which `lock` was started. */
export interface TerminalUse {
  /** The command stays in the terminal's session, so it can ask for a password, and gets Ctrl+C from the terminal. */
  readonly isShared: boolean;
  /**
   * No standard stream is a terminal, as under `nohup`. Node.js resets ignored signals when it starts, so the streams
   * are the only trace that `nohup` leaves.
   */
  readonly survivesHangup: boolean;
}

export function terminalUse(): TerminalUse {
  const hasStream = [0, 1, 2].some((descriptor) => isatty(descriptor));
  return { isShared: hasStream && hasControllingTerminal(), survivesHangup: !hasStream };
}

/** After `setsid`, a stream can be a terminal whose keys send no signals to this process. */
function hasControllingTerminal(): boolean {
  if (process.platform === 'win32') return true;
  try {
    closeSync(openSync('/dev/tty', 'r'));
    return true;
  } catch {
    return false;
  }
}
