import { expect, it } from 'vitest';
import type { Environment, RegistrationBody } from '../../src/shared/replicated/records.ts';
import { describeInBrowser, expectAccessible, openUi } from './browser.ts';
import { longLease, startWith } from './registry.ts';

const preview = 'pr-12-on-staging';

function instanceIn(environment: Environment, name: string, dependencies: readonly string[] = []): RegistrationBody {
  const interfaces = { TCP: '10.0.0.1:80' };
  const metadata = { environment, dependencies };
  return { name, id: `${name}-${environment.slice(0, 5)}`, version: '1.0.0', interfaces, metadata, ttl: longLease };
}

describeInBrowser('previews', () => {
  it('have a list and a graph of their own, and stay out of the graph of their base', async () => {
    await using registry = await startWith([
      instanceIn('staging', 'db'),
      instanceIn('staging', 'billing', ['db']),
      instanceIn(preview, 'billing', ['db', 'fraud', 'tax']),
      instanceIn(preview, 'fraud', ['db']),
    ]);
    await using page = await openUi(registry.url);
    await page.getByRole('navigation', { name: 'Pages' }).getByRole('link', { name: 'Previews' }).click();
    await page.getByRole('row', { name: `${preview} staging billing, fraud` }).waitFor();
    await expectAccessible(page);

    await page.getByRole('link', { name: preview }).click();
    await page.getByRole('heading', { name: `${preview} runs 2 services, and can borrow 1.` }).waitFor();
    const steps = page.locator('.startup');
    await steps.getByRole('link', { name: /^db\s*, borrowed/ }).waitFor();
    expect(await steps.locator('.borrowed').count()).toBe(1);
    await steps.locator('[data-name=tax].missing').waitFor();
    await expectAccessible(page);

    await page.getByRole('combobox', { name: 'Environment' }).selectOption('staging');
    await page.getByRole('heading', { name: /services start in 2 steps/ }).waitFor();
    expect(await steps.textContent()).not.toMatch(/fraud|tax/);
  });
});
