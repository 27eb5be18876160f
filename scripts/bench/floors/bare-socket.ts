import { fork } from 'node:child_process';
import { once } from 'node:events';
import { request as httpRequest, type IncomingMessage } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import type { Request } from '../load/load.ts';
import { fillText } from '../load/template.ts';

const program = fileURLToPath(new URL('bare-server.ts', import.meta.url));
const runTypescript = new URL('../../run-typescript.mjs', import.meta.url).href;

/** A process that does nothing but send a member's response to every request. No server on Node.js can be much faster. */
export interface BareSocket {
  readonly target: string;
  readonly pid: number;
  stop(): void;
}

/** @param member its REST address, to copy a response. A gRPC request knows the size of its response already. */
export async function startBareSocket(request: Request, member: string): Promise<BareSocket> {
  const response = await responseTo(request, member);
  const child = fork(program, { execArgv: ['--import', runTypescript], serialization: 'advanced' });
  child.send({ kind: request.kind, response });
  const [port] = await once(child, 'message', { signal: AbortSignal.timeout(60_000) });
  return { target: `127.0.0.1:${port}`, pid: child.pid ?? 0, stop: () => child.kill('SIGKILL') };
}

async function responseTo(request: Request, member: string): Promise<Buffer> {
  if (request.kind === 'grpc') return Buffer.alloc((request.answerBytes.least + request.answerBytes.most) >> 1);
  const { method, path, body } = request;
  const headers = { connection: 'keep-alive', ...(body !== null && { 'content-type': 'application/json' }) };
  const sent = httpRequest(`http://${member}${fillText(path, 0)}`, { method, headers, agent: false });
  const [response] = (await once(sent.end(fillText(body ?? '', 0)), 'response')) as [IncomingMessage];
  const content = await buffer(response);
  const fields = Object.entries(response.headers).map(([name, value]) =>
    name === 'transfer-encoding' ? `content-length: ${content.length}` : `${name}: ${value}`,
  );
  const head = [`HTTP/1.1 ${response.statusCode} ${response.statusMessage}`, ...fields, '', ''].join('\r\n');
  return Buffer.concat([Buffer.from(head, 'latin1'), content]);
}
