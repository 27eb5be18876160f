import { afterEach, beforeEach, expect, test } from 'vitest';
import { docsPage, withAddress } from '../../../../src/server/api/rest/docs-page.ts';
import { curlOf, resolveParameter } from '../../../../src/server/api/rest/request-example.ts';
import { type HttpAnswer, send } from '../http.ts';
import { type RestTestServer, startInside } from '../servers.ts';
import { Documented } from './documented.ts';

let server: RestTestServer;
let documented: Documented;
let page: HttpAnswer;
beforeEach(async () => {
  server = await startInside();
  documented = await Documented.at(server.url);
  page = await send(server.url, { path: '/docs' });
});
afterEach(() => server.close());

const textOf = (html: string) =>
  html
    .replace(/<[^>]*>/g, '')
    .replaceAll('&#39;', "'")
    .replaceAll('&quot;', '"')
    .replaceAll('&lt;', '<')
    .replaceAll('&gt;', '>')
    .replaceAll('&amp;', '&');

test('is a page without scripts, and loads only files of the web UI', () => {
  expect(page.headers['content-type']).toBe('text/html; charset=utf-8');
  const policy = page.headers['content-security-policy'] ?? '';
  expect(policy).toMatch(/^default-src 'none'; style-src 'self'; font-src 'self'; img-src 'self'; /);
  expect(policy).not.toMatch(/unsafe|script-src|\*|https?:/);
  expect(page.text).not.toMatch(/<script|<style|<img|<iframe|<object|\son\w+=|\sstyle=|\ssrc=|url\(|@import/i);
  const links = [...page.text.matchAll(/href="([^"]*)"/g)].map(([, href = '']) => href);
  const elsewhere = links.filter((href) => !href.startsWith('#') && !href.startsWith('ui/'));
  expect(elsewhere).toEqual(['docs', 'v1/openapi.json']);
});

test('has every operation with its methods, paths, parameters and answers, and every schema', () => {
  const text = textOf(page.text);
  for (const { method, path, operation } of documented.operations) {
    const [, section = ''] = page.text.split(`<section id="${operation.operationId}">`);
    const own = textOf(section.split('</section>', 1)[0] ?? '');
    const parameters = operation.parameters.map((each) => resolveParameter(documented.document, each).name);
    for (const part of [
      method,
      path,
      operation.summary,
      operation.description,
      'curl ',
      ...parameters.filter((name) => name !== 'X-Request-Id'),
      ...Object.keys(operation.responses),
    ]) {
      expect(own, operation.operationId).toContain(part);
    }
  }
  for (const name of Object.keys(documented.document.components.schemas)) expect(text).toContain(name);
});

test('is sound: every element is closed, and every link leads somewhere', () => {
  const open: string[] = [];
  for (const [, close, name = ''] of page.text.matchAll(/<(\/?)([a-z][a-z0-9]*)[^>]*>/g)) {
    if (['meta', 'link'].includes(name)) continue;
    if (close) expect(open.pop()).toBe(name);
    else open.push(name);
  }
  expect(open).toEqual([]);
  const ids = [...page.text.matchAll(/\sid="([^"]*)"/g)].map(([, id]) => id);
  expect(new Set(ids).size).toBe(ids.length);
  for (const [, id] of page.text.matchAll(/href="#([^"]*)"/g)) expect(ids).toContain(id);
});

test('shows every value as the text that it is', () => {
  expect(page.text).not.toMatch(/\[object Object\]|undefined|NaN/);
  expect(page.text).not.toMatch(/&(?!(amp|lt|gt|quot|#39);)/);
});

test('writes its examples for a shell', () => {
  const example = { method: 'PUT', path: "/v1/a?b=it's", json: { text: "it's" }, streams: true };
  expect(curlOf(example, 'http://h:1')).toBe(
    `curl -N -X PUT 'http://h:1/v1/a?b=it'\\''s' \\\n  -H 'Content-Type: application/json' \\\n  -d '{"text":"it'\\''s"}'`,
  );
  expect(curlOf({ method: 'GET', path: '/v1/a', streams: false }, 'http://h:1')).toBe('curl http://h:1/v1/a');
});

test('uses the address of the request in its examples', () => {
  expect(textOf(page.text)).toContain(`curl '${server.url}/v1/services`);
  expect(page.text).not.toContain('[member]');
});

test.each([
  [{ host: '[::1]:33000' }, 'http://[::1]:33000'],
  [{ host: 'localhost', 'x-forwarded-proto': 'https' }, 'https://localhost'],
  [{ host: 'tools', 'x-forwarded-prefix': '/registry/' }, 'http://tools/registry'],
  [{ host: 'tools', 'x-forwarded-prefix': "/a'<b>" }, 'http://tools'],
  [{ host: "a'<b>" }, 'http://localhost:8500'],
])('shows the address for the headers %j as %s', (headers, url) => {
  expect(textOf(withAddress(docsPage(documented.document), headers))).toContain(`curl '${url}/v1/services`);
});

test('all servers of the OpenAPI document have the prefix of a proxy, and only for that request', async () => {
  const urlsWith = async (headers: Record<string, string>) => {
    const { body } = await send(server.url, { path: '/v1/openapi.json', headers });
    const { servers, paths } = body as Documented['document'];
    const all = [...servers, ...Object.values(paths).flatMap((path) => path.servers ?? [])];
    return [...new Set(all.map(({ url }) => url))].sort();
  };
  const plain = await urlsWith({});
  const prefixed = plain.map((url) => `/registry${url}`.replace(/\/$/, ''));
  expect(await urlsWith({ 'x-forwarded-prefix': '/registry' })).toEqual(prefixed);
  expect(await urlsWith({ 'x-forwarded-prefix': '//elsewhere' })).toEqual(plain);
});
