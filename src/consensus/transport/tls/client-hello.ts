import type { Socket } from 'node:net';
import { notTls, otherSecret } from './peer-tls.ts';
import { findServerName, type ServerNames } from './server-names.ts';

/** Header of a TLS record, then type and length of the handshake message in it (RFC 8446, sections 5.1 and 4). */
const headerBytes = 9;
const recordHeaderBytes = 5;
const handshakeRecord = 22;
const messageHeaderBytes = 4;

/** The size limit of a ClientHello. Members send up to 2 KB. */
const maxBytes = 4 * 1024;

/** A fatal alert, handshake_failure (RFC 8446, section 6.2). */
const handshakeFailure = Buffer.from([21, 3, 3, 0, 2, 2, 40]);

/**
 * Checks the first message of a TLS client before OpenSSL reads it. OpenSSL compares each key share with each supported
 * group: with 64 KB of them, one message blocks the event loop for 50 ms. Only a member can create a valid server name,
 * so other clients cost almost no CPU time.
 * @param checked is called with the problem, or with `null` if the handshake may begin. In that case, the bytes that
 *   were read are put back into the socket.
 */
export async function checkClientHello(
  socket: Socket,
  serverNames: Pick<ServerNames, 'accept' | 'wasUsed'>,
  checked: (problem: string | null) => void,
): Promise<void> {
  const header = await readBytes(socket, headerBytes);
  const problem = header && problemOf(header);
  if (problem) return checked(problem);
  const rest = header && (await readBytes(socket, recordHeaderBytes + header.readUInt16BE(3) - headerBytes));
  // The client has ended the connection.
  if (!rest) return void socket.destroy();
  const message = Buffer.concat([header, rest]);
  const name = findServerName(message);
  if (serverNames.accept(name)) {
    socket.unshift(message);
    return checked(null);
  }
  socket.write(handshakeFailure);
  // grpc-js reuses a server name after an interrupted handshake, so a repeated name does not indicate a wrong secret.
  checked(serverNames.wasUsed(name) ? 'it repeats an earlier handshake' : otherSecret);
}

/** @returns `null` if the connection ends before `count` bytes have arrived */
function readBytes(socket: Socket, count: number): Promise<Buffer | null> {
  return new Promise((resolve) => {
    const read = () => {
      const bytes: Buffer | null = socket.read(count);
      if (!bytes) return;
      socket.off('readable', read);
      resolve(bytes.length < count ? null : bytes);
    };
    socket.on('readable', read);
    read();
  });
}

function problemOf(header: Buffer): string | null {
  if (header[0] !== handshakeRecord) return notTls;
  const recordBytes = header.readUInt16BE(3);
  // A record that is too short for the message header is refused: OpenSSL would read the length from the next record.
  const isDivided = recordBytes < messageHeaderBytes;
  return isDivided || Math.max(recordBytes, header.readUIntBE(6, 3)) > maxBytes
    ? 'its TLS handshake begins with a message that no member sends'
    : null;
}
