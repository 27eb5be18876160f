import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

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
  ...['bin', 'clients', 'deploy', 'docs', 'examples', 'proto', 'scripts', 'src'].flatMap(filesBelow),
];
const documents = files.filter((path) => path.endsWith('.md'));

const headingsOf = (path: string) => [...withoutCode(read(path)).matchAll(/^#+ (.+)$/gm)].map(([, text = '']) => text);

/** As GitHub derives it from a heading. */
const anchorOf = (heading: string) =>
  heading
    .toLowerCase()
    .replaceAll(/[^\w -]/g, '')
    .replaceAll(' ', '-');

const exists = (path: string, anchor?: string) =>
  existsSync(join(project, path)) && (!anchor || headingsOf(path).map(anchorOf).includes(anchor));

test.each(documents)('the links of %s lead to files and sections that exist', (document) => {
  const links = [...withoutCode(read(document)).matchAll(/(?:\]\(|\bsrc(?:set)?=")(?!https?:)([^)"\s]+)/g)];
  const broken = links
    .map(([, link = '']) => link)
    .filter((link) => {
      const [path, anchor] = link.split('#');
      return !exists(path ? join(dirname(document), path) : document, anchor);
    });
  expect(broken).toEqual([]);
});

/** Such as `docs/backup.md`, `docs/backup.md#save-a-backup` and `"Save a backup" in docs/backup.md`. */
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

test('docs/README.md lists every page', () => {
  const pages = readdirSync(join(project, 'docs')).filter((name) => name.endsWith('.md') && name !== 'README.md');
  expect(pages.filter((name) => !read('docs/README.md').includes(`](${name})`))).toEqual([]);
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
