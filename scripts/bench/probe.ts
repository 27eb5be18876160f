import { Client, credentials, Metadata } from '@grpc/grpc-js';
import { bodiesOf, prefixBytes } from './load/grpc-frame.ts';
import type { GrpcRequest } from './load/load.ts';

const timeoutMs = 10_000;

/**
 * Asks once with a whole gRPC client, which looks at the status, so that a generator can tell right answers by their size.
 * @param tolerance bytes by which right answers may be shorter and longer than this one: revisions grow
 * @throws Error when the call fails
 */
export async function probed(
  target: string,
  request: Omit<GrpcRequest, 'answerBytes'>,
  tolerance: { readonly less: number; readonly more: number },
  number = 0,
): Promise<GrpcRequest> {
  // A lease that the load will grant does not exist yet.
  const lease = request.lease === 'existing' ? request.lease : undefined;
  const bytes = bodiesOf({ ...request, lease })(number).subarray(prefixBytes);
  const ca = request.access?.ca;
  const client = new Client(target, ca ? credentials.createSsl(Buffer.from(ca)) : credentials.createInsecure());
  try {
    const answer = await ask(client, request, bytes);
    const most = answer.length + tolerance.more + (request.optionalBytes ?? 0);
    return { ...request, answerBytes: { least: answer.length - tolerance.less, most } };
  } catch (error) {
    throw new Error(`${request.path} cannot be measured, because it fails: ${(error as Error).message}`);
  } finally {
    client.close();
  }
}

const same = (bytes: Buffer) => bytes;

function ask(
  client: Client,
  { path, call, access }: Omit<GrpcRequest, 'answerBytes'>,
  message: Buffer,
): Promise<Buffer> {
  const options = { deadline: Date.now() + timeoutMs };
  const metadata = new Metadata();
  if (access?.token) metadata.set('authorization', `Bearer ${access.token}`);
  return new Promise((resolve, reject) => {
    if (call === 'unary') {
      client.makeUnaryRequest(path, same, same, message, metadata, options, (error, answer) =>
        error ? reject(error) : resolve(answer ?? Buffer.alloc(0)),
      );
      return;
    }
    const stream = client.makeBidiStreamRequest(path, same, same, metadata, options);
    stream.once('data', (answer: Buffer) => {
      resolve(answer);
      stream.end();
    });
    stream.on('error', reject);
    stream.write(message);
  });
}
