import type { Command } from 'commander';
import type { Rights } from '../../shared/replicated/access/tokens.ts';
import { longName } from '../../shared/replicated/environment-names.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { collect } from './flag-values.ts';

export interface RightFlags {
  readonly write?: readonly string[];
  readonly environment?: readonly string[];
  readonly readServices?: readonly string[];
  readonly node?: string;
  readonly backup?: true;
  readonly readKeys?: readonly string[];
  readonly writeKeys?: readonly string[];
  readonly source?: readonly string[];
  readonly admin?: true;
}

/** Adds the flags for the rights that the token of a node can have too. */
export function addServiceRightOptions(command: Command): Command {
  return command
    .option(
      '--write <PATTERN>',
      'allow changes to the services whose name matches; * stands for any text (can be repeated, or a list with commas)',
      collect,
    )
    .option(
      '--read-services <PATTERN>',
      'limit reading to the services that match this pattern or --write, without reports (can be repeated, or a list with commas)',
      collect,
    )
    .option(
      '--environment <NAME>',
      'limit --write and --read-services to the instances of this environment (can be repeated, or a list with commas)',
      collect,
    )
    .option(
      '--read-keys <PREFIX>',
      "allow reading the keys that start with this text; '' covers all keys (can be repeated)",
      collect,
    )
    .option(
      '--write-keys <PREFIX>',
      'allow reading, writing and deleting the keys that start with this text (can be repeated)',
      collect,
    );
}

/** Adds the flags for all rights of a token. */
export function addRightOptions(command: Command): Command {
  return addServiceRightOptions(command)
    .option('--node <NAME>', 'allow changes to this node, and limit --write and sessions to it')
    .option(
      '--source <PATTERN>',
      'allow holding and deleting the sources whose name matches, as a sync does; needs --write (can be repeated)',
      collect,
    )
    .option(
      '--backup',
      'allow saving backups, which contain all registrations and keys, but no token and no cluster secret',
    )
    .option('--admin', 'allow everything, including invitations, which reveal the cluster secret');
}

export function itemsIn(lists: readonly string[]): string[] {
  return lists.flatMap((each) => each.split(','));
}

/** A right without a flag is `undefined`, so that an update leaves it as it is. */
export function rightsIn(flags: RightFlags): { readonly [Name in keyof Rights]: Rights[Name] | undefined } {
  const { write, admin, environment, readServices, backup, readKeys, writeKeys, source, node } = flags;
  return {
    write: write && itemsIn(write),
    admin,
    environments: environment && [...new Set(itemsIn(environment).map(longName))],
    read_services: readServices && itemsIn(readServices),
    backup,
    read_keys: readKeys,
    write_keys: writeKeys,
    sources: source && itemsIn(source),
    node,
  };
}

/** A token may read what it may write, so the right to write every service leaves no service hidden. */
export function warnOfWriteToAll(
  { write, read_services }: Pick<Rights, 'write' | 'read_services'>,
  io: CommandIo,
): void {
  if (!read_services || read_services.includes('*') || !write.includes('*')) return;
  io.writeError(
    "warning: --write '*' also allows reading every service, so --read-services hides none. Name the services in --write.\n",
  );
}
