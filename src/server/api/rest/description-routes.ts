import { memoize } from '../../../shared/base/memoize.ts';
import { contentTag, namesTag } from '../http/entity-tag.ts';
import { forwardedPrefix } from '../http/forwarded-prefix.ts';
import { type RestReply, type RestRequest, type Route, route } from '../http/route.ts';
import { belowPrefix, type OpenApiDocument } from './contract/openapi.ts';
import { getDescription, getDocs } from './contract/other-operations.ts';
import { contentSecurityPolicy, docsPage, type Protection, type Theme, withAddress } from './docs-page.ts';

/**
 * Returns the routes for the OpenAPI document and the API reference.
 * @param describe builds the document; it is called once, at the first request
 */
export function descriptionRoutes(describe: () => OpenApiDocument, protection: Protection): Route[] {
  const document = remembered(describe);
  const withoutPrefix = remembered(() => withTag(JSON.stringify(document())));
  const pageIn = memoize(new Map<Theme | null, string>(), (theme) => docsPage(document(), theme, protection));
  return [
    route(getDescription, (request, reply) => {
      const prefix = forwardedPrefix(request.headers);
      const json = prefix ? withTag(JSON.stringify(belowPrefix(document(), prefix))) : withoutPrefix();
      say(request, reply, 'application/json; charset=utf-8', json);
    }),
    route(getDocs, (request, reply) => {
      reply
        .header('content-security-policy', contentSecurityPolicy)
        .header('x-content-type-options', 'nosniff')
        .header('referrer-policy', 'no-referrer');
      const page = withAddress(pageIn(chosenTheme(request.headers.cookie)), request.headers, protection.hasTls);
      say(request, reply, 'text/html; charset=utf-8', withTag(page));
    }),
  ];
}

/** Reads the theme from the cookie that the web UI sets. */
function chosenTheme(cookies = ''): Theme | null {
  return (/(?:^|; )theme=(light|dark)(?:;|$)/.exec(cookies)?.[1] ?? null) as Theme | null;
}

interface Tagged {
  readonly text: string;
  readonly tag: string;
}

function withTag(text: string): Tagged {
  return { text, tag: contentTag(text) };
}

function say(request: RestRequest, reply: RestReply, type: string, { text, tag }: Tagged): void {
  reply.header('etag', tag).header('cache-control', 'no-cache');
  if (namesTag(request.headers['if-none-match'], tag)) reply.status(304).send();
  else reply.type(type).send(text);
}

function remembered<T>(make: () => T): () => T {
  let made: { readonly value: T } | null = null;
  return () => {
    made ??= { value: make() };
    return made.value;
  };
}
