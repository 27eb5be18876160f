/** This is the script of the manual's pages. `scripts/manual/` builds it apart from the web UI. */
import MiniSearch, { type SearchResult } from 'minisearch';
import { stem } from 'porter2';
import './manual.css';

interface Section {
  /** Relative to the top folder of the manual. */
  readonly url: string;
  readonly page: string;
  readonly heading: string;
  readonly text: string;
}

const maxResults = 20;
const excerptCharacters = 180;

const top = (document.currentScript as HTMLScriptElement).src;
const area = document.querySelector('[role=search]') as HTMLElement;
const input = area.querySelector('input') as HTMLInputElement;
const results = area.querySelector('.results') as HTMLElement;
const status = area.querySelector('[role=status]') as HTMLElement;
const list = area.querySelector('ol') as HTMLElement;

let index: Promise<MiniSearch<Section>> | null = null;

function element<Tag extends keyof HTMLElementTagNameMap>(tag: Tag, ...children: readonly (Node | string)[]) {
  const created = document.createElement(tag);
  created.append(...children);
  return created;
}

/** Loads the text of the manual as a script, because `fetch` cannot read from a disk. */
async function loadIndex(): Promise<MiniSearch<Section>> {
  await new Promise((onload, onerror) => {
    document.head.append(Object.assign(element('script'), { src: new URL('sections.js', top).href, onload, onerror }));
  });
  const loaded = new MiniSearch<Section>({
    idField: 'url',
    fields: ['page', 'heading', 'text'],
    storeFields: ['page', 'heading', 'text'],
    // A word is indexed as written, for a query that is still being typed, and as its stem, for its other forms.
    processTerm: (word) => [...new Set([word.toLowerCase(), stem(word.toLowerCase())])],
    searchOptions: {
      processTerm: (word) => stem(word.toLowerCase()),
      boost: { heading: 4, page: 2 },
      prefix: (_word, at, words) => at === words.length - 1,
      combineWith: 'AND',
    },
  });
  await loaded.addAllAsync((globalThis as unknown as { manualSections: Section[] }).manualSections, { chunkSize: 100 });
  return loaded;
}

function resultItem({ id, page, heading, text, terms }: SearchResult): HTMLElement {
  const places = terms.map((term) => text.toLowerCase().indexOf(term)).filter((at) => at >= 0);
  const first = places.length > 0 ? Math.min(...places) : 0;
  const start = first < 40 ? 0 : text.lastIndexOf(' ', first - 40) + 1;
  const end = start + excerptCharacters;
  const excerpt = `${start > 0 ? '… ' : ''}${text.slice(start, end)}${end < text.length ? '…' : ''}`;
  const link = element('a', element('b', page === heading ? page : `${page} › ${heading}`), element('span', excerpt));
  link.href = new URL(id, top).href;
  return element('li', link);
}

async function search(): Promise<void> {
  index ??= loadIndex();
  const loaded = await index.catch(() => null);
  if (!loaded) index = null;
  const query = input.value.trim();
  const exact = loaded?.search(query) ?? [];
  const found = exact.length > 0 ? exact : (loaded?.search(query, { combineWith: 'OR', fuzzy: 0.2 }) ?? []);
  if (!loaded) status.textContent = 'Cannot load the text of the manual. Check the connection, and search again.';
  else if (found.length === 0) status.textContent = 'No section has these words.';
  else status.textContent = exact.length > 0 ? 'Sections with these words' : 'Sections with similar words';
  list.replaceChildren(...found.slice(0, maxResults).map(resultItem));
  results.hidden = query === '' || !area.contains(document.activeElement);
}

input.addEventListener('focus', search);
input.addEventListener('input', search);
area.addEventListener('keydown', (event) => {
  const stops = [input, ...list.querySelectorAll('a')];
  const step = { ArrowDown: 1, ArrowUp: -1 }[event.key];
  if (step) {
    event.preventDefault();
    stops[stops.indexOf(document.activeElement as HTMLInputElement) + step]?.focus();
  } else if (event.key === 'Enter' && event.target === input) {
    void search().then(() => list.querySelector('a')?.click());
  } else if (event.key === 'Escape') {
    results.hidden = true;
  }
});
document.addEventListener('click', ({ target }) => {
  if (target !== input) results.hidden = true;
});
document.addEventListener('keydown', (event) => {
  if (event.key !== '/' || event.target === input) return;
  event.preventDefault();
  input.focus();
});

// Only a member serves the web UI beside the manual. A copy on a disk or on another site gets no link.
if (/^https?:.*\/manual\/search\.js$/.test(top)) {
  area.after(Object.assign(element('a', 'Web UI'), { href: new URL('../ui/', top).href, className: 'to-ui' }));
}

// The sidebar is longer than the window, so it scrolls to the current page.
const sidebar = document.querySelector('nav') as HTMLElement;
sidebar.scrollTop = (sidebar.querySelector<HTMLElement>('[aria-current]')?.offsetTop ?? 0) - sidebar.clientHeight / 3;
