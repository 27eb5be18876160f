import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { type Mutation, mutated } from './mutation.ts';

const project = join(import.meta.dirname, '../..');

/** The tests need these parts of the project, and a bug may change them. */
const parts = [
  'src',
  'test',
  'scripts',
  'proto',
  'clients',
  'docs/monitoring',
  'package.json',
  'tsconfig.json',
  'tsconfig.build.json',
  'vitest.config.ts',
];

/** Nothing changes these parts. Some tests read earlier releases from the history of Git. */
const linkedParts = ['node_modules', '.git'];

/** A copy of the project in a directory of its own, so that no bug is ever put back into the project itself. */
export class ProjectCopy {
  readonly directory = mkdtempSync(join(tmpdir(), 'manifest-mutations-'));

  constructor() {
    for (const part of parts) {
      cpSync(join(project, part), join(this.directory, part), {
        recursive: true,
        filter: (path) => basename(path) !== '__pycache__',
      });
    }
    for (const part of linkedParts) symlinkSync(join(project, part), join(this.directory, part));
  }

  /** Returns false if a bug that is in the copy has changed or repeated the text of this one. */
  fits({ file, search }: Mutation): boolean {
    return readFileSync(join(this.directory, file), 'utf8').split(search).length === 2;
  }

  /** Runs `body` while the bug is in the copy. @throws Error when the mutation does not fit its file */
  async with<T>(mutation: Mutation, body: () => Promise<T>): Promise<T> {
    const path = join(this.directory, mutation.file);
    const original = readFileSync(path, 'utf8');
    writeFileSync(path, mutated(original, mutation));
    try {
      return await body();
    } finally {
      writeFileSync(path, original);
    }
  }

  remove(): void {
    rmSync(this.directory, { recursive: true, force: true });
  }
}
