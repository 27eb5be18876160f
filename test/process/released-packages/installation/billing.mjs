// An instance of `billing` that uses the client in its first argument. It calls its own service, looks up the others,
// writes, takes a lock, and stands for election.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { environment, note, program, repeatAll } from './journal.mjs';

const { fetchByName, ManifestClient } = await import(process.argv[2]);
const client = new ManifestClient(undefined, { timeoutMs: 30_000 });
const call = fetchByName(client, { attemptTimeoutMs: 30_000 });

const server = createServer(async (request, response) => {
  const id = await text(request);
  if (id) note({ type: 'received', id });
  // Some POSTs fail after they have taken effect, which tempts the caller to repeat them.
  response.writeHead(id.endsWith('7') ? 503 : 200).end(environment);
});

async function hold(lock, token, until) {
  note({ type: 'acquired', lock, token });
  await until;
  note({ type: 'released', lock, token });
}

const send = async (init) => [await (await call('http://billing/', init)).text()];
const lookUp = (name) => async () => [(await client.getService(name)).metadata.environment ?? 'production'];

const ttl = JSON.parse(process.env.TTL);
const metadata = { dependencies: ['pg', 'mail', 'search'] };
await client.serve(
  { name: 'billing', id: program, version: '1.0.0', server: server.listen(0), candidate: true, ttl, metadata },
  {
    lead: ({ signal, fencingToken }) => hold(`leader in ${environment}`, fencingToken, once(signal, 'abort')),
    close: () => stop(),
  },
);

const stop = repeatAll({
  get: () => send(),
  post: (id) => send({ method: 'POST', body: id }),
  pg: lookUp('pg'),
  mail: lookUp('mail'),
  search: lookUp('search'),
  async register(id) {
    const interfaces = { CLI: 'written' };
    await client.register({
      name: 'written',
      id,
      version: '1.0.0',
      interfaces,
      permanent: true,
      metadata: { environment },
    });
  },
  lock: () =>
    client.withLock('job', { environment }, ({ fencingToken }) =>
      hold(`job in ${environment}`, fencingToken, sleep(1_500)),
    ),
});
