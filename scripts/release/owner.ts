/** This file reads `owner.json`, whose values only the owner of the project can supply. */

import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Owner {
  readonly repository: string;
  readonly maintainer: string;
  readonly securityContact: string;
}

export const ownerFile = 'scripts/release/owner.json';

export const owner: Owner = JSON.parse(readFileSync(new URL('owner.json', import.meta.url), 'utf8'));

const forms = [
  ['repository', /^[\w-]+\/[\w.-]+$/, 'the owner and the name of the repository on GitHub, with a slash between them'],
  ['maintainer', /^[^<>\n]+ <[^<>@\s]+@[^<>@\s]+>$/, 'a name, followed by an email address in angle brackets'],
  ['securityContact', /^(mailto:\S+@|https:\/\/)\S+$/, 'a URL that begins with mailto: or https://'],
] as const;

/** Nobody can own these domains (RFC 2606). */
const placeholder = /\b(OWNER|REPOSITORY)\b|(@|\/\/)([\w-]+\.)*(invalid|example|test|example\.(com|net|org))($|[>/])/;

/** Names each value that is a placeholder or has the wrong form. */
export function problemsOfOwner(values: Owner): string[] {
  return forms
    .filter(([key, form]) => !form.test(values[key]) || placeholder.test(values[key]))
    .map(([key, , wanted]) => `"${key}" in ${ownerFile} is ${JSON.stringify(values[key])}. Set it to ${wanted}.`);
}

/** Returns nothing while a value is missing, so that no package links to a placeholder. */
export function linksOf(values: Owner): Pick<Owner, 'repository' | 'securityContact'> | undefined {
  if (problemsOfOwner(values).length > 0) return undefined;
  return { repository: `https://github.com/${values.repository}`, securityContact: values.securityContact };
}

/** Completes the metadata in a copy of the project. npm refuses the provenance of a package without its repository. */
export function nameOwnerIn(copy: string, npmPackages: readonly string[], values: Owner): void {
  const links = linksOf(values);
  if (!links) return;
  for (const folder of npmPackages) {
    const file = join(copy, folder, 'package.json');
    const repository = {
      type: 'git',
      url: `git+${links.repository}.git`,
      ...(folder !== '.' && { directory: folder }),
    };
    const metadata = { ...JSON.parse(readFileSync(file, 'utf8')), author: values.maintainer, repository };
    writeFileSync(file, `${JSON.stringify(metadata, null, 2)}\n`);
  }
  appendFileSync(join(copy, 'clients/python/pyproject.toml'), `\n[project.urls]\nSource = "${links.repository}"\n`);
}
