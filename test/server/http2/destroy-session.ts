import type { Http2Session } from 'node:http2';
import { setImmediate } from 'node:timers/promises';

/**
 * Destroys a session of `node:http2` in the next turn of the event loop.
 *
 * Code that has awaited the end of a stream continues while nghttp2 still reads that stream's last frame. If the code
 * destroys a session with several open streams there, Node.js 20 frees the stream, and nghttp2 then writes to the freed
 * memory. The process sometimes aborts later, and Vitest reports only "Worker exited unexpectedly".
 */
export async function destroySession(session: Http2Session): Promise<void> {
  await setImmediate();
  session.destroy();
}
