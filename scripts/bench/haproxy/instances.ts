/** The four instances of a measured service, the ways in which the first of them fails, and a limit for one user. */

import { once } from 'node:events';
import { createServer, type RequestListener, type Server } from 'node:http';

export const instanceCount = 4;
const workMs = 200;

const worksFor =
  (ms: number): RequestListener =>
  (_, response) =>
    setTimeout(() => response.end('ok'), ms);

const answers =
  (status: number): RequestListener =>
  (_, response) =>
    response.writeHead(status).end();

const works = worksFor(workMs);

export type Fault = (server: Server) => void;

function handleWith(server: Server, listener: RequestListener): void {
  server.removeAllListeners('request').on('request', listener);
}

function close(server: Server): void {
  server.close();
  server.closeAllConnections();
}

export const faults: Readonly<Record<string, Fault>> = {
  'refuses connections': close,
  'resets each request': (server) => handleWith(server, ({ socket }) => socket.resetAndDestroy()),
  hangs: (server) => handleWith(server, () => {}),
  'answers 503': (server) => handleWith(server, answers(503)),
  'answers 500': (server) => handleWith(server, answers(500)),
  'answers 429': (server) => handleWith(server, answers(429)),
  'answers 500 to 4 of 5 requests': (server) => {
    let turn = 0;
    handleWith(server, (request, response) => (turn++ % 5 > 0 ? answers(500) : works)(request, response));
  },
  'is five times as slow': (server) => handleWith(server, worksFor(5 * workMs)),
};

/** The header of the user who has exceeded a rate limit. */
export const limitedUser = { 'x-user': 'limited' } as const;

/** Three instances cannot carry the 16 open calls, so the pause of a healthy instance costs calls. */
const capacity = 5;

function limitOneUser(server: Server): void {
  let open = 0;
  handleWith(server, (request, response) => {
    if (request.headers['x-user'] === limitedUser['x-user']) return answers(429)(request, response);
    if (open >= capacity) return answers(503)(request, response);
    open++;
    setTimeout(() => {
      open--;
      response.end('ok');
    }, workMs);
  });
}

export interface Instances {
  /** Gives the first instance a fault. */
  fail(fault: Fault): void;
  /** Lets all instances answer 429 to one user, and 503 while they are full. */
  limitOneUser(): void;
  stop(): void;
}

export async function startInstances(ports: readonly number[]): Promise<Instances> {
  const servers = ports.map((port) => createServer(works).listen(port, '127.0.0.1'));
  await Promise.all(servers.map((server) => once(server, 'listening')));
  return {
    fail: (fault) => fault(servers[0] as Server),
    limitOneUser: () => servers.forEach(limitOneUser),
    stop: () => servers.forEach(close),
  };
}
