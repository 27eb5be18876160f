import type { Page } from 'playwright-core';
import { expect } from 'vitest';

/** Requires that the table of instances shows each text whole: inside its cell, and inside the table's section. */
export async function expectReadable(page: Page, texts: readonly string[]): Promise<void> {
  const readable = () =>
    page.locator('.service-instances').evaluate((section) =>
      [...section.querySelectorAll<HTMLElement>('td:not([colspan])')]
        .filter(
          (cell) =>
            cell.offsetWidth > 0 && cell.getBoundingClientRect().right <= section.getBoundingClientRect().right + 1,
        )
        .filter((cell) =>
          [cell, ...cell.querySelectorAll('*')].every((each) => each.scrollWidth <= each.clientWidth + 1),
        )
        .map(({ textContent }) => textContent),
    );
  await expect
    .poll(readable, { message: `at ${page.viewportSize()?.width} px` })
    .toEqual(expect.arrayContaining([...texts]));
}
