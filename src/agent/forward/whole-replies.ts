/** The agent usually streams a member's response. To change a response, it needs the whole body without compression. */

import type { HostRequest } from './forwarder.ts';
import type { Reply } from './member-connection.ts';

export function uncompressed(request: HostRequest): HostRequest {
  const { 'accept-encoding': _, ...headers } = request.headers;
  return { ...request, headers };
}

/** The result has no `Content-Length`, so its body can be replaced. */
export async function readWhole({ status, headers, body, rest }: Reply): Promise<Reply> {
  const { 'content-length': _, ...others } = headers;
  return { status, headers: others, body: rest ? Buffer.concat([body, ...(await rest.toArray())]) : body };
}
