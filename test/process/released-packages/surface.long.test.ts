import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { describe, expect, onTestFinished, test } from 'vitest';
import { projectDirectory } from '../../harness/python.ts';
import { latestRelease, removedFields } from '../../harness/released-programs.ts';
import { buildPackage, compiler } from './packages.ts';
import { entryPoints, exportsOf, generic, surface } from './surface.ts';

/** @returns what a program of Node.js prints, even if it fails */
async function outputOf(parameters: readonly string[], cwd: string): Promise<string> {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, parameters, { cwd }).catch((error) => error);
  return `${stdout}${stderr}`;
}

/** `Lost` is the union of the paths of all fields, parameters and literal values that `Old` has and `New` lacks. */
const lostType = `
type Kept<T> = Exclude<keyof T & string, ${removedFields.map((name) => `'${name}'`).join(' | ') || 'never'}>;
type Objects<T> = Extract<T, object>;
type Keys<T> = T extends unknown ? keyof T : never;
type At<T, K> = T extends unknown ? (K extends keyof T ? T[K] : never) : never;
type Lost<Old, New, Path extends string, Depth extends unknown[] = []> =
  Depth['length'] extends 4 ? never
  : 0 extends 1 & New ? never
  : unknown extends Old | New ? never
  : Old extends string | number | boolean ? (Old extends New ? never : \`\${Path} = \${Old}\`)
  : Old extends AbortSignal | Date ? never
  : Old extends FormData | URLSearchParams ? (Old extends New ? never : Path)
  : Old extends Promise<infer O> ? Lost<O, Awaited<New>, Path, Depth>
  : Old extends readonly (infer O)[] ? Lost<O, At<Extract<New, readonly unknown[]>, number>, Path, Depth>
  : Old extends (...all: infer P) => infer R
    ? Extract<New, Function> extends (...all: infer Q) => infer S
      ? Lost<R, S, \`\${Path}()\`, [...Depth, 0]> | { [I in 0 | 1 | 2]: Lost<P[I], Q[I], \`\${Path}(\${I})\`, [...Depth, 0]> }[0 | 1 | 2]
      : Path
  : Old extends object
    ? { [K in Kept<Old>]-?: K extends Keys<Objects<New>>
        ? Lost<Old[K], At<Objects<New>, K>, \`\${Path}.\${K}\`, [...Depth, 0]> : \`\${Path}.\${K}\` }[Kept<Old>]
    : never;
declare function none<T extends never>(): void;
`;

describe('the latest release', () => {
  test.each(Object.entries(surface))('still has its %s', async (_, linesOf) => {
    const old = new Set(await linesOf(await buildPackage(latestRelease)));
    const current = new Set(await linesOf(projectDirectory));
    expect(old.size).toBeGreaterThan(20);
    const isDemand = (line: string) => line.startsWith('required ');
    const isRemoved = (line: string) => removedFields.some((name) => line.includes(name));
    expect([...old].filter((line) => !isDemand(line) && !isRemoved(line) && !current.has(line))).toEqual([]);
    // A call or a command that existed must not need more than it did.
    const ownerOf = (line: string) => line.replace(/^required |(\(| argument | --).*/g, '');
    expect([...current].filter((line) => isDemand(line) && !old.has(line) && old.has(ownerOf(line)))).toEqual([]);
  });

  test('still has its protobuf fields and their numbers', async () => {
    const old = await buildPackage(latestRelease);
    const buf = join(projectDirectory, 'node_modules/@bufbuild/buf/bin/buf');
    const config = readFileSync(join(projectDirectory, 'buf.yaml'), 'utf8');
    writeFileSync(join(old, 'buf.yaml'), config);
    expect(await outputOf([buf, 'breaking', '--against', old], projectDirectory)).toBe('');
  });

  test('still has the fields, methods and parameters of its exported types', async () => {
    const old = await buildPackage(latestRelease);
    const directory = mkdtempSync(join(tmpdir(), 'manifest-types-'));
    onTestFinished(() => rmSync(directory, { recursive: true }));
    symlinkSync(join(projectDirectory, 'node_modules'), join(directory, 'node_modules'));
    cpSync(join(old, 'dist'), join(directory, 'old'), { recursive: true });
    writeFileSync(join(directory, 'package.json'), '{"type": "module"}');
    const lines = entryPoints.flatMap((entry, i) => [
      `import type * as Old${i} from './old/${entry}.js';`,
      `import type * as New${i} from '${join(projectDirectory, 'dist', entry)}.js';`,
      ...exportsOf(join(old, `dist/${entry}.d.ts`)).map((name) => {
        const of = (side: string) =>
          `${/^[a-z]/.test(name) ? 'typeof ' : ''}${side}${i}.${name}${generic.test(name) ? '<string>' : ''}`;
        return `none<Lost<${of('Old')}, ${of('New')}, '${name}'>>();`;
      }),
    ]);
    writeFileSync(join(directory, 'compare.ts'), [lostType, ...lines].join('\n'));
    const flags = '--noEmit --strict --skipLibCheck --noErrorTruncation --module nodenext --types node'.split(' ');
    expect(await outputOf([compiler, ...flags, 'compare.ts'], directory)).toBe('');
  });
});
