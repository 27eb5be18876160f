import { contentTag, namesTag } from '../http/entity-tag.ts';
import { forwardedPrefix } from '../http/forwarded-prefix.ts';
import type { RestReply, RestRequest, Route } from '../http/route.ts';
import type { ApiEndpoint } from './contract/endpoint.ts';
import { belowPrefix, type OpenApiDocument } from './contract/openapi.ts';
import { getDescription, getDocs } from './contract/other-operations.ts';
import { contentSecurityPolicy, docsPage, type Protection, type Theme, withAddress } from './docs-page.ts';

/**
 * Returns the routes for the OpenAPI document and the API reference.
 * @param describe builds the document; it is called once, at the first request
 */
export function descriptionRoutes(describe: () => OpenApiDocument, protection: Protection): Route[] {
  const row = (
    endpoint: ApiEndpoint,
    type: string,
    headers: Record<string, string>,
    text: (request: RestRequest) => Tagged,
  ): Route => ({
    endpoint,
    handle(request, reply) {
      for (const [name, value] of Object.entries(headers)) reply.header(name, value);
      say(request, reply, type, text(request));
    },
  });
  const document = remembered(describe);
  const withoutPrefix = remembered(() => withTag(JSON.stringify(document())));
  const page = (theme: Theme | null) => remembered(() => docsPage(document(), theme, protection));
  const pages = { light: page('light'), dark: page('dark') };
  const pageInThemeOfBrowser = page(null);
  return [
    row(getDescription, 'application/json; charset=utf-8', {}, ({ headers }) => {
      const prefix = forwardedPrefix(headers);
      return prefix ? withTag(JSON.stringify(belowPrefix(document(), prefix))) : withoutPrefix();
    }),
    row(
      getDocs,
      'text/html; charset=utf-8',
      {
        'content-security-policy': contentSecurityPolicy,
        'x-content-type-options': 'nosniff',
        'referrer-policy': 'no-referrer',
      },
      ({ headers }) => {
        const theme = chosenTheme(headers.cookie);
        return withTag(withAddress(theme ? pages[theme]() : pageInThemeOfBrowser(), headers, protection.hasTls));
      },
    ),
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
