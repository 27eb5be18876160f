import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import type { System } from '../../src/agent/config/address-finder.ts';
import { readConfiguration } from '../../src/agent/config/read-configuration.ts';
import { addressAtStart } from '../../src/agent/own-address.ts';
import { Inventory } from '../../src/agent/services/inventory.ts';
import { DiskStore } from '../../src/agent/services/store.ts';
import { createLogger } from '../../src/server/config/logger.ts';

// The machine has two networks. The members are in the second one, and the name `gone` does not resolve.
const system: System = {
  has: () => true,
  machine: async () => ({
    hostname: 'h',
    addresses: ['10.0.0.7', '192.168.5.2'].map((address, at) => ({ interface: `eth${at}`, address })),
  }),
  sourcesFor: async (url) => (url === 'http://gone' ? Promise.reject(new Error('ENOTFOUND')) : ['192.168.5.2']),
};

test.each(['member', 'gone'])(
  'with the URL of %s, a start takes the saved address, or else the route to a member',
  async (name) => {
    const dataDirectory = mkdtempSync(join(tmpdir(), 'manifest-agent-'));
    onTestFinished(() => rmSync(dataDirectory, { recursive: true }));
    const [urls, log] = [[`http://${name}`], createLogger('silent', {}, { write() {} })];
    const found = { identity: 'c', members: [{ address: 'http://member', node: 'n1' }] };
    writeFileSync(join(dataDirectory, 'members.json'), JSON.stringify({ urls, found }));
    const setup = { config: await readConfiguration({ directories: [], files: [] }), urls, dataDirectory, log, system };
    expect(await addressAtStart(setup)).toBe('192.168.5.2');
    const running = new DiskStore(dataDirectory, log);
    await running.open();
    onTestFinished(() => running.close());
    const node = { name: 'h', address: '10.0.0.7' };
    await running.save({ node, datacenter: null, inventory: new Inventory().record, results: [], instances: [] });
    expect(await addressAtStart(setup)).toBe('10.0.0.7');
  },
);
