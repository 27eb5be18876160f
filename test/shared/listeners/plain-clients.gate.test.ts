import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { servePlainClients } from '../../../src/shared/listeners/plain-clients.ts';
import { freePorts } from '../../harness/cluster.ts';

async function connectTo(listener: RequestListener) {
  const server = createServer(listener);
  servePlainClients(server);
  const [port = 0] = await freePorts(1);
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const client = connect({ port, host: '127.0.0.1', allowHalfOpen: true, noDelay: true });
  onTestFinished(() => {
    client.destroy();
    server.close();
  });
  const [socket] = await once(server, 'connection');
  /** Sends one packet, and waits until the server has read it. */
  const send = async (packet: string) => {
    const read = once(socket, 'data');
    client.write(packet);
    await read;
  };
  return { server, client, send };
}

const echo: RequestListener = async (request, response) => response.end(`<${request.url} ${await text(request)}>`);

test('encodes each request line of a connection, also in several packets, and changes no body', async () => {
  const { client, send } = await connectTo(echo);
  const body = 'GET /é HTTP/1.1\r\n';
  await send(`PUT /°?a=ü HTTP/1.1\r\nHost: a\r\nContent-Length: ${Buffer.byteLength(body)}\r\n\r\n`);
  await send(body);
  await send('GET /ä');
  client.end('ö HTTP/1.1\r\nHost: a\r\n\r\n');
  expect((await text(client)).match(/<[^>]*>/g)).toEqual([`</%C2%B0?a=%C3%BC ${body}>`, '</%C3%A4%C3%B6 >']);
});

test('notices that the client of a blocking query has gone', async () => {
  const { server, client } = await connectTo(() => {});
  client.end('GET /v1/kv/a?index=7 HTTP/1.1\r\nHost: a\r\n\r\n');
  const [, response] = await once(server, 'request');
  await once(response, 'close');
  expect(response.writableFinished).toBe(false);
});
