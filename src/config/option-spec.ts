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

/** One option of a member. */
export interface OptionSpec {
  /** In kebab case. The command line has `--NAME`, the environment `MANIFEST_NAME`, the file `NAME`. */
  readonly name: string;
  /** Its field in `MemberOptions`; `null` if it sets the value of another option. */
  readonly key: keyof MemberOptions | null;
  readonly section: OptionSection;
  /** Parses the text. */
  readonly schema: z.ZodType<unknown, string>;
  /** The default, as text. */
  readonly fallback: string;
  /** Stands for the value in help texts. Times and sizes have their unit. */
  readonly placeholder: string;
  readonly description: string;
  /** Hidden in errors and logs. */
  readonly secret?: boolean;
}
