import { entryOverheadBytes } from '../log-encoding/block.ts';
import type { PeerMessage } from './transport.ts';

/** The size that is assumed for a message apart from its payload. */
const fixedBytes = 64;
const stringOverheadBytes = 8;

/** Estimates the size of a message, in memory and on the wire. The estimate is never much too low. */
export function messageBytes(message: PeerMessage): number {
  switch (message.type) {
    case 'append-request':
      return message.entries.reduce((sum, entry) => sum + entry.data.length + entryOverheadBytes, fixedBytes);
    case 'forward-commands':
      return message.commands.reduce(
        (sum, { requestId, command }) => sum + requestId.length + command.length + stringOverheadBytes,
        fixedBytes,
      );
    case 'forward-rejected':
      return message.requestIds.reduce(
        (sum, requestId) => sum + requestId.length + stringOverheadBytes,
        fixedBytes + (message.error?.message.length ?? 0),
      );
    case 'snapshot-chunk':
    case 'history-page':
      return message.data.length + 2 * fixedBytes;
    case 'member-report':
      return fixedBytes * (1 + 3 * (message.testimonies?.length ?? 0));
    case 'confirm-checks':
      return fixedBytes * (1 + message.checks.length);
    case 'checks-confirmed':
      return message.results.reduce((sum, { output }) => sum + output.length + fixedBytes, fixedBytes);
    default:
      return fixedBytes;
  }
}
