import { expect, it } from 'vitest';
import { describeInBrowser, openUi } from './browser.ts';
import { instancesOf, startWith } from './registry.ts';

describeInBrowser('unusual values', () => {
  it('leave no filter blank if they are in the URL', async () => {
    await using registry = await startWith(instancesOf('mail', 1));
    await using page = await openUi(registry.url, { path: '/services?tag=gone' });
    const chosen = () => page.getByRole('combobox', { name: 'Tag' }).locator(':checked').allTextContents();
    await page.getByText('No matching services.').waitFor();
    expect(await chosen()).toEqual(['gone']);
    await page.getByRole('link', { name: 'Show all' }).click();
    await expect.poll(chosen).toEqual(['Any tag']);
  });

  it('are no filter if they are empty, as in a link from a template', async () => {
    await using registry = await startWith(instancesOf('mail', 1));
    await using page = await openUi(registry.url, { path: '/services?name=mail&status=&environment=' });
    await page.getByRole('link', { name: 'mail', exact: true }).waitFor();
    await page.goto(`${registry.url}/ui/#/timeline?service=mail&instance_id=`);
    await page.getByRole('heading', { name: '1 change of mail' }).waitFor();
  });

  it('are explained if a link names them as an instance', async () => {
    await using registry = await startWith(instancesOf('mail', 1));
    await using page = await openUi(registry.url, { path: '/services/mail?instance=10.0.0.1:9000' });
    await page.getByText('Cannot show the instance 10.0.0.1:9000: ').waitFor();
  });

  it('lose their bidirectional controls in text, tooltips and the title', async () => {
    const text = 'invoice\u202efdp.exe \u2066\u202b';
    await using registry = await startWith(instancesOf('mail', 1, { metadata: { description: text, owner: text } }));
    await using page = await openUi(registry.url, { path: '/services/mail?instance=mail-1' });
    await page.getByText('invoice\ufffdfdp.exe').first().waitFor();
    expect(await page.content()).not.toMatch(/[\u202a-\u202e\u2066-\u2069]/);
    await page.goto(`${registry.url}/ui/#/services/%E2%80%AEmail`);
    await expect.poll(() => page.title()).toContain('\ufffdmail');
  });

  it('do not reverse the other facts of a service', async () => {
    await using registry = await startWith(instancesOf('mail', 1, { metadata: { owner: '\u202eshop', region: 'eu' } }));
    await using page = await openUi(registry.url, { path: '/services/mail' });
    await page.getByText('region eu').waitFor();
    const isInOrder = await page.evaluate(`(() => {
      const texts = document.createTreeWalker(document.querySelector('main > p'), NodeFilter.SHOW_TEXT);
      while (!texts.nextNode().data.includes('REST'));
      const text = texts.currentNode;
      const leftOf = (letter) => {
        const range = new Range();
        range.setStart(text, text.data.indexOf(letter));
        range.setEnd(text, text.data.indexOf(letter) + 1);
        return range.getBoundingClientRect().left;
      };
      return leftOf('R') < leftOf('T');
    })()`);
    expect(isInOrder).toBe(true);
  });
});

describeInBrowser('the web UI, with unusual URLs and instances', () => {
  it.each(['services', 'timeline'])('names filters in the URL that the page %s does not have', async (name) => {
    await using registry = await startWith(instancesOf('mail', 1));
    await using page = await openUi(registry.url, { path: `/${name}?name=mail&dependency=billing` });
    await page.getByText('This page cannot filter by dependency.').waitFor();
  });

  it('explains that it uses only the last value of a repeated filter', async () => {
    await using registry = await startWith([...instancesOf('billing', 1), ...instancesOf('mail', 1)]);
    await using page = await openUi(registry.url, { path: '/timeline?service=billing&service=Mail' });
    await page.getByRole('heading', { name: '1 change of mail' }).waitFor();
    await page.getByText('This page uses only the last value of service.').waitFor();
  });

  it('keeps a question mark in the value of a filter', async () => {
    await using registry = await startWith(instancesOf('mail', 1, { metadata: { owner: 'who?' } }));
    await using page = await openUi(registry.url, { path: '/services?owner=who?' });
    expect(await page.getByRole('combobox', { name: 'Owner' }).inputValue()).toBe('who?');
  });

  it('shows the weights of the instances if one has its own', async () => {
    await using registry = await startWith(instancesOf('mail', 2));
    await fetch(`${registry.url}/v1/services/mail/mail-1/maintenance`, {
      method: 'PATCH',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ weight: 5 }),
    });
    await using page = await openUi(registry.url, { path: '/services/mail' });
    await page.getByRole('row', { name: 'mail-1' }).getByRole('cell', { name: '5', exact: true }).waitFor();
    await page.getByRole('row', { name: 'mail-2' }).getByRole('cell', { name: '100', exact: true }).waitFor();
  });

  it('does not shorten a version with a build number on a laptop', async () => {
    const version = '2.1.0+build.5';
    await using registry = await startWith([
      ...instancesOf('mail', 2).slice(1),
      ...instancesOf('mail', 1, { version }),
    ]);
    await using page = await openUi(registry.url, { path: '/services/mail' });
    const beginning = page.locator('td.version .instance-id span');
    expect(await beginning.evaluate((span) => span.scrollWidth - span.clientWidth)).toBe(0);
  });

  it.each(['services?name=ma', 'services/mail'])('opens a page whose URL was typed without #: %s', async (path) => {
    await using registry = await startWith([]);
    const typed = `${registry.url}/ui/${path}`;
    const { headers } = await fetch(typed, { headers: { accept: 'text/html' }, redirect: 'manual' });
    expect(new URL(headers.get('location') ?? '', typed).href).toBe(`${registry.url}/ui/#/${path}`);
  });

  it('names an environment other than production in the programs of a service', async () => {
    await using registry = await startWith(instancesOf('mail', 2, { metadata: { environment: 'production' } }));
    await registry.update({ name: 'mail', id: 'mail-1', metadata: { environment: 'staging' } });
    await using page = await openUi(registry.url, { path: '/services/mail?environment=staging' });
    await page.locator('.commands').getByText('MANIFEST_ENVIRONMENT=staging').waitFor();
    expect(await page.locator('.commands pre').textContent()).toContain('/mail?list=true&environment=staging');
  });

  it('names filters in the URL of pages that have none', async () => {
    await using registry = await startWith(instancesOf('mail', 1));
    await using page = await openUi(registry.url);
    const paths = { tag: '/?', owner: '/graph/mail?show=all&', status: '/services/mail?instance=mail-1&' };
    for (const [filter, path] of Object.entries(paths)) {
      await page.goto(`${registry.url}/ui/#${path}${filter}=other`);
      await page.getByText(`This page cannot filter by ${filter}.`).waitFor();
    }
  });
});
