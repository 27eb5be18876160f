import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';
import { toolPath } from '../../harness/tools.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { adapted, blocksIn, sectionOf } from '../recipes/pages.ts';
import { startProgram, temporaryDirectory, timeoutMs } from './program.ts';

export const haproxy = toolPath('haproxy');

/**
 * Starts the HAProxy that docs/proxies.md puts on the machine of a program that holds a lock.
 * @param caFile the CA of members that use TLS
 */
export async function startLocalProxy(memberUrls: readonly string[], caFile?: string) {
  const section = sectionOf('proxies.md', 'Programs that hold locks');
  const [port, innerPort] = await freePorts(2);
  const [, tlsLine = ''] = /`(default-server ssl .*?)`/.exec(section) ?? [];
  const configuration = adapted(blocksIn(section, 'text').join(''), {
    '127.0.0.1:8500': `127.0.0.1:${port}`,
    '127.0.0.1:8499': `127.0.0.1:${innerPort}`,
    ...Object.fromEntries(memberUrls.map((url, i) => [`10.0.0.${i + 1}:8500`, new URL(url).host])),
    ...(caFile && { 'listen members\n': `listen members\n${tlsLine}\n`, '/etc/haproxy/ca.pem': caFile }),
  });
  const file = join(temporaryDirectory(), 'haproxy.cfg');
  writeFileSync(file, configuration);
  const states = new Map<string, string>();
  startProgram(haproxy, ['-db', '-f', file], {}).stderr?.on('data', (text) => {
    for (const [, name = '', state = ''] of String(text).matchAll(/members\/(\S+) is (UP|DOWN)/g))
      states.set(name, state);
  });
  const url = `http://127.0.0.1:${port}`;
  const isReady = async () => (await call(url, 'GET', '/readyz')).status === 200 || undefined;
  await waitFor(isReady, { timeoutMs, what: 'HAProxy' });
  const marks = (member: number, state: 'UP' | 'DOWN') =>
    waitFor(() => (states.get(`node-${member + 1}`) ?? 'UP') === state || undefined, {
      timeoutMs,
      what: `HAProxy to mark member ${member} as ${state}`,
    });
  return { url, marks };
}
