import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { setTimeout } from 'node:timers/promises';
import { call } from '../../../test/harness/rest.ts';
import { cpuSecondsOf } from '../process-usage.ts';
import { healthPath, host, registerInstance, type Servers } from './servers.ts';

/** Measures the milliseconds from sending a change until all queries have their response. @throws Error if a response lacks the change */
export async function timeOfChange(servers: Servers, queries: number): Promise<number> {
  const { httpPorts, pids } = servers;
  const { headers } = await call(`http://${host}:${httpPorts[0]}`, 'GET', healthPath);
  const request = `GET ${healthPath}&index=${headers['x-consul-index']}&wait=30s HTTP/1.1\r\nHost: ${host}\r\n\r\n`;
  const sockets: Socket[] = [];
  try {
    const responses: Promise<string>[] = [];
    for (let i = 0; i < queries; i++) {
      const socket = connect(httpPorts[i % httpPorts.length] ?? 0, host);
      sockets.push(socket);
      responses.push(responseOn(socket));
      await once(socket, 'connect');
      socket.write(request);
    }
    await untilIdle(pids);
    const mark = randomUUID();
    const beganMs = performance.now();
    const [durationMs] = await Promise.all([
      Promise.all(responses).then(() => performance.now() - beganMs),
      registerInstance(servers, 0, mark),
    ]);
    // The chunk headers are removed first, because a mark can be split between two chunks.
    const wrong = (await Promise.all(responses)).find((text) => !text.replace(/\r\n\w+\r\n/g, '').includes(mark));
    if (wrong !== undefined) throw new Error(`A blocking query ended without the change: ${wrong.slice(0, 300)}`);
    return durationMs;
  } finally {
    for (const socket of sockets) socket.destroy();
  }
}

/** Uses a plain socket, because the HTTP client of Node.js would take more time than the servers that are measured. */
function responseOn(socket: Socket): Promise<string> {
  return new Promise((resolve) => {
    let text = '';
    socket.on('error', () => {}).on('close', () => resolve(text));
    socket.on('data', (bytes: Buffer) => {
      text += bytes.toString('latin1');
      const bodyAt = text.indexOf('\r\n\r\n') + 4;
      const length = /^content-length: (\d+)/im.exec(text.slice(0, bodyAt))?.[1];
      if (length ? text.length >= bodyAt + Number(length) : text.endsWith('\r\n0\r\n\r\n')) resolve(text);
    });
  });
}

/** A server does not confirm that a query is blocking. When the servers stop using CPU time, they have read all queries. */
async function untilIdle(pids: readonly number[]): Promise<void> {
  for (let looks = 0; looks < 20; looks++) {
    const before = cpuSecondsOf(pids);
    await setTimeout(250);
    if (cpuSecondsOf(pids) - before < 0.035) return;
  }
}
