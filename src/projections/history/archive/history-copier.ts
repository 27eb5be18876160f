import type { NodeId } from '../../../consensus/raft/types.ts';
import type { HistoryPageMessage, HistoryRequest } from '../../../consensus/transport/transport.ts';
import { decodeEvents, encodePage } from '../event-page.ts';
import type { EventArchive } from './event-archive.ts';

/** How long to wait before the next member is asked. A member that does not have the events sends no response. */
export const askNextMemberMs = 2_000;
/**
 * The wait grows with each unanswered request, up to this limit. Usually no member has earlier events, or a slow link
 * needs longer for a page.
 */
const maxWaitMs = 60_000;

interface Peers {
  send(to: NodeId, message: HistoryRequest | HistoryPageMessage): void;
  dropped(peer: NodeId, reason: string): void;
}

/**
 * Copies the history that this member lacks from the others, such as after it has received a snapshot. It asks for the page
 * before its earliest event, at most once per tick. A transfer has no state, so it continues after a restart or with another member.
 */
export class HistoryCopier {
  readonly #archive: EventArchive;
  readonly #host: Peers;
  /** The latest request: its revision, its time, and how often that revision was requested. */
  #asked = { revision: 0, atMs: 0, times: 0 };
  #peerIndex = 0;
  /** Members whose message is being processed. Their further messages are ignored meanwhile. */
  readonly #busy = { 'history-request': new Set<NodeId>(), 'history-page': new Set<NodeId>() };

  constructor(archive: EventArchive, host: Peers) {
    this.#archive = archive;
    this.#host = host;
  }

  tick(nowMs: number, peers: () => readonly NodeId[]): void {
    const revision = this.#archive.missingRevision;
    if (revision === null) return;
    const times = revision === this.#asked.revision ? this.#asked.times : 0;
    if (nowMs - this.#asked.atMs < Math.min(times * askNextMemberMs, maxWaitMs)) return;
    if (times > 0) this.#peerIndex++;
    this.#asked = { revision, atMs: nowMs, times: times + 1 };
    const others = peers();
    const peer = others[this.#peerIndex % others.length];
    if (peer !== undefined) this.#host.send(peer, { type: 'history-request', revision });
  }

  receive(from: NodeId, message: HistoryRequest | HistoryPageMessage): void {
    const busy = this.#busy[message.type];
    if (busy.has(from)) return;
    busy.add(from);
    (message.type === 'history-request' ? this.#respond(from, message) : this.#store(message))
      .catch((error) => this.#host.dropped(from, `${message.type}: ${error}`))
      .finally(() => busy.delete(from));
  }

  async #respond(to: NodeId, { revision }: HistoryRequest): Promise<void> {
    const events = await this.#archive.pageUpTo(revision, `member ${to}`);
    if (events) this.#host.send(to, { type: 'history-page', data: Buffer.from(encodePage(events)) });
  }

  async #store({ data }: HistoryPageMessage): Promise<void> {
    await this.#archive.prepend(decodeEvents(Buffer.from(data).toString()));
  }
}
