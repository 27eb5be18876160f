/** Only the status of a response counts for a check, so a header that the parser of Node.js refuses must not fail it. */

import type { Socket } from 'node:net';

const protocol = 'HTTP/';

const validHeader = /^[\w!#$%&'*+.^`|~-]+:[\t -~\x80-\xff]*$/;

/** Returns the head without its malformed headers, and with at most one valid `Content-Length`. */
function tidied(head: string): string {
  const [statusLine = '', ...lines] = head.replace(/\r?\n[ \t]+/g, ' ').split(/\r?\n/);
  const length = lines.find((line) => /^content-length:[ \t]*\d{1,15}[ \t]*$/i.test(line));
  const others = lines.filter((line) => validHeader.test(line) && !/^content-length:/i.test(line));
  return [statusLine.replace(/ +/g, ' '), ...others, ...(length ? [length.trimEnd()] : []), '\r\n'].join('\r\n');
}

/**
 * Tidies the head of the one response on a socket before the parser reads it. Other input stays as it is.
 * @param maxBytes the size above which the parser refuses a head
 */
export function withTidyHeads(socket: Socket, maxBytes: number): Socket {
  const push = socket.push.bind(socket);
  let unread = '';
  const passOn = (text: string): boolean => push(Buffer.from(text, 'latin1'));
  const finish = (text: string): boolean => {
    socket.push = push;
    return passOn(text);
  };
  socket.push = (chunk: Buffer | null) => {
    if (chunk === null) {
      finish(unread);
      return push(null);
    }
    // The search skips what was searched before, because a target can send its head byte by byte.
    const blankLine = Object.assign(/\n\r?\n/g, { lastIndex: Math.max(0, unread.length - 2) });
    unread += chunk.toString('latin1');
    for (;;) {
      if (!protocol.startsWith(unread.slice(0, protocol.length))) return finish(unread);
      const isComplete = blankLine.test(unread);
      if ((isComplete ? blankLine.lastIndex : unread.length) > maxBytes) return finish(unread);
      if (!isComplete) return true;
      const head = tidied(unread.slice(0, blankLine.lastIndex));
      unread = unread.slice(blankLine.lastIndex);
      // The real head follows an interim response, such as 103 Early Hints.
      if (!/^\S+ 1(?!01)\d\d/.test(head)) return finish(head + unread);
      passOn(head);
      blankLine.lastIndex = 0;
    }
  };
  return socket;
}
