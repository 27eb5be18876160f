import { expect, onTestFinished, test } from 'vitest';
import { getDocs } from '../../../src/server/api/rest/contract/other-operations.ts';
import { whoAmI } from '../../../src/server/api/rest/contract/token-operations.ts';
import { registerInstance } from '../../../src/server/api/rest/contract/write-operations.ts';
import { ask, startSecured } from './secured.ts';

const sectionOf = (page: string, id: string): string =>
  page.split(`<section id="${id}">`)[1]?.split('</section>')[0] ?? '';

test.each([
  ['none', [true, true, false]],
  ['read', [true, false, false]],
])(
  'with TLS and anonymous %s, the API reference shows https and the tokens that are needed',
  async (anonymous, tokens) => {
    const member = await startSecured({ anonymous });
    onTestFinished(member.stop);
    const plainUrl = member.url.replace('https', 'http');
    const pages: string[] = [
      (await ask(`${member.url}/docs`, null)).body,
      await (await fetch(`${plainUrl}/docs`)).text(),
    ];
    for (const page of pages) {
      expect(page).toContain(`${member.url}/v1/services`);
      expect(page).not.toContain(plainUrl);
      const hasToken = (id: string): boolean => sectionOf(page, id).includes('Authorization: Bearer');
      expect([registerInstance.id, whoAmI.id, getDocs.id].map(hasToken)).toEqual(tokens);
    }
    expect(member.lines.join()).toContain(`listening at ${member.url}`);
  },
);
