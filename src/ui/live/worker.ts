import { Feed } from './feed.ts';

/** By token. Tabs can be signed in differently, and none may get what the token of another has read. */
const feeds = new Map<string | null, Feed>();

function feedFor(token: string | null): Feed {
  for (const [other, feed] of feeds) if (feed.isRefused || (other !== token && feed.isIdle)) feeds.delete(other);
  const feed = feeds.get(token) ?? new Feed(token);
  feeds.set(token, feed);
  return feed;
}

addEventListener('connect', (event) => {
  for (const port of (event as MessageEvent).ports) {
    // The first message of a page is its token.
    port.onmessage = ({ data }: MessageEvent<string | null>) => feedFor(data).connect(port);
  }
});
