import { type ChildProcess, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { afterEach, expect, it } from 'vitest';

const project = join(import.meta.dirname, '../../../..');

/** Each request for `/fill` takes half a megabyte that nothing counts, for as long as its connection is open. */
const server = `
  const { createServer } = await import('node:http');
  const { pino } = await import('pino');
  const { clientBudget } = await import(${JSON.stringify(join(project, 'src/server/api/admission/budget.ts'))});
  const { Connections } = await import(${JSON.stringify(join(project, 'src/server/api/admission/connections.ts'))});
  const server = createServer((request, response) => {
    if (request.url === '/fill') request.socket.memory = Array.from({ length: 5_000 }, (_, i) => [i, 'x'.repeat(i % 90)].join());
    if (request.url === '/fill') response.write('filled');
    else response.end('ok');
  });
  new Connections(1_000, 'REST', pino({ enabled: false }), clientBudget.guard).watch(server);
  server.listen(0, '127.0.0.1', () => console.log(server.address().port));
`;

let child: ChildProcess | undefined;
afterEach(() => child?.kill('SIGKILL'));

it('a process whose heap is nearly full closes the connections of its clients, and goes on', async () => {
  const options = ['--max-old-space-size=128', '--input-type=module'];
  child = spawn(process.execPath, [...options, '--eval', server], { cwd: project, stdio: ['ignore', 'pipe', 'pipe'] });
  const lines = createInterface({ input: child.stdout as NodeJS.ReadableStream });
  const port = await new Promise((resolve) => lines.once('line', resolve));
  const url = `http://127.0.0.1:${port}`;
  // Twice the heap. A connection that is closed during its request ends it.
  const responses = [];
  for (let i = 0; i < 500; i++) {
    // A response that is collected closes its connection.
    responses.push(await fetch(`${url}/fill`).catch(() => {}));
    // Time for more collections. By default, V8 ends a process after a few that free almost nothing.
    await setTimeout(5);
  }
  // Connections may be closed once more.
  const response = () =>
    fetch(url).then(
      (served) => served.text(),
      () => 'closed',
    );
  await expect.poll(response).toBe('ok');
  expect([child.exitCode, child.signalCode]).toEqual([null, null]);
  await expect(responses[0]?.text()).rejects.toThrow('terminated');
});
