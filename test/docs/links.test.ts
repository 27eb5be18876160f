import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import fastify from 'fastify';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildManual } from '../../scripts/manual/site.ts';
import { serveManual } from '../../src/server/api/rest/web-ui.ts';
import { anchorOf, manualReferences } from '../../src/shared/base/text/manual-pages.ts';

const project = fileURLToPath(new URL('../..', import.meta.url));
const read = (path: string) => readFileSync(join(project, path), 'utf8');
const withoutCode = (text: string) => text.replaceAll(/^ *```.*?^ *```$/gms, '');

const filesBelow = (folder: string) =>
  readdirSync(join(project, folder), { recursive: true, encoding: 'utf8' })
    .map((name) => `${folder}/${name}`)
    .filter((path) => !/\/(node_modules|dist|build|__pycache__|\.\w+_cache)\/|\.(png|woff2|gz|tgz|binpb)$/.test(path))
    .filter((path) => statSync(join(project, path)).isFile());

const files = [
  ...['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', 'Dockerfile', 'docker-compose.cluster.yml'],
  'test/README.md',
  ...['bin', 'clients', 'deploy', 'docs', 'examples', 'proto', 'scripts', 'src'].flatMap(filesBelow),
];
const documents = files.filter((path) => path.endsWith('.md'));

const headingsOf = (path: string) => [...withoutCode(read(path)).matchAll(/^#+ (.+)$/gm)].map(([, text = '']) => text);

const exists = (path: string, anchor?: string) =>
  existsSync(join(project, path)) && (!anchor || headingsOf(path).map(anchorOf).includes(anchor));

const isBelow = (path: string, folders: readonly string[]) => folders.some((each) => `${path}/`.startsWith(`${each}/`));

/** `test/process/packages/package.long.test.ts` checks that the packed package has these files. */
const packed: readonly string[] = JSON.parse(read('package.json')).files.flatMap((entry: string) =>
  entry.startsWith('src/*/') ? readdirSync(join(project, 'src')).map((name) => entry.replace('*', name)) : entry,
);

test.each(documents)('the links of %s lead to files and sections that exist, even in the npm package', (document) => {
  const links = [...withoutCode(read(document)).matchAll(/(?:\]\(|\bsrc(?:set)?=")(?!https?:)([^)"\s]+)/g)];
  const broken = links.flatMap(([, link = '']) => {
    const [path, anchor] = link.split('#');
    const target = path ? join(dirname(document), path) : document;
    if (!exists(target, anchor)) return link;
    return isBelow(document, packed) && !isBelow(target, packed) ? `${link} is not in "files" of package.json` : [];
  });
  expect(broken).toEqual([]);
});

describe('the manual at a member', () => {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-manual-'));
  const app = fastify({ routerOptions: { ignoreTrailingSlash: true } });
  let [url, sources] = ['', [] as readonly string[]];
  beforeAll(async () => {
    sources = await buildManual(directory);
    serveManual(app, directory);
    url = await app.listen({ host: '127.0.0.1', port: 0 });
  });
  afterAll(async () => {
    await app.close();
    rmSync(directory, { recursive: true });
  });

  const pages = new Map<string, string | null>();
  async function isBroken(link: string): Promise<boolean> {
    const [address = '', anchor] = link.split('#');
    if (!pages.has(address)) {
      const response = await fetch(address);
      const text = await response.text();
      pages.set(address, response.ok ? text : null);
    }
    return !pages.get(address)?.includes(anchor ? ` id="${anchor}"` : '');
  }

  test('has no broken link or picture, and no link that leaves its folder', async () => {
    const broken = new Set<string>();
    const visited = new Set([`${url}/manual/index.html`]);
    for (const address of visited) {
      if ((await isBroken(address)) || !address.endsWith('.html')) continue;
      for (const [, link = ''] of pages.get(address)?.matchAll(/ (?:href|src|srcset)="(?!https?:)([^"]*)"/g) ?? []) {
        const { href } = new URL(link, address);
        const isInside = !link.startsWith('/') && href.startsWith(`${url}/manual/`);
        if (isInside && !(await isBroken(href))) visited.add(href.replace(/#.*/, ''));
        else broken.add(`${address.slice(url.length)}: ${link}`);
      }
    }
    expect([...broken]).toEqual([]);
    expect(visited.size).toBeGreaterThan(sources.length);
  });

  test.each([
    ['a message', files.filter((file) => /^(src|deploy|clients)\//.test(file))],
    ['the latest release', ['test/docs/released-references.txt']],
  ])('has each page and section that %s names, even under the path in the message', async (_, paths) => {
    const named = paths.flatMap((file) => manualReferences(read(file)));
    expect(named.length).toBeGreaterThan(20);
    const broken: string[] = [];
    for (const page of named) {
      for (const link of [page.url, `${page.source}#${page.anchor}`])
        if (await isBroken(`${url}/${link}`)) broken.push(link);
    }
    expect(broken).toEqual([]);
  });

  test('lets the search find the help of a subcommand, and the internals', () => {
    const sections = readFileSync(join(directory, 'sections.js'), 'utf8');
    expect(sections).toMatch(/"commands\.html#member-invite"[^}]*--valid-minutes/);
    expect(sections).toContain('"internals/recipes.html#choose-a-feature-level"');
  });

  test('has only diagrams that a browser can show', () => {
    expect(sources.filter((source) => source.endsWith('.md') && /^ *```mermaid/m.test(read(source)))).toEqual([]);
  });

  test('is complete in the image, whose build gets only the files that the Dockerfile names', () => {
    const [build = ''] = read('Dockerfile').split('RUN npm run build');
    const copied = [...build.matchAll(/^COPY (.+) \S+$/gm)].flatMap(([, paths = '']) => paths.split(' '));
    const allowed = read('.dockerignore').match(/(?<=^!).+/gm) ?? [];
    expect(sources.filter((source) => !isBelow(source, copied) || !isBelow(source, allowed))).toEqual([]);
  });
});

/** Such as `docs/recovery.md`, `docs/recovery.md#save-a-backup` and `"Save a backup" in docs/recovery.md`. */
const reference = /(?:"([^"\n]*)" in )?(?<![\w/])(docs\/[\w/-]+\.(?:md|ya?ml|json))(?:#([\w-]+))?/g;

test('messages and comments name pages and sections that exist', () => {
  const references = files.flatMap((file) => [...read(file).matchAll(reference)].map((match) => ({ file, match })));
  expect(references.filter(({ file }) => file.startsWith('src/')).length).toBeGreaterThan(20);
  const broken = references.filter(
    ({ match: [, heading, path = '', anchor] }) =>
      !exists(path, anchor) || (heading !== undefined && !headingsOf(path).includes(heading)),
  );
  expect(broken.map(({ file, match }) => `${file}: ${match[0]}`)).toEqual([]);
});

test.each(['docs', 'docs/internals'])('%s/README.md lists every page of its folder', (folder) => {
  const pages = readdirSync(join(project, folder)).filter((name) => name.endsWith('.md') && name !== 'README.md');
  expect(pages.filter((name) => !read(`${folder}/README.md`).includes(`](${name})`))).toEqual([]);
});

// npm only links to a folder. Another user, such as that of a systemd unit, often cannot open the checkout.
test.each(documents)('the commands of %s install copies for all users, not links to the checkout', (document) => {
  expect(read(document)).not.toMatch(/npm install (?:--global|-g) (?!\S+\.tgz|GIT-URL)/);
});

// On a terminal, zsh passes them to the command: `npm install` would install packages with the names of their words.
test.each(documents)('the commands of %s have no comments behind them', (document) => {
  const blocks = [...read(document).matchAll(/^ *```(?:sh|bash)\n(.*?)^ *```$/gms)];
  expect(blocks.flatMap(([, code = '']) => code.split('\n')).filter((line) => /\S.*\s#\s/.test(line))).toEqual([]);
});
