import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { wantsColour } from '../../../src/cli/terminal/command-io.ts';
import { printable, renderData, renderTable } from '../../../src/cli/terminal/output.ts';

const columns = [
  { title: 'ID', value: (row: string) => row },
  { title: 'LENGTH', value: (row: string) => String(row.length) },
];

describe('a table', () => {
  it('has columns as wide as their widest value, counted in characters', () => {
    expect(renderTable(columns, ['a', 'größer', '𝄞'])).toBe('ID      LENGTH\na       1\ngrößer  6\n𝄞       2');
  });

  it('gives two columns to Japanese characters and emoji, and none to a combining mark', () => {
    const lines = renderTable(columns, ['決済チーム', '👩‍💻', 'e\u0301', 'abc']).split('\n');
    expect(lines).toEqual([
      'ID          LENGTH',
      '決済チーム  5',
      '👩‍💻          5',
      'e\u0301           2',
      'abc         3',
    ]);
  });

  it('wraps its last column by the width on the screen', () => {
    const last = { title: 'TEXT', value: () => '決済チーム 決済チーム 決済チーム' };
    expect(renderTable([last], [1], false, 24)).toBe('TEXT\n決済チーム 決済チーム\n決済チーム');
  });

  it('has a heading when it has no rows', () => {
    expect(renderTable(columns, [])).toBe('ID  LENGTH');
  });

  it('can have more rows than a function can have arguments, as the history of a large fleet does', () => {
    const rows = Array<string>(200_000).fill('a');
    expect(renderTable(columns, rows).split('\n')).toHaveLength(200_001);
  });

  it('is as wide in colour as it is without', () => {
    const coloured = [{ title: 'ID', value: (row: string) => row, colour: () => 'red' as const }, ...columns];
    const plain = renderTable(coloured, ['a', 'bcd']);
    const painted = renderTable(coloured, ['a', 'bcd'], true);
    expect(painted).not.toBe(plain);
    expect(painted.replaceAll(/\p{Cc}\[\d+m/gu, '')).toBe(plain);
  });

  it('shows a line break, a tab or an escape as one visible character', () => {
    expect(renderTable([{ title: 'X', value: (row: string) => row }], ['a\nb\tc\u001b[2J\u009b1m'])).toBe(
      'X\na�b�c�[2J�1m',
    );
  });
});

describe('control characters', () => {
  const odd = { 'k\u009b\u202e': 1, 'k\u202e': ['a\u0085\u007f\u001b', '\u202eb', 'größer 𝄞'], plain: 'x' };

  it('that change the direction of text are visible in tables', () => {
    expect(printable('a\u202eb\u2066c\u200f')).toBe('a�b�c�');
  });

  it.each(['json', 'yaml'] as const)('are escaped in %s, which has the same value', async (format) => {
    const text = (await renderData(odd, format)) ?? '';
    expect(text.replaceAll('\n', '')).not.toMatch(/[\p{Cc}\p{Bidi_Control}]/u);
    expect(format === 'json' ? JSON.parse(text) : parse(text)).toEqual(odd);
  });
});

it('quotes texts in YAML that readers of YAML 1.1 such as PyYAML would take for other values', async () => {
  const texts = {
    region: 'no',
    note: 'on',
    opens: '12:30:00',
    size: '1_000',
    released: '2026-1-5',
    built: '2026-1-5 9:30:00',
    part: '0_9',
    commit: 'e012345',
    last_heartbeat: '2026-01-01T00:00:00.000Z',
  };
  expect(parse((await renderData(texts, 'yaml')) ?? '', { version: '1.1' })).toEqual(texts);
});

it('prints YAML of more than 20 million characters, as the list of a large registry has', async () => {
  const line = 'x'.repeat(1_000);
  const text = await renderData(Array<string>(20_001).fill(line), 'yaml');
  expect(text === `- ${line}\n`.repeat(20_001)).toBe(true);
});

describe('colour', () => {
  const terminal = { isTTY: true };

  it('is for terminals', () => {
    expect(wantsColour(terminal, {})).toBe(true);
    expect(wantsColour({}, {})).toBe(false);
  });

  it('is declined by NO_COLOR when it is not empty, and by a dumb terminal', () => {
    expect(wantsColour(terminal, { NO_COLOR: '1' })).toBe(false);
    expect(wantsColour(terminal, { NO_COLOR: '' })).toBe(true);
    expect(wantsColour(terminal, { TERM: 'dumb' })).toBe(false);
  });
});
