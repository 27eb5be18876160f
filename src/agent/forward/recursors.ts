import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { connect, isIPv6 } from 'node:net';
import type { Facilities } from '../../client/calls/facilities.ts';
import { responseCodes } from '../../shared/listeners/dns-packets.ts';
import type { Endpoint } from '../../shared/replicated/endpoints.ts';
import { framed, isResponse, messagesIn, responseCodeOf } from './dns-messages.ts';

/** This is the default of Consul's `recursor_timeout`. */
const timeoutMs = 2_000;

/** Asks one recursor after the other. @returns `null` if none has given a result */
export async function recurse(
  recursors: readonly Endpoint[],
  packet: Buffer,
  isTcp: boolean,
  facilities: Facilities,
): Promise<Buffer | null> {
  // A random id on a new port makes a forged response hard to guess, whatever ids the caller uses.
  const query = Buffer.from(packet);
  query.writeUInt16BE(randomInt(0x10000));
  for (const recursor of recursors) {
    const response = await ask(recursor, query, isTcp, facilities);
    const code = response && responseCodeOf(response);
    if (!response || (code !== responseCodes.NOERROR && code !== responseCodes.NXDOMAIN)) continue;
    packet.copy(response, 0, 0, 2);
    return response;
  }
  return null;
}

async function ask({ host, port }: Endpoint, query: Buffer, isTcp: boolean, facilities: Facilities) {
  let close = () => {};
  let cancel = () => {};
  const response = await new Promise<Buffer | null>((resolve) => {
    const fail = () => resolve(null);
    const receive = (message: Buffer) => {
      if (isResponse(message) && message.readUInt16BE() === query.readUInt16BE()) resolve(message);
    };
    cancel = facilities.after(timeoutMs, fail);
    if (isTcp) {
      const socket = connect(port, host).on('error', fail);
      close = () => socket.destroy();
      socket.write(framed(query));
      const first = messagesIn(socket, 0xffff).next();
      first.then(({ value }) => value && receive(value)).then(fail, fail);
    } else {
      const socket = createSocket(isIPv6(host) ? 'udp6' : 'udp4');
      close = () => socket.close();
      socket.on('error', fail).on('message', receive);
      socket.once('connect', () => socket.send(query)).connect(port, host);
    }
  });
  cancel();
  close();
  return response;
}
