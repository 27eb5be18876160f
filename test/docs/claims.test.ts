import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const read = (path: string) => readFileSync(new URL(`../../${path}`, import.meta.url), 'utf8');

// The benchmark rewrites its tables, but not the README.
test('the README mentions unhealthy instances under overload if the benchmark found some', () => {
  const table = /bench:scenario mixed -->(.*?)<!-- bench end/s.exec(read('docs/performance.md'))?.[1] ?? '';
  const [header = [], , ...rows] = (table.match(/^\|.*/gm) ?? []).map((row) => row.split('|'));
  const column = header.indexOf(' false unhealthy ');
  expect(column).toBeGreaterThan(0);
  const foundSome = rows.some((row) => /[1-9]/.test(row[column] ?? ''));
  expect(/overload.*unhealthy/.test(read('README.md'))).toBe(foundSome);
});

test.each(['docs/clients.md', 'clients/typescript/README.md'])(
  '%s names the oldest Node.js that npm accepts',
  (path) => {
    const { engines } = JSON.parse(read('clients/typescript/package.json'));
    expect(read(path)).toContain(`Node.js ${engines.node.replace('>=', '')} and newer`);
  },
);

test('the examples can run beside the services of the README and of docs/clients.md', () => {
  const port = /PORT=(\d+)/.exec(read('examples/README.md'))?.[1] ?? '';
  for (const path of ['README.md', 'docs/clients.md']) expect(read(path)).not.toContain(port);
});

test('the Python README shows how to declare dependencies', () => {
  expect(read('clients/python/README.md')).toContain('{"dependencies": [');
});
