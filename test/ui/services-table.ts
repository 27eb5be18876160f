import { expect } from 'vitest';
import type { openUi } from './browser.ts';

export type Ui = Awaited<ReturnType<typeof openUi>>;

/** The text of all cells, row by row. */
export function rowsOf(page: Ui): Promise<string[][]> {
  return page
    .locator('table.services tbody tr')
    .evaluateAll((rows) => rows.map((row) => [...row.children].map((cell) => cell.textContent ?? '')));
}

export async function expectNames(page: Ui, ...names: readonly string[]): Promise<void> {
  await expect.poll(async () => (await rowsOf(page)).map(([name]) => name)).toEqual(names);
}
