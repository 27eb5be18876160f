/** Finds out what each kind of caller may do. */

import { registration } from '../../../harness/rest.ts';
import type { HostName, Installation } from './installation.ts';

const callers = ['anonymous', 'unknown', 'reader', 'staging', 'admin'] as const;

/** Lists the actions that are allowed for each caller. */
export type Access = Record<(typeof callers)[number], string[]>;

function requestsOf(id: string): Readonly<Record<string, readonly [path: string, ...flags: string[]]>> {
  const register = (environment: string) => {
    const body = registration('probe', `${id}-${environment}`, { permanent: true, metadata: { environment } });
    return ['services', '--json', JSON.stringify(body)] as const;
  };
  return {
    read: ['services/mail/instances'],
    staging: register('staging'),
    production: register('production'),
    'read key': ['kv/secret'],
    'write key': ['kv/secret', '-X', 'PUT', '--data', 'password'],
    tokens: ['tokens'],
  };
}

/** A refused action is omitted, also if 404 hides its object. Any other error is listed with its status. */
export async function accessAt(site: Installation, from: HostName, url: string): Promise<Access> {
  const rows = callers.map(async (caller) => {
    const token = caller === 'unknown' ? 'mnt_nobody-has-created-this-token' : site.tokens[caller];
    const common = ['-s', '-o', '/dev/null', '-w', '%{http_code} ', '--cacert', site.caFile];
    const requests = Object.entries(requestsOf(`${from}-${caller}`));
    const words = requests.flatMap(([, [path, ...flags]]) => [
      ...['--next', ...common, ...flags, `${url}/v1/${path}`],
      ...(token ? ['--oauth2-bearer', token] : []),
    ]);
    const statuses = (await site.hosts[from].run('curl', ...words.slice(1))).split(' ');
    const allowed = requests.flatMap(([action], at) => {
      const status = Number(statuses[at]);
      if ([401, 403, 404].includes(status)) return [];
      return status >= 200 && status < 300 ? action : `${action}: ${status}`;
    });
    return [caller, allowed] as const;
  });
  return Object.fromEntries(await Promise.all(rows)) as Access;
}
