import { imports } from '../parts/client-imports.ts';

/** Joins CLI commands into a shell script that the user can copy. @param url the address of the registry */
export function cliProgram(url: string, commands: readonly string[]): string {
  return [imports.CLI, `export MANIFEST_URL=${url}`, ...commands.map((each) => `npx chora-manifest ${each}`)].join(
    '\n',
  );
}

/**
 * Builds the arguments of a CLI command. If a name or id begins with a hyphen, `--` keeps it from being read as an
 * option.
 */
export function command(verb: string, names: readonly string[], ...options: readonly string[]): string {
  const isAmbiguous = names.some((name) => name.startsWith('-'));
  return (isAmbiguous ? [verb, ...options, '--', ...names] : [verb, ...names, ...options]).join(' ');
}
