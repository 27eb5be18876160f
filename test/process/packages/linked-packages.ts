import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { projectDirectory } from '../../harness/python.ts';

const from = (path: string) => join(projectDirectory, path);

/** Lets the programs in a folder import both npm packages as they are built in `dist`. */
export function linkPackages(directory: string): void {
  const client = join(directory, 'node_modules/chora-manifest-client');
  mkdirSync(client, { recursive: true });
  cpSync(from('clients/typescript/package.json'), join(client, 'package.json'));
  symlinkSync(from('dist'), join(client, 'dist'));
  symlinkSync(projectDirectory, join(directory, 'node_modules/chora-manifest'));
}
