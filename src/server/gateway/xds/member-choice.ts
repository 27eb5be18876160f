import { randomInt } from 'node:crypto';
import type { ClientHttp2Stream, OutgoingHttpHeaders } from 'node:http2';
import type { Logger } from 'pino';
import { type CaSource, caIn } from '../../../client/calls/member.ts';
import { Channel } from '../../../client/grpc/channel.ts';
import { memoize } from '../../../shared/base/memoize.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { MemberSession } from './member-session.ts';

export interface MemberChoiceOptions {
  /** gRPC addresses of the members. */
  readonly endpoints: readonly string[];
  readonly ca?: CaSource;
  readonly logger: Logger;
  readonly pingEveryMs?: number | undefined;
}

/** A stream to a member. */
export interface Upstream {
  readonly address: string;
  readonly session: MemberSession;
  readonly stream: ClientHttp2Stream;
}

/** A member has this long to say whether it requires TLS. */
const tlsQuestionMs = 4_000;

/** Sends all new xDS streams to one member, and changes to the next member when that member fails. */
export class MemberChoice {
  readonly #options: MemberChoiceOptions;
  /** The connection that takes new streams, by the address of its member. */
  readonly #current = new Map<string, MemberSession>();
  readonly #all = new Set<MemberSession>();
  /** The members whose failure was logged, and that have not accepted a stream since then. */
  readonly #reported = new Set<string>();
  /** These channels only ask whether a member requires TLS, before a client's token is sent without it. */
  readonly #channels = new Map<string, Channel>();
  readonly #channelTo = memoize(this.#channels, (address: string) => new Channel(address));
  #position: number;
  #isClosed = false;

  constructor(options: MemberChoiceOptions) {
    this.#options = options;
    // The first member is random, so that the gateways of many machines spread over all members.
    this.#position = randomInt(options.endpoints.length);
  }

  /**
   * Opens a stream at the first member that responds. Unreachable members are skipped here, because a client whose
   * first stream fails also fails the calls that wait for it.
   * @throws RegistryError `service_unavailable` if no member responds, or `forbidden` if a member requires TLS
   */
  async open(headers: OutgoingHttpHeaders): Promise<Upstream> {
    const { endpoints } = this.#options;
    const first = this.#position;
    let failures = 0;
    while (failures < endpoints.length && !this.#isClosed) {
      const address = endpoints[(first + failures) % endpoints.length] as string;
      const session = this.#sessionAt(address);
      await session.settled;
      const refusal = session.takesStreams ? await this.#findRefusal(address, headers) : null;
      if (refusal?.code === 'forbidden') throw refusal;
      if (session.takesStreams && !refusal) {
        this.#reported.delete(address);
        return { address, session, stream: session.request(headers) };
      }
      // A connection that other streams have filled meanwhile is no failure of the member.
      if (!session.isLost && !refusal) continue;
      this.avoid(address);
      failures++;
    }
    throw new RegistryError('service_unavailable', 'The gateway reaches no member. Its log has the reasons.', {
      retryAfterSeconds: 1,
    });
  }

  async #findRefusal(address: string, { authorization }: OutgoingHttpHeaders): Promise<RegistryError | null> {
    if (authorization === undefined || caIn(this.#options.ca) !== undefined) return null;
    return this.#channelTo(address).findRefusalOfPlaintext({ timeoutMs: tlsQuestionMs });
  }

  /** Sends later streams to the next member, unless they already go to another member than this one. */
  avoid(address: string): void {
    const { endpoints } = this.#options;
    if (endpoints[this.#position] === address) this.#position = (this.#position + 1) % endpoints.length;
  }

  close(): void {
    this.#isClosed = true;
    for (const session of this.#all) session.close();
    for (const channel of this.#channels.values()) channel.close();
  }

  #sessionAt(address: string): MemberSession {
    const current = this.#current.get(address);
    if (current?.takesStreams) return current;
    const { ca, logger, pingEveryMs = 1_000 } = this.#options;
    const session = new MemberSession(address, caIn(ca), pingEveryMs);
    this.#current.set(address, session);
    this.#all.add(session);
    void session.closed.then((reason) => {
      this.#all.delete(session);
      if (this.#isClosed || this.#current.get(address) !== session || this.#reported.has(address)) return;
      this.#reported.add(address);
      logger.warn(
        { member: address, reason },
        'no connection to a member for xDS, so new streams go to another member',
      );
    });
    return session;
  }
}
