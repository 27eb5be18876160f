import { once } from 'node:events';
import { access, constants } from 'node:fs/promises';
import { createServer } from 'node:net';
import { errorText } from '../shared/base/text/error-text.ts';
import type { AgentLog } from './agent-log.ts';
import type { AgentConfig } from './config/agent-config.ts';
import { isEveryInterface, listenOnAll } from './listening.ts';
import { Inventory } from './services/inventory.ts';
import { DiskStore } from './services/store.ts';
import { StartError } from './start-error.ts';

/**
 * Finds what would stop a start, and changes nothing. It does not try the ports, because Consul can still have them. It
 * accepts a missing data directory, because systemd creates that with its own rights.
 * @throws ConfigError or StartError
 */
export async function checkStart(config: AgentConfig, dataDirectory: string, log: AgentLog): Promise<void> {
  const opened = await new DiskStore(dataDirectory, log).peek();
  const stored = new Inventory(opened?.saved.inventory).withoutContainers();
  (opened?.isSameBoot && !opened.isCopy ? stored : stored.afterReboot()).withFiles(config);
  await checkListeners(config);
  await access(`${dataDirectory}/`, constants.R_OK | constants.W_OK | constants.X_OK).catch(
    (error: NodeJS.ErrnoException) => {
      if (error.code !== 'ENOENT') throw unusableDirectory(dataDirectory, error);
    },
  );
}

export function unusableDirectory(dataDirectory: string, error: unknown): StartError {
  const message = `cannot use the data directory ${dataDirectory}: ${errorText(error)}`;
  return new StartError(message, 'choose a directory that this user may write with --data-dir');
}

async function checkListeners(config: AgentConfig): Promise<void> {
  const kinds = ['http', 'https', 'dns'] as const;
  for (const [at, kind] of kinds.entries()) {
    const [hosts, port] = [config[`${kind}Addresses`], config[`${kind}Port`]];
    await listenOnAll({ listen: tryAddress }, kind, hosts, port);
    const overlaps = (other: string) => hosts.some((host) => host === other || [host, other].some(isEveryInterface));
    const rival = kinds
      .slice(0, at)
      .find((each) => config[`${each}Port`] === port && config[`${each}Addresses`].some(overlaps));
    if (port && rival)
      throw new StartError(`ports.${rival} and ports.${kind} are both ${port}`, 'give each its own port');
  }
}

async function tryAddress(host: string, port: number): Promise<number> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, host), 'listening');
  server.close();
  return port;
}
