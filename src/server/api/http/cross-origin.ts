import type { FastifyInstance } from 'fastify';
import { isLoopback } from '../../../shared/base/loopback.ts';

/**
 * `Content-Type` is omitted on purpose. Browsers cache the result of a preflight, which must not allow a write to the
 * same URL.
 */
const allowedHeaders = 'authorization, if-none-match, last-event-id, x-manifest-own-environment, x-request-id';

const maxAgeSeconds = 600;

/** The origin of the VS Code window. No web page can have this origin. */
const editorOrigin = 'vscode-file://vscode-app';

/**
 * Lets VS Code read the paths below `prefix` (CORS). Allowing the origin `*` would let every web page read internal
 * addresses.
 */
export function allowEditors(app: FastifyInstance, prefix: string): void {
  app.addHook('onRequest', ({ method, url, headers }, reply, done) => {
    if (headers.origin !== editorOrigin || !url.startsWith(`${prefix}/`)) return done();
    reply.header('vary', 'origin').header('access-control-allow-origin', editorOrigin);
    if (method !== 'OPTIONS') return done();
    reply
      .status(204)
      .header('access-control-allow-methods', 'GET, OPTIONS')
      .header('access-control-allow-headers', 'authorization, content-type')
      .header('access-control-max-age', maxAgeSeconds)
      .send();
  });
}

/**
 * Lets web pages that another member of the cluster served read from this member (CORS), so that the web UI keeps
 * working when its own member fails. No page of another origin gets permission to write.
 * @param memberAddresses returns the REST addresses of all members, this member's first
 * @param allowedHosts further host names of members, in lower case
 */
export function allowPagesOfMembers(
  app: FastifyInstance,
  memberAddresses: () => readonly string[],
  allowedHosts: readonly string[] = [],
): void {
  app.addHook('onRequest', ({ method, headers }, reply, done) => {
    const { origin, host = '' } = headers;
    if (origin === undefined) return done();
    reply.header('vary', 'origin');
    const isPreflight = method === 'OPTIONS';
    const wanted = isPreflight ? headers['access-control-request-method'] : method;
    const isRead = wanted === 'GET' || wanted === 'HEAD';
    if (!isRead || !isServedByMember(origin, `http://${host}`, memberAddresses(), allowedHosts)) return done();
    reply.header('access-control-allow-origin', origin);
    if (!isPreflight) {
      reply.header('access-control-expose-headers', '*');
      return done();
    }
    reply
      .status(204)
      .header('access-control-allow-headers', allowedHeaders)
      .header('access-control-max-age', maxAgeSeconds)
      .send();
  });
}

/**
 * Whether `origin` is the REST address of a member. Browsers can use other host names than the members advertise:
 * `127.0.0.1` for `localhost`, or the name of the machine on which the containers of all members run. Members with the
 * same advertised host run on one machine, so the browser must reach them under the same name.
 * @param target the origin to which the browser sent the request
 */
function isServedByMember(
  origin: string,
  target: string,
  memberAddresses: readonly string[],
  allowedHosts: readonly string[],
): boolean {
  const [page, own, ...others] = [origin, ...memberAddresses].map((address) => URL.parse(address));
  if (!page || !own) return false;
  const isHere = isSameHost(page.hostname, URL.parse(target)?.hostname ?? '');
  const isNamed = ({ hostname }: URL) => hostname === page.hostname || allowedHosts.includes(page.hostname);
  return [own, ...others].some(
    (member) =>
      member?.protocol === page.protocol &&
      member.port === page.port &&
      // A loopback address means the machine of the browser, where any program can use the port.
      ((isHere && isSameHost(member.hostname, own.hostname)) || (!isLoopback(page.hostname) && isNamed(member))),
  );
}

function isSameHost(a: string, b: string): boolean {
  return a === b || (isLoopback(a) && isLoopback(b));
}
