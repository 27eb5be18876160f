import { Agent, request as requestOver } from 'node:http';
import { type ChannelOptions, credentials, makeGenericClientConstructor, type ServiceError } from '@grpc/grpc-js';
import { clusterServiceName, registryServiceName, serviceOf } from '../../src/shared/grpc-messages/protocol.ts';

/** A request of the benchmark of queries. A process of its own sends it, so that reading responses does not block the measured loop. */
export type Question =
  | { readonly face: 'rest'; readonly path: string; readonly method?: string; readonly body?: unknown }
  /** The stream is read until the present state is complete. */
  | { readonly face: 'sse'; readonly path: string }
  | { readonly face: 'grpc'; readonly method: string; readonly request: object }
  | { readonly face: 'grpc-watch'; readonly request: object };

export interface Asked {
  readonly question: Question;
  /** Asked so many times at once. */
  readonly times: number;
}

export interface Answered {
  /** The last response took this long. */
  readonly ms: number;
  /** HTTP status, or `OK` over gRPC; an error's message otherwise. */
  readonly status: string;
  /** Bytes over REST, instances or events over gRPC. */
  readonly size: number;
}

const [restUrl = '', grpcAddress = ''] = process.argv.slice(2);
const agent = new Agent({ keepAlive: true });
const options: ChannelOptions = { 'grpc.max_receive_message_length': -1 };
const methods = { ...serviceOf(registryServiceName), ...serviceOf(clusterServiceName) };
const Client = makeGenericClientConstructor(methods, 'Manifest');
const client = new Client(grpcAddress, credentials.createInsecure(), options);

type Outcome = Pick<Answered, 'status' | 'size'>;
type Methods = Record<
  string,
  (request: object, callback: (error: ServiceError | null, answer?: Record<string, unknown>) => void) => void
>;

function ask(question: Question): Promise<Outcome> {
  switch (question.face) {
    case 'rest':
      return overRest(question, null);
    case 'sse':
      return overRest(question, 'event: synced');
    case 'grpc':
      return overGrpc(question.method, question.request);
    case 'grpc-watch':
      return watchOverGrpc(question.request);
  }
}

interface RestQuestion {
  readonly path: string;
  readonly method?: string;
  readonly body?: unknown;
}

/** @param until ends the answer when it is read; `null`: its own end */
function overRest(question: RestQuestion, until: string | null): Promise<Outcome> {
  const { path, method = 'GET', body } = question;
  const sent = { method, headers: body === undefined ? {} : { 'content-type': 'application/json' } };
  return new Promise((resolve, reject) => {
    const request = requestOver(`${restUrl}/v1${path}`, { ...sent, ...(until === null && { agent }) }, (response) => {
      let size = 0;
      const status = response.statusCode ?? 0;
      let problem = '';
      const end = () => resolve({ status: `${status}${problem}`, size });
      response.on('data', (chunk: Buffer) => {
        size += chunk.length;
        if (status >= 400) problem += chunk;
        if (until === null || !chunk.includes(until)) return;
        end();
        response.destroy();
      });
      response.on('end', end);
    });
    request.on('error', reject);
    request.end(body === undefined ? undefined : JSON.stringify(body));
  });
}

function overGrpc(method: string, request: object): Promise<Outcome> {
  return new Promise((resolve) => {
    (client as unknown as Methods)[method]?.call(client, request, (error, answer) => {
      const [list] = Object.values(answer ?? {}).filter(Array.isArray);
      resolve(error ? { status: error.details, size: 0 } : { status: 'OK', size: list?.length ?? 0 });
    });
  });
}

function watchOverGrpc(request: object): Promise<Outcome> {
  return new Promise((resolve) => {
    let size = 0;
    const stream = client.Watch?.(request);
    stream?.on('data', ({ synced }: { synced?: object }) => {
      size++;
      if (!synced) return;
      resolve({ status: 'OK', size });
      stream.cancel();
    });
    stream?.on('error', (error: ServiceError) => resolve({ status: error.details, size }));
  });
}

process.on('message', async ({ question, times }: Asked) => {
  const startedMs = performance.now();
  const outcomes = await Promise.all(Array.from({ length: times }, () => ask(question)));
  const ms = performance.now() - startedMs;
  process.send?.({ ms, ...(outcomes[0] ?? { status: 'none', size: 0 }) } satisfies Answered);
});
process.send?.('ready');
