import type { Command } from 'commander';
import { creatingFile } from '../../../server/config/owner-writes.ts';
import { createSecretFile } from '../../../server/config/secret-writing.ts';
import { errorText } from '../../../shared/base/text/error-text.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { CommandError, exitCodes, exitCodesHelp } from '../../terminal/exit-codes.ts';

export function addSecretCommand(program: Command, io: CommandIo): void {
  program
    .command('secret')
    .description(
      'Creates a file with a new cluster secret, with which members authenticate each other. All members need the same secret. An existing file is not changed.',
    )
    .requiredOption('--file <FILE>', 'file to create; only you can read it')
    .addHelpText(
      'after',
      `
Keep the file outside the data directories, so that a lost disk does not lose the secret.
Anybody who knows the secret can act as a member. docs/security.md shows how to replace it.
For the token of the clients (--auth-token-file), create a second file. Never give clients the cluster secret.

Examples:
  Create the secret on one machine and copy it to the others:
  $ chora-manifest secret --file cluster-secret
  $ scp cluster-secret 10.0.0.2:

  Start each member with it:
  $ chora-manifest serve --cluster-secret-file cluster-secret --host 10.0.0.1 --peers …
${exitCodesHelp}`,
    )
    .action(async ({ file }: { readonly file: string }) => {
      io.write(
        (await createSecret(file))
          ? `Created ${file} with a new secret. Copy it to every member, and use it either as --cluster-secret-file or as --auth-token-file. Keep a copy in a safe place, because backups do not contain it.\n`
          : `${file} exists and was not changed. If no member or client uses it, delete it to get a new secret.\n`,
      );
    });
}

async function createSecret(file: string): Promise<boolean> {
  try {
    return await creatingFile(file, createSecretFile);
  } catch (error) {
    const reason = errorText(error);
    throw new CommandError(
      `${file} cannot be created: ${reason}`,
      exitCodes.failure,
      'choose another file with --file',
    );
  }
}
