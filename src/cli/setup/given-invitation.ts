import { isInvitation } from '../../consensus/transport/tls/invitations.ts';
import { isHostAndPort } from '../../server/config/option-schemas.ts';
import { readSavedFile } from '../../server/config/saved-file.ts';
import { adviseOnBrackets } from '../../shared/base/text/brackets.ts';
import { orUsageError, usageError } from '../terminal/exit-codes.ts';
import { isHostInvitation } from './enrolment.ts';

export interface GivenInvitation {
  readonly address: string;
  readonly invitation: string;
}

const isComplete = (word: string): boolean => isInvitation(word) || isHostInvitation(word);

/**
 * Finds the invitation and its address in the arguments of `setup`, or in a file, which can hold the whole printed
 * command. No error quotes the input, because any part of it may be the secret.
 * @throws CommandError
 */
export function givenInvitation(args: readonly string[], file: string | undefined): GivenInvitation {
  const copyAgain = 'copy the whole printed command again';
  if (args.length > (file === undefined ? 2 : 1)) {
    throw usageError(
      'there are too many arguments',
      'give one address, and either the invitation or --invitation-file',
    );
  }
  const words =
    file === undefined ? args.map((word) => word.trim()) : orUsageError('--invitation-file: ', () => readWords(file));
  const [invitation, ...others] = new Set(words.filter(isComplete));
  const source = file === undefined ? 'the command' : 'the file';
  if (invitation === undefined) throw usageError(`${source} has no complete invitation`, copyAgain);
  if (others.length > 0) throw usageError(`${source} has several invitations`, 'keep only the one for this machine');
  const address = args[0] ?? words[words.indexOf(invitation) - 1] ?? '';
  if (!isHostAndPort(address))
    throw usageError(
      `the HOST:PORT of a member must come before the invitation${adviseOnBrackets(address)}`,
      copyAgain,
    );
  return { address, invitation };
}

function readWords(file: string): readonly string[] {
  if (/m[jn]t_[\w.-]{40}/.test(file)) throw new Error('give the name of a file, not the invitation itself');
  return readSavedFile(file).split(/[\s'"]+/);
}
