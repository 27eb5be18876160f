import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';

const project = join(import.meta.dirname, '../..');

export const read = (path: string): string => readFileSync(join(project, path), 'utf8');

/** The paths are relative to `folder`. */
export function filesBelow(folder: string): string[] {
  return readdirSync(join(project, folder), { recursive: true, encoding: 'utf8' })
    .filter((path) => statSync(join(project, folder, path)).isFile())
    .map((path) => path.replaceAll('\\', '/'));
}

export interface Import {
  readonly from: string;
  /** A file, or the name of a package. */
  readonly to: string;
  readonly isPackage: boolean;
  readonly isForTypes: boolean;
}

export function typeScriptImports(from: string, source: string): Import[] {
  const statements = /^(?:import|export) (type )?(?:[\w\s{},*$]+ from )?'([^']+)'|\bimport\(\s*'([^']+)'/gm;
  return [...source.matchAll(statements)].map(([, type, fixed, dynamic]) => {
    const name = fixed ?? dynamic ?? '';
    const isPackage = !name.startsWith('.');
    return { from, to: isPackage ? name : posix.join(posix.dirname(from), name), isPackage, isForTypes: !!type };
  });
}

/** The relative imports that run. @param files all files of the package */
export function pythonImports(from: string, source: string, files: readonly string[]): Import[] {
  const running = source.replaceAll(/^if TYPE_CHECKING:\n(?: .*\n|\n)*/gm, '');
  return [...running.matchAll(/^ *from (\.+)([\w.]*) import (\([^)]*\)|.*)/gm)].flatMap(
    ([, dots = '', module = '', names = '']) => {
      const path = posix.join(from, '../'.repeat(dots.length), module.replaceAll('.', '/'));
      return (names.match(/\w+/g) ?? []).map((name) => {
        const inside = posix.join(path, `${name}.py`);
        const to = [inside, `${path}.py`].find((file) => files.includes(file)) ?? posix.join(path, '__init__.py');
        return { from, to, isPackage: false, isForTypes: false };
      });
    },
  );
}

/** Follows the imports that run. @returns all that `files` load, and the circles on the way */
export function follow(files: readonly string[], imports: readonly Import[]): { loaded: string[]; circles: string[] } {
  const loaded = new Set<string>();
  const circles = new Set<string>();
  const visit = (file: string, way: readonly string[]): void => {
    if (way.includes(file)) circles.add([...way.slice(way.indexOf(file)), file].join(' → '));
    if (loaded.has(file)) return;
    loaded.add(file);
    for (const { from, to, isForTypes } of imports) if (from === file && !isForTypes) visit(to, [...way, file]);
  };
  for (const file of files) visit(file, []);
  return { loaded: [...loaded], circles: [...circles] };
}
