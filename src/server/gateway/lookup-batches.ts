import { processScheduler } from '../../shared/base/runtime/scheduler.ts';
import type { GetServicesResponse, ServiceLookupResult } from '../../shared/grpc-messages/gateway-messages.ts';
import { toFilter } from '../../shared/grpc-messages/query-messages.ts';
import { maxLookupsPerCall, type ServiceLookup } from '../../shared/model/gateway.ts';
import type { CallOptions, Consistency, ServedOptions } from '../../shared/model/service.ts';
import type { CallMembers } from './gateway-transport.ts';

/** While this many calls are under way, further lookups gather for the next call. */
const usualCalls = 2;

/** Lookups gather for at most this long, so that a distant or hanging member does not delay them twice. */
const maxGatherMs = 20;

/** The keys of the lookups in one call have at most this many characters, which keeps the request below a member's limit. */
const maxKeyCharacters = 16 * 1024;

/** Equal lookups share one result. */
interface Waiting extends ServiceLookup {
  readonly key: string;
  readonly requestId: string | undefined;
  readonly result: Promise<ServiceLookupResult>;
  resolve(result: ServiceLookupResult | Promise<ServiceLookupResult>): void;
}

/** The lookups of one token, one host's environment and one consistency. */
interface Line {
  readonly id: string;
  readonly authToken: CallOptions['authToken'];
  readonly consistency: Consistency | undefined;
  readonly visibility: ServedOptions['visibility'];
  readonly waiting: Map<string, Waiting>;
  calls: number;
  isScheduled: boolean;
  timer: NodeJS.Timeout | undefined;
}

/**
 * Sends the lookups of a gateway to the members in batches, because a gRPC call costs several times as much as a lookup. A lookup
 * only joins a call that has not left yet. So its result is as new as if it had been sent alone.
 */
export class LookupBatches {
  readonly #call: CallMembers;
  readonly #lines = new Map<string, Line>();

  constructor(call: CallMembers) {
    this.#call = call;
  }

  /** @param key is the same for equal lookups */
  find(key: string, { name, filter }: ServiceLookup, options: ServedOptions): Promise<ServiceLookupResult> {
    const line = this.#lineOf(options);
    const equal = line.waiting.get(key);
    if (equal) return equal.result;
    const { promise: result, resolve } = Promise.withResolvers<ServiceLookupResult>();
    line.waiting.set(key, { key, name, filter, requestId: options.requestId, result, resolve });
    this.#schedule(line);
    return result;
  }

  #lineOf({ authToken, consistency, visibility }: ServedOptions): Line {
    const caller = `${visibility?.ofAgent} ${visibility?.isOwnSetting}`;
    const id = `${consistency === 'stale'} ${caller}${authToken === undefined ? '' : ` ${authToken}`}`;
    let line = this.#lines.get(id);
    if (!line) {
      line = {
        id,
        authToken,
        consistency,
        visibility,
        waiting: new Map(),
        calls: 0,
        isScheduled: false,
        timer: undefined,
      };
      this.#lines.set(id, line);
    }
    return line;
  }

  #schedule(line: Line): void {
    if (line.isScheduled) return;
    if (line.waiting.size === 0) {
      if (line.calls === 0) this.#lines.delete(line.id);
    } else if (line.calls < usualCalls) {
      line.isScheduled = true;
      void processScheduler.end().then(() => this.#sendAll(line));
    } else {
      line.timer ??= setTimeout(() => line.isScheduled || this.#sendAll(line), maxGatherMs);
    }
  }

  #sendAll(line: Line): void {
    clearTimeout(line.timer);
    line.timer = undefined;
    line.isScheduled = false;
    let batch: Waiting[] = [];
    let characters = 0;
    for (const waiting of line.waiting.values()) {
      characters += waiting.key.length;
      if (batch.length === maxLookupsPerCall || (characters > maxKeyCharacters && batch.length > 0)) {
        void this.#send(line, batch);
        [batch, characters] = [[], waiting.key.length];
      }
      batch.push(waiting);
    }
    line.waiting.clear();
    void this.#send(line, batch);
  }

  async #send(line: Line, batch: readonly Waiting[]): Promise<void> {
    const { authToken, consistency, visibility } = line;
    let open = batch;
    line.calls++;
    try {
      // A member omits the last results if the response would become too long.
      while (open[0]) {
        const lookups = open.map(({ name, filter }) => ({ name, filter: toFilter(filter) }));
        const options = { authToken, visibility, requestId: open[0].requestId };
        const { results } = await this.#call<GetServicesResponse>('GetServices', { lookups, consistency }, options);
        if (results.length === 0) throw new Error('A member returned no result for a batch of lookups.');
        for (const [position, result] of results.entries()) open[position]?.resolve(result);
        open = open.slice(results.length);
      }
    } catch (error) {
      for (const { resolve } of open) resolve(Promise.reject(error));
    } finally {
      line.calls--;
      this.#schedule(line);
    }
  }
}
