import { Feed } from './feed.ts';

/**
 * Each token has its own feed. Tabs can be signed in with different tokens, and no tab may receive data that was read
 * with the token of another tab.
 */
const feeds = new Map<string | null, Feed>();

function feedFor(token: string | null): Feed {
  for (const [other, feed] of feeds) if (feed.isRefused || (other !== token && feed.isIdle)) feeds.delete(other);
  const feed: Feed = feeds.get(token) ?? new Feed(token, () => feeds.get(token) === feed && feeds.delete(token));
  feeds.set(token, feed);
  return feed;
}

addEventListener('connect', (event) => {
  for (const port of (event as MessageEvent).ports) {
    // The first message of a page is its token.
    port.onmessage = ({ data }: MessageEvent<string | null>) => feedFor(data).connect(port);
  }
});
