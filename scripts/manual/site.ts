/**
 * Renders the manual as a static site. It begins at `docs/README.md` and follows the links, so the site also has each
 * file outside `docs/` that a page links to, such as an example.
 */
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build, type Plugin } from 'vite';
import { renderedName } from '../../src/shared/base/text/manual-pages.ts';
import { layOut, linkBetween } from './layout.ts';
import { codeBlock, escapeHtml, groupsIn, type Rendered, render } from './markdown.ts';

const project = fileURLToPath(new URL('../../', import.meta.url));
const contents = 'docs/README.md';

/** Tools write these folders into the examples. */
const generated = /^(\..*|node_modules|target|__pycache__)$/;

const read = (source: string) => readFileSync(join(project, source), 'utf8');
const isPicture = (source: string) => /\.(svg|png)$/.test(source);
const sourceOf = (from: string, path: string) => posix.join(posix.dirname(from), path).replace(/\/$/, '');

/** Returns the name that a file or folder of the project has in the site. */
function nameInSite(source: string): string {
  if (/^docs\/.*\.md$/.test(source)) return renderedName(source);
  const name = source.startsWith('docs/') ? source.slice('docs/'.length) : `project/${source}`;
  return isPicture(source) ? name : `${name.replace(/\.md$/, '')}.html`;
}

/** Renders a Markdown file as a page, a folder as a list of its files, and any other file as code. */
function renderSource(source: string, relink: (link: string) => string): Rendered {
  if (source.endsWith('.md')) return render(read(source), relink);
  const title = `<h1>${escapeHtml(source)}</h1>\n`;
  if (statSync(join(project, source)).isFile()) return { html: title + codeBlock(read(source)), sections: [] };
  const items = readdirSync(join(project, source))
    .filter((name) => !generated.test(name))
    .map(
      (name) => `<li><a href="${escapeHtml(relink(`${posix.basename(source)}/${name}`))}">${escapeHtml(name)}</a></li>`,
    );
  return { html: `${title}<ul>${items.join('')}</ul>\n`, sections: [] };
}

/** Builds the search and the styles. The script is no module, because browsers load no module from a disk. */
async function buildAssets(directory: string, plugins: Plugin[]): Promise<void> {
  await build({
    configFile: false,
    root: join(project, 'src/ui'),
    base: './',
    logLevel: 'warn',
    plugins,
    build: {
      outDir: directory,
      emptyOutDir: true,
      target: 'es2022',
      assetsInlineLimit: 0,
      cssCodeSplit: false,
      modulePreload: false,
      reportCompressedSize: false,
      rolldownOptions: {
        checks: { bundlerTimings: false },
        input: join(project, 'src/ui/manual/search.ts'),
        output: { format: 'iife', entryFileNames: 'search.js', assetFileNames: '[name][extname]' },
      },
    },
  });
}

/** Replaces the content of `directory` with the site. @returns the files and folders of the project that it shows */
export async function buildManual(directory: string, plugins: Plugin[] = []): Promise<readonly string[]> {
  await buildAssets(directory, plugins);
  const write = (name: string, content: string | Buffer) => {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), content);
  };
  const groups = groupsIn(read(contents)).map(({ title, pages }) => ({
    title,
    pages: pages.map((page) => ({ ...page, link: nameInSite(sourceOf(contents, page.link)) })),
  }));
  const searched: { url: string; page: string; heading: string; text: string }[] = [];
  const sources = new Set([contents]);
  const writePage = (source: string, name: string): Rendered => {
    const page = renderSource(source, (link) => {
      const [path = '', anchor] = link.split('#');
      const target = sourceOf(source, path);
      // A broken link fails the tests, and not the build of the program.
      if (target.startsWith('..') || !existsSync(join(project, target))) return link;
      sources.add(target);
      return linkBetween(name, nameInSite(target)) + (anchor ? `#${anchor}` : '');
    });
    write(name, layOut(name, page, groups));
    return page;
  };
  // The loop also visits the sources that its pages link to.
  for (const source of sources) {
    const name = nameInSite(source);
    if (isPicture(source)) {
      write(name, readFileSync(join(project, source)));
      continue;
    }
    const page = writePage(source, name);
    // The search covers the pages of the sidebar and the internals. The changelog would match nearly every word.
    const isInSidebar = groups.some(({ pages }) => pages.some(({ link }) => link === name));
    if (!isInSidebar && !source.startsWith('docs/internals/')) continue;
    for (const { anchor, heading, text } of page.sections) {
      searched.push({ url: `${name}#${anchor}`, page: page.sections[0]?.heading ?? '', heading, text });
    }
  }
  write('sections.js', `globalThis.manualSections = ${JSON.stringify(searched)};\n`);
  return [...sources];
}
