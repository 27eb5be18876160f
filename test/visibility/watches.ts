/** Opens the watches of REST and gRPC, and builds the state that a client would build from their events. */

import { createInterface } from 'node:readline';
import { methods } from '../server/api/all-operations.ts';
import { type Answer, type Entrance, type GrpcMethod, openGrpc, openHttp } from './channels.ts';
import { grpcFilterOf } from './routes.ts';
import type { Topic } from './topics.ts';

interface WatchEvent {
  readonly type: string;
  readonly record?: Answer['body'];
  readonly isRemoval: boolean;
  readonly whole: unknown;
}

export interface WatchPlan {
  readonly protocol: 'REST' | 'gRPC';
  readonly query: Topic['query'];
  /** Without a revision to resume after, the watch begins with the current state. */
  readonly from?: number | undefined;
}

const grpcWatch = methods.find(({ path }) => path === '/manifest.v1.Registry/Watch') as GrpcMethod;

async function* restEvents(entrance: Entrance, token: string, { query, from }: WatchPlan): AsyncGenerator<WatchEvent> {
  const start = from === undefined ? { initial: 'true' } : { from: String(from) };
  const path = `/v1/watch?${new URLSearchParams({ ...query, ...start })}`;
  const { statusCode, body } = await openHttp(entrance, token, { method: 'GET', path });
  if (statusCode !== 200) return yield { type: String(statusCode), isRemoval: false, whole: await body.text() };
  body.on('error', () => {});
  let type = '';
  try {
    for await (const line of createInterface(body).on('error', () => {})) {
      if (line.startsWith('event: ')) type = line.slice(7);
      if (!line.startsWith('data: ')) continue;
      const whole = JSON.parse(line.slice(6));
      const { changed: _changed, matches, ...record } = whole;
      const isRemoval = matches === false || type === 'deregistered' || type === 'expired';
      yield { type, record: 'id' in record ? record : undefined, isRemoval, whole };
    }
  } finally {
    body.destroy();
  }
}

async function* grpcEvents({ grpc }: Entrance, token: string, { query, from }: WatchPlan): AsyncGenerator<WatchEvent> {
  const start = from === undefined ? { initial: true } : { after_revision: from };
  const message = { filter: grpcFilterOf(query), cluster_events: 'cluster_events' in query, ...start };
  const { messages, ending } = openGrpc(grpc as NonNullable<typeof grpc>, token, grpcWatch, message);
  for await (const whole of messages) {
    const { change, current, synced } = whole;
    const type = String(change?.type ?? (synced ? 'synced' : 'other')).toLowerCase();
    const isRemoval = Boolean(change?.left_filter) || /deregistered|expired/.test(type);
    yield { type, record: change?.instance ?? current, isRemoval, whole };
  }
  yield { type: String(ending().status), isRemoval: false, whole: ending() };
}

export class Watch {
  readonly events: WatchEvent[] = [];
  readonly #source: AsyncGenerator<WatchEvent>;

  constructor(entrance: Entrance, token: string, plan: WatchPlan) {
    this.#source = (plan.protocol === 'REST' ? restEvents : grpcEvents)(entrance, token, plan);
  }

  /** Reads up to the first event that is `synced`, a status of HTTP or about an instance, as `wanted` names it. */
  async readTo(wanted: string): Promise<void> {
    for (;;) {
      const { done, value } = await this.#source.next();
      if (done) throw new Error(`A watch has ended before ${wanted}: ${JSON.stringify(this.events.at(-1))}`);
      this.events.push(value);
      if (value.type === wanted || value.record?.id === wanted) return;
    }
  }

  async close(): Promise<void> {
    await this.#source.return(undefined);
  }

  /** The last record of each listed instance, and the types of the events of each instance that never moves. */
  get outcome(): object {
    const [listed, types]: [Record<string, unknown>, Record<string, string[]>] = [{}, {}];
    for (const { type, record, isRemoval } of this.events) {
      if (!record) continue;
      const key = `${record.name}/${record.id}`;
      if (isRemoval) delete listed[key];
      else listed[key] = record;
      if (!record.id.startsWith('mover-')) types[key] = [...(types[key] ?? []), type];
    }
    return { listed, types };
  }
}
