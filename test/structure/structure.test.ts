import { isBuiltin } from 'node:module';
import { describe, expect, test } from 'vitest';
import { filesBelow, follow, type Import, pythonImports, read, typeScriptImports } from './imports.ts';
import { folderOf, folders, isAllowed, layers } from './layers.ts';

const files = filesBelow('src');
const modules = files.filter((file) => /\.tsx?$/.test(file));
const imports = modules.flatMap((file) => typeScriptImports(file, read(`src/${file}`)));

const shown = ({ from, to }: Import) => `${from} → ${to}`;

/** Returns the folders whose files the compiler needs for `folder`, including those of which it needs only types. */
function foldersNeededBy(folder: string): string[] {
  const all = imports.filter(({ isPackage }) => !isPackage).map((one) => ({ ...one, isForTypes: false }));
  const own = modules.filter((file) => file.startsWith(`${folder}/`));
  return [...new Set(follow(own, all).loaded.map((file) => folderOf(file)?.folder ?? file))];
}

test('no report decides from the status of an instance whether it is up', () => {
  const reports = modules.filter((file) => /^(projections\/views|server\/api\/mcp)\//.test(file));
  expect(reports.filter((file) => /\.status [!=]== 'up'|=> status [!=]== 'up'/.test(read(`src/${file}`)))).toEqual([]);
});

describe('the lifecycle of an instance', () => {
  const file = 'state/registry/instance-lifecycle.ts';

  test('imports no feature, and no rule of an older level', () => {
    const own = imports.filter(({ from }) => from === file);
    expect(own.map(({ to }) => to)).toContain('state/registry/catalog/catalog.ts');
    expect(own.filter(({ to }) => /\/(drains|sources|locks|legacy)\//.test(to)).map(shown)).toEqual([]);
  });

  test('names no feature', () => {
    expect(read(`src/${file}`).match(/preview|environment|drain|consul/gi)).toBeNull();
  });
});

describe('the folders of src', () => {
  test('are those of the tables in the READMEs', () => {
    const topFolders = new Set(modules.map((file) => file.split('/')[0]));
    expect(topFolders).toEqual(new Set(layers.map(({ folder }) => folder)));
    expect(modules.filter((file) => !folderOf(file))).toEqual([]);
    expect(folders.filter((folder) => !modules.some((file) => folderOf(file) === folder))).toEqual([]);
  });

  test('consensus needs only the base helpers', () => {
    expect(foldersNeededBy('consensus').filter((folder) => !folder.startsWith('consensus/'))).toEqual(['shared/base']);
  });

  test('the state machine needs no projection', () => {
    const needed = foldersNeededBy('state');
    expect(needed).toContain('shared/replicated');
    expect(needed.filter((folder) => !/^(shared|consensus|state)\//.test(folder))).toEqual([]);
  });

  test('import only what the tables allow', () => {
    const forbidden = imports.filter((one) => !one.isPackage && !isAllowed(one)).map(shown);
    expect(forbidden).toEqual([]);
  });

  test('raft and http2 import no package', () => {
    expect(
      imports.filter(({ from, isPackage }) => isPackage && /^(consensus\/raft|server\/http2)\//.test(from)).map(shown),
    ).toEqual([]);
  });

  test('the state machine and its views import no package that does I/O', () => {
    const pure = /^(shared\/(replicated|model|consul|search)|state(?!\/migration)|projections(?!\/history\/archive))\//;
    const harmless = ['node:crypto', 'node:v8', 'minisearch', 'minisearch/SearchableMap', 'porter2', 'semver', 'zod'];
    const others = imports.filter(({ from, to, isPackage }) => isPackage && pure.test(from) && !harmless.includes(to));
    expect(others.map(shown)).toEqual([]);
  });

  test('the syncs know no exit code, and take their time from an Environment', () => {
    const forbidden = /exitCodes|performance\.now|node:timers|\bset(Timeout|Interval|Immediate)\(/;
    expect(modules.filter((file) => file.startsWith('sync/') && forbidden.test(read(`src/${file}`)))).toEqual([]);
  });

  test('the web UI and the REST client load nothing of Node.js', () => {
    const ui = modules.filter((file) => file.startsWith('ui/'));
    const { loaded } = follow(['client/index.ts', ...ui], imports);
    expect(loaded).toContain('shared/replicated/errors.ts');
    expect(loaded.filter((name) => isBuiltin(name) || name.startsWith('@grpc/'))).toEqual([]);
  });
});

describe('no files import each other in a circle', () => {
  test('in src', () => {
    expect(follow(modules, imports).circles).toEqual([]);
  });

  test('in the Python client', () => {
    const folder = 'clients/python/src/chora_manifest_client';
    const all = filesBelow(folder).filter((file) => file.endsWith('.py'));
    const found = all.flatMap((file) => pythonImports(file, read(`${folder}/${file}`), all));
    expect(found.filter(({ to }) => !all.includes(to))).toEqual([]);
    expect(follow(all, found).circles).toEqual([]);
  });
});

describe('the check itself', () => {
  test.each([
    ['member/log', 'consensus/raft/roles', true],
    ['member/log', 'member', false],
    ['server/api/metrics', 'member/context', true],
    ['server/api/metrics', 'member/log', false],
    ['server/http2', 'shared/base', false],
    ['client', 'consensus/raft', false],
    ['consensus/storage', 'shared/model', false],
    ['state/registry', 'projections/roster', false],
    ['agent', 'server/api', false],
    ['cli', 'agent', true],
    ['cli', 'ui', false],
  ])('decides whether %s may import %s: %s', (from, to, expected) => {
    expect(isAllowed({ from: `${from}/a.ts`, to: `${to}/b.ts` })).toBe(expected);
  });

  test.each([
    ["import {\n  a,\n  type B,\n} from './a.ts';", 1],
    ["export * from './a.ts';", 1],
    ["const { a } = await import('./a.ts');", 1],
    ["import type { A } from './a.ts';", 0],
  ])('finds in %j %i circles', (source, count) => {
    const both = [...typeScriptImports('a.ts', "import './b.ts';"), ...typeScriptImports('b.ts', source)];
    expect(follow(['a.ts'], both).circles).toHaveLength(count);
  });

  test.each([
    ['def f():\n    from . import a\n', 1],
    ['if TYPE_CHECKING:\n    from .a import A\n', 0],
  ])('finds in the Python of %j %i circles', (source, count) => {
    const all = ['a.py', 'b.py'];
    const both = [...pythonImports('a.py', 'from .b import B', all), ...pythonImports('b.py', source, all)];
    expect(follow(all, both).circles).toHaveLength(count);
  });
});
