import type { IncomingHttpHeaders } from 'node:http';

/**
 * Returns the path below which a proxy serves the registry, such as `/registry`, or else an empty string. The result is
 * safe in HTML and in a shell, and cannot name another host.
 */
export function forwardedPrefix(headers: IncomingHttpHeaders): string {
  const [first = ''] = String(headers['x-forwarded-prefix'] ?? '').split(',', 1);
  return /^\/(?!\/)[\w.~%/-]{0,200}$/.test(first) ? first.replace(/\/$/, '') : '';
}
