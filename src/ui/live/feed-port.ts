import { type Request, repeatEveryMs, type Update, type View } from './view.ts';

/**
 * The page preloads the feed's code after this time, so that it can run a feed of its own if the browser ends the
 * shared worker while the member that serves the code is down. The delay lets the first page load first.
 */
const loadOwnFeedAfterMs = 10_000;

/** After this many messages without a response, the page assumes that the feed is gone, and connects again. */
const maxUnanswered = 2;

/**
 * Connects this page to the feed, which reads the registry for all tabs from a shared worker. A browser can end that
 * worker at any time without notice, for example when memory is short. Therefore the page regularly repeats which data
 * it shows, and connects again if the feed does not respond.
 */
export class FeedPort {
  readonly #receive: (update: Update) => void;
  readonly #shown: () => ReadonlyMap<string, View>;
  /**
   * This is false if the page runs a feed of its own instead of the shared worker. Some phone browsers have no shared
   * workers, and other browsers block them when cookies are blocked.
   */
  #isShared = 'SharedWorker' in globalThis;
  #token: string | null;
  #port: MessagePort | null = null;
  #hasResponded = false;
  #unanswered = 0;

  /** @param shown returns all views (API queries) that the page currently shows, by their keys */
  constructor(receive: (update: Update) => void, shown: () => ReadonlyMap<string, View>, token: string | null) {
    this.#token = token;
    this.#receive = receive;
    this.#shown = shown;
    void this.#connect();
    setInterval(() => this.#repeat(), repeatEveryMs);
    setTimeout(() => loadFeed().catch(() => undefined), loadOwnFeedAfterMs);
  }

  /**
   * Tells the feed which data the page shows now. A hidden page asks for nothing, so it puts no load on the registry.
   */
  update(): void {
    this.#send({ type: 'show', views: document.hidden ? new Map() : this.#shown() });
  }

  /** Tells the feed that this page needs no more data, for example because the page is about to close. */
  showNothing(): void {
    this.#send({ type: 'show', views: new Map() });
  }

  /** Switches to the feed that reads with this token. The page receives nothing more from the previous feed. */
  use(token: string | null): void {
    this.#token = token;
    this.#disconnect({ type: 'leave' });
    void this.#connect();
  }

  /** Makes the feed try to reach the registry now, without waiting for its next attempt. */
  retry(): void {
    if (this.#unanswered > 1) this.#connectAgain();
    this.#send({ type: 'retry' });
  }

  #repeat(): void {
    if (document.hidden) return;
    if (this.#unanswered >= maxUnanswered) {
      this.#connectAgain();
    } else {
      this.#unanswered++;
      this.update();
    }
  }

  #disconnect(lastMessage: Request): void {
    this.#send(lastMessage);
    this.#port?.close();
    this.#port = null;
  }

  #connectAgain(): void {
    // The old feed may only be slow and not gone, so tell it to stop reading for this page.
    this.#disconnect({ type: 'show', views: new Map() });
    // If the last feed never responded, switch between the shared worker and a feed in this page. The worker may hang,
    // or the browser may not start it.
    if (!this.#hasResponded) this.#isShared = !this.#isShared && 'SharedWorker' in globalThis;
    void this.#connect();
  }

  async #connect(): Promise<void> {
    this.#hasResponded = false;
    this.#unanswered = 0;
    const token = this.#token;
    const port = await (this.#isShared ? this.#connectToWorker() : connectToOwnFeed(token)).catch(() => null);
    if (token !== this.#token) return;
    // If the shared worker cannot start, try a feed in this page at once. If that feed's code fails to load because its
    // member is down, `#repeat` tries again later.
    if (!port && this.#isShared) this.#connectAgain();
    if (!port || this.#port) return;
    port.onmessage = ({ data }: MessageEvent<Update>) => {
      if (port !== this.#port) return;
      this.#hasResponded = true;
      this.#unanswered = 0;
      this.#receive(data);
    };
    this.#port = port;
    this.update();
  }

  async #connectToWorker(): Promise<MessagePort> {
    const worker = new SharedWorker(new URL('./worker.ts', import.meta.url), { type: 'module', name: 'manifest' });
    worker.onerror = () => {
      if (worker.port === this.#port && !this.#hasResponded) this.#connectAgain();
    };
    worker.port.postMessage(this.#token);
    return worker.port;
  }

  #send(request: Request): void {
    this.#port?.postMessage(request);
  }
}

const loadFeed = () => import('./feed.ts');

async function connectToOwnFeed(token: string | null): Promise<MessagePort> {
  const { Feed } = await loadFeed();
  const { port1, port2 } = new MessageChannel();
  new Feed(token).connect(port1);
  return port2;
}
