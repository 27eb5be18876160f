import { randomUUID } from 'node:crypto';
import type { OutgoingHttpHeaders } from 'node:http';
import { Ending } from '../../client/calls/ending.ts';
import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import { tlsQuestion } from '../../client/calls/plaintext-guard.ts';
import {
  environmentHeader,
  forwardingNodeHeader,
  lentTokenHeader,
  ownEnvironmentHeader,
} from '../../shared/listeners/agent-protocol.ts';
import { hostedParameter } from '../../shared/model/nodes/hosted.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { ServiceDefault } from '../config/agent-config.ts';
import type { HostEnvironment } from '../host-environment.ts';
import { type AnswerMemory, memoryLimits } from '../memory/answer-memory.ts';
import { fromMemory, hasIndexOf, httpQuestionOf, isNewerThan } from '../memory/http-answers.ts';
import type { Question } from '../memory/questions.ts';
import { isClusterStatus, withAgentEnvironment } from './cluster-status.ts';
import { sendHidingFailed } from './failed-instances.ts';
import { type Failover, OutageError, type Plan } from './failover.ts';
import { LockGuard, unconfirmedMs } from './lock-guard.ts';
import { bearer, type Reply } from './member-connection.ts';
import type { MemberPool } from './member-pool.ts';
import { withHostEnvironment } from './registrations.ts';
import { type RequestKind, withParameter } from './request-kinds.ts';
import { uncompressed } from './whole-replies.ts';

/** A request of a program to the agent. Its `Host` and `Origin` have been checked. */
export interface HostRequest {
  readonly method: string;
  readonly target: string;
  readonly kind: RequestKind;
  /** The headers to pass on. */
  readonly headers: OutgoingHttpHeaders;
  readonly body: Buffer;
  /** The caller's own token. An empty token stands for none, and the agent's token does not replace it. */
  readonly token: string | undefined;
  /** This field says whether the caller is on this host, or in one of its containers. */
  readonly isLocal: boolean;
  readonly isFromOwnPage: boolean;
  /** This signal is aborted when the caller has gone. */
  readonly signal: AbortSignal;
}

export interface ForwarderOptions {
  readonly pool: MemberPool;
  readonly failover: Failover;
  readonly memory: AnswerMemory;
  readonly facilities: Facilities;
  readonly nodeName: string;
  readonly environment?: HostEnvironment | undefined;
  /** Returns the token for requests that have none. */
  readonly defaultToken: () => string | undefined;
  readonly serviceDefaults?: (() => readonly ServiceDefault[]) | undefined;
}

/** A request outlasts an election, and then fails. Members remember an idempotency key for much longer. */
const patienceMs = 7_000;

/** How long a read waits for a member before it gets its remembered response. */
const beforeMemoryMs = { usual: 4_000, duringOutage: 300 };

/** A member limits its own work, so this limit only ends a request whose connection is lost while the member runs. */
const maxAttemptMs = 11 * 60_000;

const probeEveryMs = { short: 1_000, blocking: 5_000 };
const bufferBytes = 64 * 1024;

/** Sends the HTTP requests of the host's programs to the members. */
export class Forwarder {
  readonly #options: ForwarderOptions;
  readonly #guard: LockGuard;
  readonly #serviceDefaults: () => readonly ServiceDefault[];

  constructor(options: ForwarderOptions) {
    this.#options = options;
    this.#guard = new LockGuard(options.pool, options.facilities);
    this.#serviceDefaults = options.serviceDefaults ?? (() => []);
  }

  /** @throws RegistryError `service_unavailable`, `outcome_unknown`, or `validation_error` for a registration */
  forward(request: HostRequest): Promise<Reply> {
    return sendHidingFailed(request, this.#serviceDefaults, (sent) => this.#forward(sent));
  }

  async #forward(request: HostRequest): Promise<Reply> {
    const { kind } = request;
    try {
      if (kind.isRead && kind.isForKeys && !kind.query.has('stale')) return await this.#readKeys(request);
      // A caller, such as another agent, can name its environment in a header. Nobody else may get that answer.
      const isShared = (request.headers[ownEnvironmentHeader] ?? request.headers[environmentHeader]) === undefined;
      const question = isShared && httpQuestionOf(request.method, kind, request.token);
      if (question) return await this.#readOrRecall(request, question);
      return await this.#pass(request);
    } catch (error) {
      if (!(error instanceof OutageError)) throw error;
      if (kind.isRead || !error.mayHaveHappened) throw new RegistryError('service_unavailable', error.message);
      throw new RegistryError('outcome_unknown', `The write may or may not have been carried out. ${error.message}`);
    }
  }

  /** Forwards only a read, and uses no remembered answer. @throws RegistryError `forbidden` or `service_unavailable` */
  async forwardLookup(request: HostRequest): Promise<Reply> {
    const { isRead, path } = request.kind;
    // Consul's clients read the name of the datacenter from `agent/self`, which a member serves too.
    if (!isRead || (path.startsWith('/v1/agent/') && path !== '/v1/agent/self')) {
      const message =
        'A container can only read the registry through the host agent. Register it with the label manifest.service, and send other requests to the members.';
      throw new RegistryError('forbidden', message);
    }
    return sendHidingFailed(request, this.#serviceDefaults, (sent) => this.#pass(sent)).catch((error: unknown) => {
      throw error instanceof OutageError ? new RegistryError('service_unavailable', error.message) : error;
    });
  }

  async #pass(request: HostRequest): Promise<Reply> {
    // The question concerns the agent's own port, and a client needs the answer during an outage too.
    if (request.kind.path === tlsQuestion.path && request.headers.accept === tlsQuestion.headers.accept)
      return { status: 204, headers: {}, body: Buffer.alloc(0) };
    const { failover, environment: { ofServices } = {} } = this.#options;
    if (!ofServices) return failover.send(this.#planOf(request));
    if (!isClusterStatus(request)) return failover.send(this.#planOf(withHostEnvironment(request, ofServices)));
    return withAgentEnvironment(await failover.send(this.#planOf(uncompressed(request))), ofServices);
  }

  #planOf({ method, target, kind, headers, body, token, isFromOwnPage, signal }: HostRequest): Plan {
    const { facilities, defaultToken, nodeName } = this.#options;
    const { path, isRead, isForKeys, waitMs, lane } = kind;
    const beganMs = facilities.monotonicMs();
    const leftMs = (wholeMs: number) => Math.max(0, wholeMs - (facilities.monotonicMs() - beganMs));
    const located = kind.query.get('near') === '_agent' ? withParameter(target, 'near', nodeName) : target;
    const named = kind.createsSession ? withParameter(target, hostedParameter, nodeName) : located;
    // With a key, the members carry out a write of keys only once, however often it is sent.
    const isKeyWrite = !isRead && isForKeys && !path.startsWith('/v1/session');
    const key = isKeyWrite ? { 'idempotency-key': headers['idempotency-key'] ?? randomUUID() } : {};
    // A write with its own token is marked too, because an open cluster accepts any text as a token.
    const mark = isRead
      ? {}
      : { [forwardingNodeHeader]: nodeName, ...(token === undefined && { [lentTokenHeader]: 'true' }) };
    const targetNow = () => {
      if (waitMs === null || waitMs - leftMs(waitMs) < 1_000) return named;
      return withParameter(named, 'wait', `${Math.max(1, Math.ceil(leftMs(waitMs) / 1_000))}s`);
    };
    const usualAttemptMs = isKeyWrite || lane === 'renewal' ? patienceMs : maxAttemptMs;
    return {
      lane,
      request: () => ({
        method,
        target: targetNow(),
        headers: { ...headers, ...key, ...mark, ...bearer(token === undefined ? defaultToken() : undefined) },
        body,
        isFromOwnPage,
        bufferBytes,
      }),
      isRepeatable: isRead || isKeyWrite || lane === 'renewal',
      patienceMs,
      // The command line waits 10 s, and must get the agent's error before then.
      cutOffMs: lane === 'request' ? patienceMs : undefined,
      attemptMs: () => (waitMs === null ? usualAttemptMs : leftMs(waitMs) * 1.1 + 15_000),
      probeEveryMs: () => (lane === 'blocking' ? probeEveryMs.blocking : probeEveryMs.short),
      signal,
    };
  }

  async #readKeys(request: HostRequest): Promise<Reply> {
    const guarded = this.#guard.begin();
    const ending = new Ending([request.signal, guarded.signal]);
    const plan = this.#planOf(request);
    let reply: Reply | undefined;
    try {
      reply = await this.#options.failover.send({
        ...plan,
        patienceMs: unconfirmedMs,
        cutOffMs: undefined,
        probeEveryMs: () => Math.min(plan.probeEveryMs(), this.#guard.probeEveryMs()),
        signal: ending.signal,
      });
      return reply;
    } catch (error) {
      if (!(error instanceof OutageError)) throw error;
      // Consul's library repeats the read of a lock after a 500, for 10 s in Vault. After a 503 it gives the lock up.
      const text = `The agent has reached no member with a leader for ${unconfirmedMs / 1_000} s, so the sessions of this host can end. ${error.message}`;
      return { status: 503, headers: { 'content-type': 'text/plain; charset=utf-8' }, body: Buffer.from(text) };
    } finally {
      guarded.end(reply?.headers['x-consul-index'] !== undefined);
      ending.release();
    }
  }

  async #readOrRecall(request: HostRequest, question: Question): Promise<Reply> {
    const { failover, memory, pool, facilities } = this.#options;
    const { waitMs, query } = request.kind;
    const usual = this.#planOf(request);
    const plan: Plan = {
      ...usual,
      request: () => {
        const outgoing = usual.request();
        // A remembered response must suit every later caller, so it is not compressed.
        const { 'accept-encoding': _, ...headers } = outgoing.headers ?? {};
        const hasFallback = waitMs === null && memory.recall(question) !== undefined;
        return { ...outgoing, headers, hasFallback, bufferBytes: memoryLimits.answerBytes };
      },
    };
    const endsAtMs = facilities.monotonicMs() + (waitMs ?? 0);
    for (;;) {
      const isKnown = memory.recall(question) !== undefined;
      const limitMs = pool.hasWorking ? beforeMemoryMs.usual : beforeMemoryMs.duringOutage;
      const leftMs = Math.max(0, endsAtMs - facilities.monotonicMs());
      // A member ends a blocking query up to a sixteenth of its wait late.
      const ending = new Ending([request.signal], isKnown ? leftMs * 1.07 + limitMs : undefined, facilities);
      try {
        const patience = isKnown ? Math.min(leftMs, patienceMs) : patienceMs;
        const reply = await memory.learn(
          question,
          await failover.send({ ...plan, patienceMs: patience, signal: ending.signal }),
        );
        // The members do not know when the wait for silent instances ends, so a blocking query waits here.
        const isSeen = reply.status === 200 && memory.isAwaiting(question) && hasIndexOf(reply, query);
        if (!isSeen || !(await this.#pause(endsAtMs, request.signal))) return reply;
      } catch (error) {
        const recalled = error instanceof OutageError && !request.signal.aborted && memory.recallInOutage(question);
        if (!recalled) throw error;
        // A blocking query that has the remembered result already waits as usual, so that its client does not spin.
        if (isNewerThan(recalled, query) || !(await this.#pause(endsAtMs, request.signal))) return fromMemory(recalled);
      } finally {
        ending.release();
      }
    }
  }

  /** Waits between two searches for a member. @returns false if the wait of the query is over */
  async #pause(endsAtMs: number, signal: AbortSignal): Promise<boolean> {
    const { facilities } = this.#options;
    const leftMs = endsAtMs - facilities.monotonicMs();
    if (leftMs <= 0) return false;
    const delayMs = 1_000 * (1 + facilities.random());
    await sleep(facilities, Math.min(leftMs, delayMs), signal);
    return delayMs < leftMs;
  }
}
