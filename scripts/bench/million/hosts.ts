import { setTimeout as sleep } from 'node:timers/promises';
import { messageOf } from '../../../src/shared/grpc-messages/protocol.ts';
import { addressOfMachine } from '../load/connections.ts';
import { GrpcConnection } from '../load/grpc-connection.ts';
import { framed } from '../load/grpc-frame.ts';
import { fillText } from '../load/template.ts';
import { records } from '../records.ts';

/** A host runs one instance of each service. */
export const instancesOfHost = records.length;

const path = '/manifest.v1.Registry/Heartbeats';
const patienceMs = 30_000;

/** A response that names a failed heartbeat is longer than this one, and a failed call has no response. */
const renewedBytes = messageOf('manifest.v1.HeartbeatsResponse').serialize({ renewed: instancesOfHost }).length;

export interface Batches {
  /** The response time of each batch that renewed all its instances. */
  readonly latenciesMs: number[];
  /** The batches that failed wholly or in part, or had no response in time. */
  failed: number;
}

/**
 * Hosts that each renew their instances with one batch in each interval. Like a real program, a host waits for the response
 * before it sends its next batch, and connects to the next member if its connection breaks.
 */
export class Hosts {
  readonly #targets: readonly string[];
  readonly #intervalMs: number;
  readonly #bodies: readonly Buffer[];
  readonly #connections = new Set<GrpcConnection>();
  #batches: Batches = { latenciesMs: [], failed: 0 };
  #isStopped = false;

  constructor(targets: readonly string[], hosts: number, intervalMs: number) {
    this.#targets = targets;
    this.#intervalMs = intervalMs;
    const requests = messageOf('manifest.v1.HeartbeatsRequest');
    this.#bodies = Array.from({ length: hosts }, (_, host) => {
      const instances = records.map(({ name, id }, i) => ({ name, id: fillText(id, host * instancesOfHost + i) }));
      return framed(requests.serialize({ instances }));
    });
  }

  start(): void {
    for (const [host, body] of this.#bodies.entries()) void this.#run(host, body);
  }

  /** Returns the batches that have ended since the last call. */
  take(): Batches {
    const batches = this.#batches;
    this.#batches = { latenciesMs: [], failed: 0 };
    return batches;
  }

  stop(): void {
    this.#isStopped = true;
    for (const connection of this.#connections) connection.close();
  }

  async #run(host: number, body: Buffer): Promise<void> {
    let dueMs = performance.now() + Math.random() * this.#intervalMs;
    for (let member = host; !this.#isStopped; member++) {
      let settle: (bytes: number | null) => void = () => {};
      let isBroken = false;
      const broken = (): void => {
        isBroken = true;
        settle(null);
      };
      const target = this.#targets[member % this.#targets.length] ?? '';
      const answered = (_connection: GrpcConnection, _id: number, bytes: number): void => settle(bytes);
      const connection = new GrpcConnection(target, path, 'unary', answered, broken, {}, addressOfMachine(host));
      this.#connections.add(connection);
      while (!isBroken) {
        await sleep(Math.max(0, dueMs - performance.now()), undefined, { ref: false });
        if (this.#isStopped) return;
        const sentMs = performance.now();
        dueMs = Math.max(dueMs + this.#intervalMs, sentMs);
        const late = setTimeout(broken, patienceMs).unref();
        const bytes = await new Promise<number | null>((resolve) => {
          settle = resolve;
          if (isBroken) resolve(null);
          else connection.open(body);
        });
        clearTimeout(late);
        if (bytes === renewedBytes) this.#batches.latenciesMs.push(performance.now() - sentMs);
        else this.#batches.failed++;
      }
      connection.close();
      this.#connections.delete(connection);
    }
  }
}
