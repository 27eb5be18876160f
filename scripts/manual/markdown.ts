import MarkdownIt, { type Token } from 'markdown-it';
import { anchorOf } from '../../src/shared/base/text/manual-pages.ts';

const markdown = new MarkdownIt({ html: true });

export const { escapeHtml } = markdown.utils;

// Wide tables and code scroll sideways, and a keyboard can scroll only an element that takes the focus.
markdown.renderer.rules.table_open = () => '<div class="table" tabindex="0"><table>\n';
markdown.renderer.rules.table_close = () => '</table></div>\n';
markdown.renderer.rules.fence = (tokens, at) => codeBlock(tokens[at]?.content ?? '');

export const codeBlock = (code: string): string => `<pre tabindex="0"><code>${escapeHtml(code)}</code></pre>\n`;

export interface Section {
  readonly heading: string;
  readonly anchor: string;
  readonly level: number;
  /** The text up to the next heading, without markup. */
  text: string;
}

export interface Rendered {
  readonly html: string;
  readonly sections: readonly Section[];
}

/** @param relink returns the address in the rendered page for a relative link or picture of the Markdown text */
export function render(text: string, relink: (link: string) => string): Rendered {
  const tokens = markdown.parse(text, {});
  const sections: Section[] = [];
  for (const [at, token] of tokens.entries()) {
    const section = sections.at(-1);
    if (token.type === 'heading_open') {
      const heading = plainText(tokens[at + 1]);
      const earlier = sections.filter((other) => anchorOf(other.heading) === anchorOf(heading)).length;
      const anchor = anchorOf(heading) + (earlier > 0 ? `-${earlier}` : '');
      token.attrSet('id', anchor);
      sections.push({ heading, anchor, level: Number(token.tag.slice(1)), text: '' });
    } else if (section && tokens[at - 1]?.type !== 'heading_open' && ['inline', 'fence'].includes(token.type)) {
      section.text += `${plainText(token)} `;
    }
    for (const each of [token, ...(token.children ?? [])]) adapt(each, relink);
  }
  return { html: markdown.renderer.render(tokens, markdown.options, {}), sections };
}

function adapt(token: Token, relink: (link: string) => string): void {
  const moved = (link: string) => (/^([a-z]+:|#)/.test(link) ? link : relink(link));
  if (token.type.startsWith('html_'))
    token.content = token.content.replaceAll(/(?<=\b(?:src|srcset|href)=")[^"]+/g, moved);
  token.attrs &&= token.attrs.map(([name, value]) => {
    if (name === 'href' || name === 'src') return [name, moved(String(value))];
    // The Content Security Policy forbids the style attribute with which markdown-it aligns a column.
    return name === 'style' ? ['class', String(value).replace('text-align:', '')] : [name, value];
  });
}

function plainText(token: Token | undefined): string {
  if (!token || token.type === 'html_inline') return '';
  if (token.type === 'softbreak') return ' ';
  return token.children ? token.children.map(plainText).join('') : token.content.replaceAll(/\s+/g, ' ');
}

export interface PageGroup {
  readonly title: string;
  readonly pages: { readonly title: string; readonly link: string }[];
}

/** Reads the table of contents: each heading begins a group, whose pages are the links in the first column of its table. */
export function groupsIn(contents: string): PageGroup[] {
  const tokens = markdown.parse(contents, {});
  const groups: PageGroup[] = [];
  for (const [at, token] of tokens.entries()) {
    if (token.type === 'heading_open' && token.tag === 'h2')
      groups.push({ title: plainText(tokens[at + 1]), pages: [] });
    const firstCell = token.type === 'tr_open' ? (tokens[at + 2]?.children ?? []) : [];
    for (const [position, child] of firstCell.entries()) {
      if (child.type !== 'link_open') continue;
      groups.at(-1)?.pages.push({ title: plainText(firstCell[position + 1]), link: String(child.attrGet('href')) });
    }
  }
  return groups;
}
