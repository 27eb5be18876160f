import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { onTestFinished } from 'vitest';
import { readConfiguration } from '../../src/agent/config/read-configuration.ts';
import { HostAgent, type HostAgentOptions } from '../../src/agent/host-agent.ts';
import { startMember } from '../server/api/dns/dns-member.ts';
import { directoryWith } from './config/directories.ts';

export interface WholeAgent {
  readonly agent: HostAgent;
  readonly memberPort: number;
  reloadWith(settings: object): Promise<void>;
}

/** Starts a member and the agent `web-4` in this process. The agent has only the ports that the settings give it. */
export async function startAgent(settings: object, containers?: HostAgentOptions['containers']): Promise<WholeAgent> {
  const member = await startMember();
  onTestFinished(member.stop);
  const defaults = { node_name: 'web-4', advertise_addr: '127.0.0.1', ports: { http: -1, dns: -1 } };
  const directory = directoryWith({ 'a.json': defaults, 'b.json': settings });
  const readConfig = () => readConfiguration({ directories: [directory] });
  const agent = new HostAgent({
    urls: [member.url],
    config: await readConfig(),
    readConfig,
    containers,
    dataDirectory: join(directory, 'data'),
    log: pino({ level: 'silent' }),
  });
  await agent.start();
  onTestFinished(() => agent.stop());
  return {
    agent,
    memberPort: Number(new URL(member.url).port),
    reloadWith(further) {
      writeFileSync(join(directory, 'c.json'), JSON.stringify(further));
      return agent.reload();
    },
  };
}
