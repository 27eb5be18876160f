import { type Request, repeatEveryMs, type Update, type View } from './view.ts';

/** For the case that the browser ends the worker while the member that serves its file is away. The first page comes first. */
const loadOwnFeedAfterMs = 10_000;

/** So many requests without a response, and the feed is gone. */
const maxUnanswered = 2;

/**
 * Connects this page with the feed. A browser can end the shared worker at any time, for instance without memory, and tells
 * nobody. Therefore the page repeats what it shows, and connects again if the feed does not respond.
 */
export class FeedPort {
  readonly #receive: (update: Update) => void;
  readonly #shown: () => ReadonlyMap<string, View>;
  /**
   * Some browsers on phones have no shared workers, and others forbid them with cookies: there, each page has a feed of its own.
   */
  #isShared = 'SharedWorker' in globalThis;
  #token: string | null;
  #port: MessagePort | null = null;
  #hasResponded = false;
  #unanswered = 0;

  /** @param shown everything that the page shows, by the key of its view */
  constructor(receive: (update: Update) => void, shown: () => ReadonlyMap<string, View>, token: string | null) {
    this.#token = token;
    this.#receive = receive;
    this.#shown = shown;
    void this.#connect();
    setInterval(() => this.#repeat(), repeatEveryMs);
    setTimeout(() => loadFeed().catch(() => undefined), loadOwnFeedAfterMs);
  }

  /** To be called when the page shows something else. Nobody looks at a hidden page, so it costs the registry nothing. */
  update(): void {
    this.#send({ type: 'show', views: document.hidden ? new Map() : this.#shown() });
  }

  /** For a page that is about to be closed. */
  showNothing(): void {
    this.#send({ type: 'show', views: new Map() });
  }

  /** Connects with the feed of this token. Nothing arrives from the one before any more. */
  use(token: string | null): void {
    this.#token = token;
    this.#disconnect();
    void this.#connect();
  }

  /** Tries to reach the registry now instead of in a moment. */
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

  #disconnect(): void {
    // The feed may only be slow.
    this.showNothing();
    this.#port?.close();
    this.#port = null;
  }

  #connectAgain(): void {
    this.#disconnect();
    // For example, the worker hangs, or the browser does not start it.
    if (!this.#hasResponded) this.#isShared = !this.#isShared && 'SharedWorker' in globalThis;
    void this.#connect();
  }

  async #connect(): Promise<void> {
    this.#hasResponded = false;
    this.#unanswered = 0;
    const token = this.#token;
    const port = await (this.#isShared ? this.#connectToWorker() : connectToOwnFeed(token)).catch(() => null);
    if (token !== this.#token) return;
    // The file of an own feed can be missing for a moment, with the member that serves it.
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
