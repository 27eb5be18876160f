import type { MemberOptions } from './member-options.ts';
import { type OptionName, type OptionSpec, optionTable } from './option-table.ts';

/** Options by name, as an invitation, a backup and the file `options.json` contain them. */
export type NamedOptions = Readonly<Record<string, string | number | boolean>>;

const inheritedSpecs: readonly OptionSpec[] = (optionTable as readonly OptionSpec[]).filter(
  ({ inheritance }) => inheritance === 'inherited',
);

export const isInherited = (name: string): boolean => inheritedSpecs.some((spec) => spec.name === name);

/** The options that a new member gets from this member. Defaults are omitted, because the new member may run a release without the option. */
export function inheritedOptionsOf(options: MemberOptions): NamedOptions {
  const inherited: Record<string, string | number | boolean> = {};
  for (const { name, key, fallback } of inheritedSpecs) {
    const value = (key && options[key]) ?? '';
    // A list becomes its items with commas between them, which is how the option is written.
    const written = typeof value === 'object' ? String(value) : value;
    if (String(written) !== fallback) inherited[name] = written;
  }
  // `secure false` opens a new member on the network, so it is passed on only if it is the operator's choice of access.
  if (!options.secure && (!options.isAccessChosen || options.anonymous !== '')) delete inherited.secure;
  // The certificate files stay on this machine, and the new member must not fall back to plaintext.
  if (options.tlsCert) inherited.tls = 'auto';
  return inherited;
}

/** Clients notice if a member lacks these options, and the backups of earlier releases do not contain them. */
const omittedEarlier: readonly OptionName[] = ['dns-port', 'allowed-hosts'];

/** Warns that a restored member may lack options of its cluster. Returns `null` if the operator has set these options. */
export function earlierReleaseNote(stored: Readonly<Record<string, unknown>>, file: string): string | null {
  const missing = omittedEarlier.filter((name) => !(name in stored));
  if (missing.length === 0) return null;
  const dns = missing.includes('dns-port') ? 'This member serves no DNS. ' : '';
  return (
    `note: the backup is from an earlier release, which does not pass on ${missing.join(', ')}, log-level, or the options for snapshots and requests. ` +
    `${dns}If the cluster uses such options, add them to ${file}. They apply from the next start of this member.`
  );
}
