/** Reads the arguments and options of `drain`, and rejects those that do not fit together. */

import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { MaintenanceUpdate } from '../../shared/replicated/records.ts';
import type { ConnectionFlags } from '../options/connection-options.ts';
import { nameAndIdOf, parseDurationMs, parseInstanceWords, parseWholeNumber } from '../options/flag-values.ts';
import { usageError } from '../terminal/exit-codes.ts';
import type { DrainRequest } from './target.ts';
import type { Patience } from './turn.ts';

export interface DrainFlags extends ConnectionFlags {
  readonly node?: string;
  readonly minUp?: string;
  readonly wait?: string;
  readonly stayUp?: string;
  readonly force?: boolean;
  readonly weight?: string;
  readonly reason?: string;
  readonly undo?: boolean;
}

export interface DrainPlan {
  readonly subject: InstanceKey | { readonly node: string };
  readonly changes: Pick<MaintenanceUpdate, 'draining' | 'weight'>;
  readonly request: DrainRequest;
  readonly wait: Omit<Patience, 'follow'> | undefined;
  readonly stayUpMs: number;
  /** The list is empty if there is no command to run. */
  readonly command: readonly string[];
}

const separatorHint = 'write -- before the command to run, such as: chora-manifest drain NAME ID -- ./restart.sh';

/**
 * @param args all arguments that are no options
 * @param trailing the arguments after `--`
 * @throws CommandError
 */
export function parsePlan(args: readonly string[], trailing: readonly string[], flags: DrainFlags): DrainPlan {
  const { minUp, force, reason, wait, stayUp } = flags;
  const command = commandIn(args, trailing, flags);
  const subject = parseSubject(args.slice(0, args.length - command.length), flags);
  rejectConflicts(flags, command);
  if (stayUp !== undefined && command.length === 0)
    throw usageError('--stay-up applies to a restart, so it needs a command', separatorHint);
  return {
    subject,
    stayUpMs: stayUp === undefined ? 0 : parseDurationMs(stayUp, '--stay-up'),
    changes: changesIn(flags),
    request: {
      reason,
      ...(minUp !== undefined && { min_up: parseWholeNumber(minUp, '--min-up', 1) }),
      ...(force && { force }),
    },
    wait:
      wait === undefined
        ? undefined
        : { waitMs: parseDurationMs(wait, '--wait'), text: /\d$/.test(wait) ? `${wait}s` : wait },
    command,
  };
}

/** `--` can also precede the name or the id, as in `drain -- billing billing-1`. It then begins no command. */
function commandIn(args: readonly string[], trailing: readonly string[], { node }: DrainFlags): readonly string[] {
  const [name = '', id] = args.slice(0, Math.max(0, args.length - trailing.length));
  return node !== undefined || nameAndIdOf(name, id)[1] !== undefined ? trailing : [];
}

function parseSubject(words: readonly string[], { node }: DrainFlags): DrainPlan['subject'] {
  const [first, second] = words;
  if (node !== undefined) {
    if (first === undefined) return { node };
    throw usageError(`--node drains all instances of the node, so omit "${words.join(' ')}"`, separatorHint);
  }
  if (first === undefined) throw usageError("missing required argument 'NAME'");
  if (words.length > 2)
    throw usageError(`too many arguments for 'drain'. Expected 2 arguments but got ${words.length}.`, separatorHint);
  const [name, id] = parseInstanceWords(first, second);
  return { name, id };
}

function rejectConflicts({ node, minUp, wait, force, weight, undo }: DrainFlags, command: readonly string[]): void {
  const ofDrain = { '--min-up': minUp, '--wait': wait, '--force': force, 'a command': command[0] };
  const [given] = Object.entries(ofDrain).find(([, value]) => value !== undefined) ?? [];
  if (given && (undo || weight !== undefined))
    throw usageError(`${undo ? '--undo' : '--weight'} drains nothing, so it cannot be combined with ${given}`);
  if (node !== undefined && weight !== undefined)
    throw usageError('--weight applies to one instance, so it cannot be combined with --node');
  if (force && minUp !== undefined)
    throw usageError('--force ignores every minimum, so it cannot be combined with --min-up');
}

function changesIn({ weight, undo }: DrainFlags): DrainPlan['changes'] {
  const share = weight === undefined ? {} : { weight: parseWholeNumber(weight, '--weight', 1) };
  if (undo) return { draining: false, ...share };
  return weight === undefined ? { draining: true } : share;
}
