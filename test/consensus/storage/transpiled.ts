import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { transformWithOxc } from 'vite';

const project = join(import.meta.dirname, '../../..');

/** Makes `test/consensus/storage/crash-writer.ts` and what it imports into plain JavaScript for a process of its own. @returns its path */
export async function transpiledWriter(directory: string): Promise<string> {
  const modules = ['src/consensus/storage', 'src/consensus/raft', 'src/consensus/log-encoding'].flatMap((folder) =>
    readdirSync(join(project, folder), { recursive: true, encoding: 'utf8' })
      .filter((name) => name.endsWith('.ts'))
      .map((name) => join(folder, name)),
  );
  const writer = 'test/consensus/storage/crash-writer.ts';
  const shared = ['own-memory.ts', 'sequence.ts', 'runtime/sync-directory.ts'].map((name) => `src/shared/base/${name}`);
  for (const source of [...modules, ...shared, 'test/consensus/storage/samples.ts', writer]) {
    const { code } = await transformWithOxc(readFileSync(join(project, source), 'utf8'), source, {
      target: 'es2023',
      typescript: { rewriteImportExtensions: 'rewrite' },
    });
    const target = join(directory, source.replace(/\.ts$/, '.js'));
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, code);
  }
  writeFileSync(join(directory, 'package.json'), '{ "type": "module" }');
  symlinkSync(join(project, 'node_modules'), join(directory, 'node_modules'));
  return join(directory, writer.replace(/\.ts$/, '.js'));
}
