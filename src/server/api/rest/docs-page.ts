import type { IncomingHttpHeaders } from 'node:http';
import { forwardedPrefix } from '../http/forwarded-prefix.ts';
import type {
  OpenApiContent,
  OpenApiDocument,
  OpenApiOperation,
  OpenApiResponse,
  Reference,
} from './contract/openapi.ts';
import type { JsonSchema } from './contract/schemas.ts';
import { curlOf, exampleOf, legible, resolveParameter } from './request-example.ts';

/** The page has no scripts. Its style, fonts and icon are files of the web UI. */
export const contentSecurityPolicy =
  "default-src 'none'; style-src 'self'; font-src 'self'; img-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

const pagesOfUi = { '': 'Overview', services: 'Services', graph: 'Graph', timeline: 'Timeline', cluster: 'Cluster' };

/**
 * `withAddress` replaces this placeholder with the real address. The examples put it in quotes, because the shell would
 * interpret the brackets of an IPv6 address.
 */
const exampleUrl = 'http://[member]';

/** Describes whether the server requires TLS and tokens, so that the curl examples on the page work with it. */
export interface Protection {
  readonly hasTls: boolean;
  /** Whether the operation with this id refuses requests without a token. A gateway does not know, and returns false. */
  needsToken(operationId: string): boolean;
}

const unprotected: Protection = { hasTls: false, needsToken: () => false };

const tokenHeader = '-H "Authorization: Bearer $MANIFEST_AUTH_TOKEN"';

/**
 * Puts the address that the browser used into the examples of a page.
 * @param hasTls whether the port uses TLS. The page itself is also served without TLS, but the operations are not.
 */
export function withAddress(page: string, headers: IncomingHttpHeaders, hasTls = false): string {
  const { host = '', 'x-forwarded-proto': forwarded } = headers;
  // The Host header is used only if all its characters are safe in HTML and in a quoted shell argument.
  const address = /^[\w.:[\]-]{1,260}$/.test(host) ? host : 'localhost:8500';
  // Behind a proxy, the examples use the proxy's address, so they need the proxy's scheme from X-Forwarded-Proto.
  const isHttps = forwarded === undefined ? hasTls : forwarded === 'https';
  return page.replaceAll(exampleUrl, `${isHttps ? 'https' : 'http'}://${address}${forwardedPrefix(headers)}`);
}

export type Theme = 'light' | 'dark';

/**
 * Generates the HTML page of the API reference from the OpenAPI document.
 * @param theme the colour theme, or `null` to follow the browser's preference
 */
export function docsPage(
  document: OpenApiDocument,
  theme: Theme | null = null,
  protection: Protection = unprotected,
): string {
  const { title, description } = document.info;
  const requestId = document.components.parameters['header.X-Request-Id'];
  const operations = operationsOf(document);
  const aboutAuthority = html`If curl does not trust the certificate, save the output of ${code('chora-manifest ca')} as ca.pem, and add ${code('--cacert ca.pem')}.`;
  const groups = document.tags.map(({ name, description: text }) => ({
    name,
    text,
    operations: operations.filter(({ operation }) => operation.tags.includes(name)),
  }));
  return html`<!doctype html>
<html lang="en"${new Html(theme ? ` data-theme="${theme}"` : '')}>
<head>
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>${title} REST API</title>
<link rel="icon" href="ui/icon.svg">
<link rel="stylesheet" href="ui/docs.css">
</head>
<body>
<a class="skip" href="#main">Skip to the content</a>
<header class="top-bar"><div>
<a class="brand" href="ui/" aria-label="${title}">${new Html(logo)}<span>${title}</span></a>
<nav aria-label="Pages">
${Object.entries(pagesOfUi).map(([page, name]) => html`<a href="ui/#/${page}">${name}</a>\n`)}
<a href="docs" aria-current="page">API</a>
</nav>
</div></header>
<main class="docs" id="main" tabindex="-1">
<div class="prose">
<h1>${title} REST API</h1>
${description.split('\n\n').map((text) => html`<p>${text}</p>\n`)}
<p>${code('X-Request-Id')}: ${requestId?.description ?? ''}</p>
<p>The examples use ${code(exampleUrl)}. ${protection.hasTls ? aboutAuthority : ''}
If a request gets 401, it needs a token: send it with ${code(tokenHeader)}. A secured registry requires a token for reads, too. To generate a client, use <a href="v1/openapi.json">the OpenAPI document</a>.</p>
</div>
<nav class="contents" aria-label="Operations">
${groups.map(({ name, operations: own }) => html`<h2>${name}</h2>\n<ul>\n${own.map(linkTo)}</ul>\n`)}
<h2><a href="#schemas">Schemas</a></h2>
</nav>
<div>
${groups.map(({ name, text, operations: own }) => [
  html`<h2 class="group">${name} <span class="soft">${text}</span></h2>\n`,
  own.map((each) => operationSection(document, each, protection)),
])}
<h2 class="group" id="schemas">Schemas</h2>
${Object.entries(document.components.schemas).map(([name, schema]) => schemaSection(name, schema))}
</div>
</main>
</body>
</html>
`.text;
}

const logo =
  '<svg width="18" height="16" fill="none" stroke="currentColor" stroke-width="2" aria-hidden="true"><path d="M2 0v16M6.5 0v16M11 0v16M15.5 0v16M0 12.5 18 3.5"></path></svg>';

interface DescribedOperation {
  readonly method: string;
  readonly path: string;
  /** The operation is served under each of these path prefixes, such as `/v1`. Examples use the first prefix. */
  readonly prefixes: readonly string[];
  readonly operation: OpenApiOperation;
}

function operationsOf(document: OpenApiDocument): readonly DescribedOperation[] {
  return Object.entries(document.paths).flatMap(([path, { servers = document.servers, ...methods }]) => {
    const prefixes = servers.map(({ url }) => (url === '/' ? '' : url));
    return Object.entries(methods).map(([method, operation]) => ({ method, path, prefixes, operation }));
  });
}

function linkTo({ operation: { operationId, summary } }: DescribedOperation): Html {
  return html`<li><a href="#${operationId}">${summary}</a></li>\n`;
}

function operationSection(document: OpenApiDocument, described: DescribedOperation, protection: Protection): Html {
  const { method, path, prefixes, operation } = described;
  const { operationId, summary, description, requestBody } = operation;
  const [prefix = '', ...others] = prefixes;
  const example = exampleOf(document, prefix, path, method, operation);
  const needsToken = protection.needsToken(operationId);
  const curl = curlOf(example, exampleUrl) + (needsToken ? ` \\\n  ${tokenHeader}` : '');
  const responses = Object.entries(operation.responses).map(([status, response]) => ({
    status,
    ...resolved(document, response),
    // Only error responses are references to shared OpenAPI components, so `$ref` identifies them.
    isShared: '$ref' in response,
  }));
  const own = responses.filter(({ isShared }) => !isShared);
  return html`<section id="${operationId}">
<h3><a href="#${operationId}">${summary}</a></h3>
<div class="columns">
<div>
<p class="path"><b>${method.toUpperCase()}</b> ${code(prefix + path)}
${others.map((other) => html`<span class="soft">or ${code(other + path)}</span>`)}</p>
<p>${description}${needsToken ? ' Requires a token.' : ''}</p>
${parametersOf(document, operation)}${
  requestBody
    ? html`<h4>Request body</h4>\n<p>${contentList(requestBody.content)}${requestBody.required ? '' : ', optional'}</p>\n`
    : ''
}<h4>Responses</h4>
<dl class="codes">
${own.map(({ status, description: text, headers, content = {} }) =>
  entry(code(status), [text, ' ', contentList(content), ' ', soft(headerList(headers))]),
)}</dl>
<details>
<summary>Errors</summary>
<dl class="codes">
${responses.filter(({ isShared }) => isShared).map(({ status, description: text }) => entry(code(status), text))}</dl>
</details>
</div>
<div class="examples">
<h4>Request</h4>
<pre tabindex="0"><code>${curl}</code></pre>
${own.map(({ status, content = {} }) => exampleIn(status, content))}</div>
</div>
</section>
`;
}

function exampleIn(status: string, content: Readonly<Record<string, OpenApiContent>>): Part {
  const example = Object.values(content)[0]?.example;
  if (example === undefined) return '';
  const text = typeof example === 'string' ? example.trimEnd() : legible(example);
  return html`<h4>Response ${status}</h4>\n<pre tabindex="0"><code>${text}</code></pre>\n`;
}

function parametersOf(document: OpenApiDocument, { parameters }: OpenApiOperation): Part {
  // X-Request-Id is omitted here, because it applies to all operations and is described at the top of the page.
  const own = parameters.map((each) => resolveParameter(document, each)).filter(({ name }) => name !== 'X-Request-Id');
  if (own.length === 0) return '';
  return html`<h4>Parameters</h4>
<dl>
${own.map(({ name, in: place, description, schema }) => {
  const isMap = 'patternProperties' in schema;
  return entry(
    [code(isMap ? `${name}.KEY` : name), html` <span class="soft">${place}</span>`],
    [description, ' ', soft(constraintsOf(schema))],
  );
})}</dl>
`;
}

function resolved(document: OpenApiDocument, response: OpenApiResponse | Reference): OpenApiResponse {
  if (!('$ref' in response)) return response;
  const found = document.components.responses[nameOf(response)];
  if (!found) throw new Error(`The description has no response '${response.$ref}'.`);
  return found;
}

function contentList(content: Readonly<Record<string, OpenApiContent>>): Html {
  const one = ([type, { schema, 'x-events': events = {} }]: [string, OpenApiContent]) => [
    html`${code(type)} ${'$ref' in schema || 'allOf' in schema ? shape(schema) : ''}`,
    ...Object.entries(events).map(([name, data]) => html`, ${code(name)} with ${shape(data)}`),
  ];
  const all = Object.entries(content).map(one);
  return html`${all.map((each, position) => [position > 0 ? ' or ' : '', each])}`;
}

function headerList(headers: OpenApiResponse['headers']): string {
  const names = Object.keys(headers).filter((name) => name !== 'X-Request-Id');
  return names.length === 0 ? '' : `Headers: ${names.join(', ')}.`;
}

function schemaSection(name: string, schema: JsonSchema): Html {
  const { description = '', properties = {}, required = [] } = schema;
  const fields = Object.entries(properties);
  return html`<section id="schema-${name}">
<h3>${name}</h3>
<p>${description} ${fields.length === 0 ? shape(schema) : ''}</p>
${
  fields.length === 0
    ? ''
    : html`<dl>
${fields.map(([field, own]) =>
  entry(
    [code(field), required.includes(field) ? '' : html` <span class="soft">optional</span>`],
    [shape(own), ' ', typeof own.description === 'string' ? own.description : '', ' ', soft(constraintsOf(own))],
  ),
)}</dl>`
}
</section>
`;
}

/** Renders the type that a JSON schema describes, such as "array of string", with links to named schemas. */
function shape(schema: JsonSchema | Reference): Part {
  const { $ref, anyOf, allOf, items, type, enum: values, const: only, additionalProperties } = schema as JsonSchema;
  if ($ref !== undefined) return html`<a href="#schema-${nameOf({ $ref })}">${nameOf({ $ref })}</a>`;
  if (allOf?.[0]) return shape(allOf[0]);
  if (anyOf) return anyOf.map((each, position) => [position > 0 ? ' or ' : '', shape(each)]);
  if (values) return values.map((value, position) => [position > 0 ? ', ' : '', code(String(value))]);
  if (only !== undefined) return code(String(only));
  if (items) return ['array of ', shape(items)];
  if (type === 'object' && 'properties' in schema) {
    const names = Object.keys(schema.properties as object);
    return `{${names.join(', ')}}`;
  }
  if (type === 'object' && typeof additionalProperties === 'object' && 'type' in additionalProperties) {
    return ['object of ', shape(additionalProperties)];
  }
  return type ?? 'anything';
}

/** Describes the allowed values, the limits and the default of a JSON schema in short sentences. */
function constraintsOf(schema: JsonSchema): string {
  const { enum: values, items, minimum, maximum, maxLength, pattern, default: standard } = schema;
  const among = values ?? items?.enum;
  const isBounded = maximum !== undefined && maximum < Number.MAX_SAFE_INTEGER;
  return [
    among ? `One of ${among.join(', ')}.` : '',
    isBounded ? `From ${minimum ?? 0} to ${maximum}.` : '',
    maxLength === undefined ? '' : `At most ${maxLength} characters.`,
    pattern === undefined ? '' : `Must match ${pattern}.`,
    standard === undefined ? '' : `Default: ${standard}.`,
  ]
    .filter((text) => text !== '')
    .join(' ');
}

function nameOf({ $ref }: Reference): string {
  return $ref.slice($ref.lastIndexOf('/') + 1);
}

function entry(term: Part, text: Part): Html {
  return html`<dt>${term}</dt><dd>${text}</dd>\n`;
}

function code(text: string): Html {
  return html`<code>${text}</code>`;
}

function soft(text: string): Part {
  return text === '' ? '' : html`<span class="soft">${text}</span>`;
}

/** Wraps text that is already HTML, so that the `html` template does not escape it again. */
class Html {
  readonly text: string;

  constructor(text: string) {
    this.text = text;
  }
}

type Part = string | Html | readonly Part[];

/** This template tag builds HTML. It escapes inserted strings, and inserts `Html` values unchanged. */
function html(strings: TemplateStringsArray, ...parts: readonly Part[]): Html {
  return new Html(strings.reduce((text, next, position) => text + markup(parts[position - 1] ?? '') + next));
}

function markup(part: Part): string {
  if (part instanceof Html) return part.text;
  if (typeof part !== 'string') return part.map(markup).join('');
  const entities: Readonly<Record<string, string>> = {
    '&': '&amp;',
    '<': '&lt;',
    '>': '&gt;',
    '"': '&quot;',
    "'": '&#39;',
  };
  return part.replace(/[&<>"']/g, (character) => entities[character] ?? '');
}
