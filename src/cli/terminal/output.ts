import { styleText } from 'node:util';
import { type Command, Option } from 'commander';
import type { ScalarStyleRule } from 'js-yaml';
import { escapeControls, printable } from '../../shared/base/text/printable.ts';
import { columnsOf } from './text-width.ts';

export { printable };

export type OutputFormat = 'table' | 'wide' | 'json' | 'yaml' | 'name' | 'tree' | 'dot' | 'mermaid' | 'lines';

export type Colour = 'green' | 'yellow' | 'red' | 'bold' | 'dim';

/** @param formats the formats that `--output` accepts; the first format is the default */
export function outputOption(formats: readonly OutputFormat[]): Option {
  return new Option('-o, --output <FORMAT>', 'output format').choices(formats).default(formats[0]);
}

/** Adds `--json` to each command below `parent` whose `--output` accepts JSON. */
export function addJsonFlags(parent: Command): void {
  for (const command of parent.commands) {
    addJsonFlags(command);
    const output = command.options.find(({ long }) => long === '--output');
    if (!output?.argChoices?.includes('json')) continue;
    const json = new Option('--json', 'the same as --output json');
    command.addOption(json.helpGroup(output.helpGroupHeading ?? 'Options:')).hook('preAction', () => {
      if (command.opts().json) command.setOptionValue('output', 'json');
    });
  }
}

export interface Column<T> {
  readonly title: string;
  readonly value: (row: T) => string;
  readonly colour?: (row: T) => Colour | null;
}

/** If less room than this is left for the last column of a table, a long value goes below its row. */
const narrowestColumn = 24;

/**
 * Renders a line of titles and a line for each row. Each column is as wide as its widest value.
 * @param lineWidth the last column wraps, so that lines have at most this many columns
 */
export function renderTable<T>(
  columns: readonly Column<T>[],
  rows: readonly T[],
  colour = false,
  lineWidth = Number.POSITIVE_INFINITY,
): string {
  const table = columns.map((column, position) => {
    const values = rows.map((row) => printable(column.value(row)));
    const isLast = position === columns.length - 1;
    const width = isLast ? 0 : [column.title, ...values].reduce((most, value) => Math.max(most, columnsOf(value)), 0);
    return { ...column, values, width, isLast };
  });
  const indent = table.slice(0, -1).reduce((sum, { width }) => sum + width + 2, 0);
  const wrapped = (text: string) => {
    if (indent + columnsOf(text) <= lineWidth) return text;
    const room = lineWidth - indent;
    const fitsBeside = room >= narrowestColumn && text.split(' ').every((word) => columnsOf(word) <= room);
    return fitsBeside ? wrap(text, indent, lineWidth) : `\n    ${wrap(text, 4, lineWidth)}`;
  };
  const heading = table.map(({ title, width }) => paint(pad(title, width), 'bold', colour));
  const body = rows.map((row, i) =>
    table.map(({ values, width, isLast, colour: colourOf }) =>
      paint(isLast ? wrapped(values[i] ?? '') : pad(values[i] ?? '', width), colourOf?.(row) ?? null, colour),
    ),
  );
  return [heading, ...body].map((line) => line.join('  ').trimEnd()).join('\n');
}

/**
 * Wraps text that begins at the column `indent`, and indents its further lines to that column. A word is never split, so
 * that an address can be copied.
 */
export function wrap(text: string, indent: number, lineWidth: number): string {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const longer = `${lines.at(-1)} ${word}`;
    if (lines.length > 0 && indent + columnsOf(longer) <= lineWidth) lines[lines.length - 1] = longer;
    else lines.push(word);
  }
  return lines.join(`\n${' '.repeat(indent)}`);
}

export function paint(text: string, colour: Colour | null, enabled: boolean): string {
  // The caller has decided already, and its stream need not be the standard output.
  return colour !== null && enabled ? styleText(colour, text, { validateStream: false }) : text;
}

/** Works like `JSON.stringify`, and also escapes all control characters. */
export function toJson(value: unknown, indent?: number): string {
  return escapeControls(JSON.stringify(value, null, indent));
}

/** @returns `null` for a format other than JSON and YAML */
export async function renderData(value: unknown, format: OutputFormat): Promise<string | null> {
  if (format === 'json') return `${toJson(value, 2)}\n`;
  if (format !== 'yaml') return null;
  // This library writes twice as fast as `yaml`, and quotes texts such as `no`, which mean other values in YAML 1.1.
  const { dump, DEFAULT_SCALAR_STYLE_RULES: usualRules, SCALAR_STYLE } = await import('js-yaml');
  const quoteFurther: ScalarStyleRule = (layout) => {
    if (layout.node.tag.endsWith(':str') && needsQuotes(layout.node.value)) layout.style = SCALAR_STYLE.DOUBLE_QUOTED;
  };
  const scalarStyleRules = [quoteFurther, ...Object.values(usualRules)];
  // The output has no anchors, because not every YAML parser supports them. `skipInvalid` omits undefined fields.
  const options = { noRefs: true, lineWidth: -1, quoteStyle: 'double', skipInvalid: true, scalarStyleRules } as const;
  // The library's default limit would refuse a list of 20,000 instances.
  return escapeControls(dump(value, { ...options, maxOutputLength: Number.POSITIVE_INFINITY }));
}

/** Lenient parsers take more texts for numbers and dates than YAML defines, such as `0_9`, `e12` and `2026-1-5`. */
const lenientScalar = /^[-+]?(?:[\d_]+|[\d_.]*e[-+]?\d+)$|^\d{4}-\d\d?-\d\d?(?:$|[t\s])/i;

/** The escape of a control character is valid only within double quotes. */
const needsQuotes = (text: string): boolean => escapeControls(text) !== text || lenientScalar.test(text);

function pad(text: string, width: number): string {
  return text + ' '.repeat(Math.max(0, width - columnsOf(text)));
}
