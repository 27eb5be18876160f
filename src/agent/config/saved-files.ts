import { readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText } from '../../shared/base/text/error-text.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { decodeSavedText } from '../../shared/base/text/saved-text.ts';
import { hclLimits } from '../../shared/consul/hcl/parser.ts';
import { ConfigError, type Remark } from './agent-config.ts';
import { inFile, tooLarge } from './config-file.ts';

/** Finds and reads the configuration files on the disk. */

/** A character needs at most four bytes, so a larger file is refused without reading it. */
const maxFileBytes = 4 * hclLimits.characters;

/** Emacs creates `.#NAME` while it edits a file, and archives from macOS add `._NAME`. Consul fails on both. */
const strayFile = /^\.[#_]/;

/**
 * Lists a directory as Consul does: in alphabetical order, without its subdirectories, and only the names that end with
 * `.json` or `.hcl`. A path that is a file stands for itself.
 * @throws ConfigError
 */
export async function filesAt(path: string, warnings: Remark[]): Promise<readonly string[]> {
  if (!(await stat(path).catch(unreadable(path))).isDirectory()) return [path];
  const files: string[] = [];
  for (const name of (await readdir(path).catch(unreadable(path))).sort()) {
    const file = join(path, name);
    if (strayFile.test(name) || !/\.(json|hcl)$/i.test(name)) continue;
    if (!/\.(json|hcl)$/.test(name)) {
      warnings.push({
        file,
        line: 1,
        text: 'The file is skipped, as in Consul. To use it, write its extension in lower case.',
      });
    } else if (!(await stat(file).catch(unreadable(file))).isDirectory()) files.push(file);
  }
  return files;
}

/** @throws ConfigError */
export async function textOfFile(file: string): Promise<string> {
  const found = await stat(file).catch(unreadable(file));
  // Reading a pipe could wait for ever, and a reload could not read it again.
  if (!found.isFile()) throw new ConfigError(printable(`${file} is not a regular file. Save the settings in a file.`));
  if (found.size > maxFileBytes) throw new ConfigError(printable(`${file}: ${tooLarge}.`));
  const bytes = await readFile(file).catch(unreadable(file));
  return inFile(file, () => decodeSavedText(bytes));
}

const causes: Readonly<Record<string, string>> = {
  ENOENT: 'It does not exist, or it is a symbolic link to a file that does not exist.',
  EACCES: "The agent's user has no permission. Add that user to the group that owns the path, which is often consul.",
  ELOOP: 'It is a symbolic link that leads to itself. Remove the link.',
};

function unreadable(path: string): (error: NodeJS.ErrnoException) => never {
  return (error) => {
    throw new ConfigError(printable(`${path} cannot be read. ${causes[error.code ?? ''] ?? errorText(error)}`));
  };
}
