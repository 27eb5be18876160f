import { readdir, readFile } from 'node:fs/promises';
import { extname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { FastifyInstance, FastifyReply, FastifyRequest } from 'fastify';
import { manualPath, manualReferences } from '../../../shared/base/text/manual-pages.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { compressOnce } from '../http/compression.ts';
import { contentTag, namesTag } from '../http/entity-tag.ts';

/** `npm run build` puts the web UI and the manual into this folder. The path works from both `src/` and `dist/`. */
const built = (folder: string) => fileURLToPath(new URL(`../../../../dist/${folder}/`, import.meta.url));

const contentTypes: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.png': 'image/png',
  '.svg': 'image/svg+xml',
  '.txt': 'text/plain; charset=utf-8',
  '.woff2': 'font/woff2',
};

/**
 * The Content Security Policy lets the page load only its own files. It cannot list the members that the page reads
 * from, because they change while a page is open, and because a policy has no syntax for IPv6 addresses.
 */
const policy = [
  "default-src 'none'",
  ...['script-src', 'worker-src', 'style-src', 'font-src', 'img-src'].map((directive) => `${directive} 'self'`),
  "connect-src 'self' http: https:",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');

interface StaticFile {
  readonly bytes: Buffer;
  readonly tag: string;
  readonly contentType: string;
  /** Whether the file name contains a hash of the content, so that browsers may cache the file forever. */
  readonly isVersioned: boolean;
}

/** Serves the web UI at `/ui/`, and sends browsers there from `/`. Other clients get a text, because checks ask for `/`. */
export function serveWebUi(app: FastifyInstance, directory = built('ui')): void {
  const serve = fileSender(directory, 'ui', 'web UI');

  app.get('/', async (request, reply) => {
    if (!request.headers.accept?.includes('text/html')) return 'Manifest. See /docs for the API reference.';
    return reply.redirect('ui/');
  });

  // Relative links in the page need the slash at the end of its path.
  app.get('/ui', async (request, reply) => {
    const [path = '', query] = request.url.split('?', 2);
    if (!path.endsWith('/')) return reply.redirect(`ui/${query === undefined ? '' : `?${query}`}`);
    return serve('index.html', request, reply);
  });

  app.get<{ Params: { '*': string } }>('/ui/*', async (request, reply) => {
    // A path such as /ui/services/billing is redirected to the page /ui/#/services/billing. File names do not match,
    // because they contain a dot.
    const [, page, query = ''] = /^\/ui\/([a-z]+(?:\/[\w-]*)?)(\?.*)?$/.exec(request.url) ?? [];
    if (page && request.headers.accept?.includes('text/html')) {
      return reply.redirect(`${page.includes('/') ? '..' : '.'}/#/${page}${query}`);
    }
    return serve(request.params['*'], request, reply);
  });
}

/** Serves the manual at `/manual/`, and redirects there from a path that a message names, such as `/docs/recovery.md`. */
export function serveManual(app: FastifyInstance, directory = built('manual')): void {
  const serve = fileSender(directory, manualPath, 'manual');

  app.get(`/${manualPath}`, async (request, reply) => {
    const [path = ''] = request.url.split('?', 1);
    return path.endsWith('/') ? serve('index.html', request, reply) : reply.redirect(`${manualPath}/`);
  });

  app.get<{ Params: { '*': string } }>(`/${manualPath}/*`, (request, reply) =>
    serve(request.params['*'], request, reply),
  );

  app.get<{ Params: { '*': string } }>('/docs/*', async (request, reply) => {
    const path = `docs/${request.params['*']}`;
    const [page] = manualReferences(path);
    if (page?.source !== path) throw noSuchPath(`/${path}`);
    return reply.redirect('../'.repeat(path.split('/').length - 1) + page.url);
  });
}

/** Returns a function that sends a file of `directory`. All files are read at the first request. */
function fileSender(directory: string, prefix: string, title: string) {
  let files: Promise<ReadonlyMap<string, StaticFile>> | null = null;
  return async (path: string, request: FastifyRequest, reply: FastifyReply): Promise<FastifyReply> => {
    files ??= readFiles(directory);
    const file = (await files).get(path);
    if (!file) {
      const unbuilt = `The ${title} is not built. Run "npm run build" and restart the member.`;
      throw noSuchPath(`/${prefix}/${path}`, (await files).size === 0 ? unbuilt : undefined);
    }
    reply
      .header('etag', file.tag)
      .header('cache-control', file.isVersioned ? 'public, max-age=31536000, immutable' : 'no-cache')
      .header('content-security-policy', policy)
      .header('x-content-type-options', 'nosniff')
      .header('referrer-policy', 'no-referrer');
    if (namesTag(request.headers['if-none-match'], file.tag)) return reply.status(304).send();
    return reply.type(file.contentType).send(file.bytes);
  };
}

export function noSuchPath(path: string, message = 'No such path. See /docs for the API reference.'): RegistryError {
  return new RegistryError('not_found', message, { field: 'path', value: path.slice(0, 100) });
}

/** Reads and compresses all files below a directory. Returns an empty map if the directory does not exist. */
async function readFiles(directory: string): Promise<ReadonlyMap<string, StaticFile>> {
  const entries = await readdir(directory, { recursive: true, withFileTypes: true }).catch(() => []);
  const files = new Map<string, StaticFile>();
  // The files are compressed one after another, because the storage uses the same thread pool.
  for (const { parentPath, name } of entries.filter((entry) => entry.isFile())) {
    const path = relative(directory, join(parentPath, name)).replaceAll('\\', '/');
    const bytes = await readFile(join(parentPath, name));
    await compressOnce(bytes);
    const contentType = contentTypes[extname(name)] ?? 'application/octet-stream';
    files.set(path, { bytes, tag: contentTag(bytes), contentType, isVersioned: path.startsWith('assets/') });
  }
  return files;
}
