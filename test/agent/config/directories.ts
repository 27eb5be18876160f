import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import type { AgentConfig } from '../../../src/agent/config/agent-config.ts';
import type { Machine } from '../../../src/agent/config/machine.ts';
import { readConfiguration } from '../../../src/agent/config/read-configuration.ts';

export type Files = Readonly<Record<string, string | Uint8Array | object>>;

export const machine: Machine = {
  hostname: 'db-1',
  addresses: [
    { interface: 'eth0', address: 'fe80::1' },
    { interface: 'eth0', address: '203.0.113.7' },
    { interface: 'lo', address: '127.0.0.1' },
    { interface: 'eth1', address: '10.0.0.7' },
    { interface: 'docker0', address: '172.17.0.1' },
  ],
};

/** An object is saved as JSON with one key on each line. */
export function directoryWith(files: Files): string {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-consul.d-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  for (const [name, content] of Object.entries(files)) {
    const isSaved = typeof content === 'string' || content instanceof Uint8Array;
    writeFileSync(join(directory, name), isSaved ? content : JSON.stringify(content, null, 2));
  }
  return directory;
}

export function configOf(files: Files): Promise<AgentConfig> {
  return readConfiguration({ directories: [directoryWith(files)] }, machine);
}

export function withoutDirectory(text: string): string {
  return text.replaceAll(/\S*manifest-consul\.d-\w+[/\\]/g, '');
}
