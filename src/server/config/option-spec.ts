import type { z } from 'zod';
import type { MemberOptions } from './member-options.ts';

export type OptionSection =
  | 'The member'
  | 'Addresses'
  | 'Security'
  | 'Health'
  | 'Checks, DNS and Consul'
  | 'Consensus'
  | 'Snapshots'
  | 'History'
  | 'Backups'
  | 'Quotas'
  | 'Requests';

/**
 * Where a new member gets the value of an option from, unless its operator sets the option.
 * - `inherited`: from the member that invites it, or from the backup that it restores.
 * - `invitation`: only from the member that invites it. The value is a secret, and backups contain no secrets.
 * - `own`: from nowhere, because the value describes one member or its machine.
 */
export type Inheritance = 'inherited' | 'invitation' | 'own';

/** One option of a member. */
export interface OptionSpec {
  /** The name is in kebab case. The flag is `--NAME`, the variable is `MANIFEST_NAME`, and the key in a file is `NAME`. */
  readonly name: string;
  /** The option's field in `MemberOptions`; `null` if the option supplies the value of another option. */
  readonly key: keyof MemberOptions | null;
  readonly inheritance: Inheritance;
  readonly section: OptionSection;
  readonly schema: z.ZodType<unknown, string>;
  /** The default, as text. */
  readonly fallback: string;
  /** The word that stands for the value in help texts. For times and sizes, the word is the unit. */
  readonly placeholder: string;
  readonly description: string;
  /** Whether errors and logs must hide the value. */
  readonly secret?: boolean;
}
