// A program that was written for Consul, and knows only its host agent.
import { Resolver } from 'node:dns/promises';
import { repeatAll } from './journal.mjs';

const environmentAt = JSON.parse(process.argv[2]);
const resolver = new Resolver();
resolver.setServers(['127.0.0.1:8600']);

async function ask(path, init) {
  const response = await fetch(`http://127.0.0.1:8500/v1/${path}`, init);
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
  return response.json();
}

repeatAll({
  dns: async () => (await resolver.resolve4('pg.service.consul')).map((address) => environmentAt[address]),
  health: async () => (await ask('health/service/pg?passing')).map(({ Node }) => environmentAt[Node.Address]),
  async put(id) {
    if (!(await ask(`kv/written/${id}`, { method: 'PUT', body: id }))) throw new Error('The agent has returned false.');
  },
});
