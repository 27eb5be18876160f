import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

test.each(['docs/typescript.md', 'clients/typescript/README.md'])(
  '%s names the oldest Node.js that npm accepts',
  (path) => {
    const { engines } = JSON.parse(read('clients/typescript/package.json'));
    expect(read(path)).toContain(`Node.js ${engines.node.replace('>=', '')} and newer`);
  },
);

test('the examples can run beside the services of the README and of docs/typescript.md', () => {
  const port = /PORT=(\d+)/.exec(read('examples/README.md'))?.[1] ?? '';
  for (const path of ['README.md', 'docs/typescript.md']) expect(read(path)).not.toContain(port);
});

test('the Python README shows how to declare dependencies', () => {
  expect(read('clients/python/README.md')).toContain('{"dependencies": [');
});

test.each(['docs/typescript.md', 'clients/typescript/README.md', 'clients/python/README.md'])(
  'the complete service of %s needs at most five lines for Manifest, and none for signals',
  (page) => {
    const program = /^```(?:ts|python)\n(.*?)^```$/ms.exec(read(page))?.[1] ?? '';
    expect(program).toContain('client.serve(');
    expect(program.split('\n').filter((line) => /manifest|client/i.test(line)).length).toBeLessThanOrEqual(5);
    expect(program).not.toMatch(/signal|SIGTERM|SIGINT/);
  },
);
