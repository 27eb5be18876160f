import type { CaSource, RemoteMember } from '../../client/calls/member.ts';
import { followToken } from '../../client/calls/token-file.ts';
import { warnFirst } from '../../client/calls/warnings.ts';
import { readCertificates } from '../../client/environment-settings.ts';
import type { ManifestClient } from '../../client/index.ts';
import { wasSecured } from '../../server/config/security.ts';
import { orUsageError } from '../terminal/exit-codes.ts';
import type { CommandWithHelp } from '../terminal/help.ts';
import { type OutputFormat, outputOption } from '../terminal/output.ts';
import { CommandClient } from './command-client.ts';
import { commandTransport } from './command-transport.ts';
import { addSecretOptions, type MemberCredentials, type MemberFlags, useMemberOptions } from './config-option.ts';
import { addressOptions } from './connection-flags.ts';
import { parseDurationMs } from './flag-values.ts';
import { needsToken } from './member-token.ts';

export interface AddressFlags extends MemberFlags {
  readonly url: string;
  readonly token?: string;
  readonly tokenFile?: string;
  readonly ca?: string | undefined;
  /** This field is not an option: `useMemberOptions` sets it on the machine of a member. */
  readonly ofMember?: MemberCredentials;
}

/** The options of most client commands. */
export interface ConnectionFlags extends AddressFlags {
  readonly timeout: string;
  readonly output: OutputFormat;
}

const urlPrefix = '--url (or MANIFEST_URL): ';

/** @param formats the formats that `--output` accepts; the first format is the default */
export function addConnectionOptions(
  command: CommandWithHelp,
  formats: readonly OutputFormat[] = ['table', 'json', 'yaml'],
): CommandWithHelp {
  return addAddressOptions(command)
    .option('--timeout <TIME>', 'time limit for a response, such as 500ms or 10s', '10s')
    .addOption(outputOption(formats));
}

/** @throws CommandError if the file cannot be used */
export function readCa({ ca, ofMember }: Pick<AddressFlags, 'ca' | 'ofMember'>): CaSource {
  return ca ? orUsageError('', () => readCertificates(ca, '--ca (or MANIFEST_CA_FILE)')) : ofMember?.ca;
}

/**
 * Every command that calls a registry gets its address, CA and token from these options.
 * @param needsAddress whether this run of the command calls a registry
 */
export function addAddressOptions(command: CommandWithHelp, needsAddress = (): boolean => true): CommandWithHelp {
  for (const option of addressOptions()) command.addOption(option);
  command.on('option:token-file', (file: string) => {
    // An option has priority over a variable: without this, MANIFEST_AUTH_TOKEN would replace --token-file.
    if (file !== '' && !command.getOptionValue('token')) command.setOptionValueWithSource('token', '', 'cli');
  });
  return addSecretOptions(command).hook('preAction', async (hooked) => {
    // The default URL uses https if a CA is given, or if the variables are those of a secured member, as in its container.
    const { MANIFEST_SECURE, MANIFEST_DATA_DIR } = process.env;
    const isSecured = MANIFEST_SECURE ? MANIFEST_SECURE === 'true' : MANIFEST_DATA_DIR && wasSecured(MANIFEST_DATA_DIR);
    const hasTls = hooked.opts().ca || isSecured;
    if (hasTls && hooked.getOptionValueSource('url') === 'default') {
      hooked.setOptionValueWithSource('url', 'https://localhost:8500', 'default');
    }
    if (needsAddress()) await useMemberOptions(hooked, () => readCa(hooked.opts()));
  });
}

/**
 * Creates a client for a short command. The client does not retry, so it fails at once if no member responds.
 * @throws CommandError for an invalid option
 */
export function clientFor(flags: ConnectionFlags): Promise<ManifestClient> {
  return connect(flags, { timeoutMs: parseDurationMs(flags.timeout, '--timeout'), retries: 0, discover: false });
}

/**
 * Creates a client for a long-running command. The client retries, and discovers the other members.
 * @throws CommandError for an invalid option
 */
export function lastingClientFor(flags: AddressFlags & { readonly timeout?: string }): Promise<ManifestClient> {
  return connect(flags, flags.timeout === undefined ? {} : { timeoutMs: parseDurationMs(flags.timeout, '--timeout') });
}

/**
 * Returns a separate connection for each address in --url, for commands that call specific members.
 * @throws CommandError for an invalid option
 */
export function membersIn(flags: AddressFlags): ReadonlyMap<string, RemoteMember> {
  const [url, ca] = [flags.url, readCa(flags)];
  const named = url.split(',').flatMap((address) => address.trim() || []);
  return orUsageError(
    urlPrefix,
    () => new Map((named.length > 0 ? named : [url]).map((each) => [each, commandTransport.connect(each, ca)])),
  );
}

/**
 * Returns the token from `--token`, `--token-file` or their variables, or `null` if none is set.
 * @throws CommandError if the file cannot be used
 */
export async function givenTokenOf({ token, tokenFile }: AddressFlags): Promise<string | null> {
  return token || (tokenFile ? await loadToken(tokenFile) : null);
}

/**
 * Returns the user's token. If the user gave none and the registry requires a token, returns the token from the
 * configuration of the local member.
 * @throws CommandError for an invalid option
 */
export async function tokenOf(flags: AddressFlags & { readonly timeout?: string }): Promise<string | null> {
  const timeoutMs = flags.timeout === undefined ? undefined : parseDurationMs(flags.timeout, '--timeout');
  return (await givenTokenOf(flags)) ?? memberTokenSource(flags, timeoutMs)();
}

/**
 * Returns a function that yields the local member's token if the registry requires a token. Each call asks the registry
 * again until a member has responded, because a command can start before the registry.
 */
function memberTokenSource(flags: AddressFlags, callMs = 10_000): () => Promise<string | null> {
  const { token, isForWrites = false } = flags.ofMember ?? {};
  if (token === undefined) return async () => null;
  const addresses = [...membersIn(flags).keys()];
  // Asking whether a token is needed gets a third of the timeout, which leaves the rest for the actual request.
  const options = { timeoutMs: Math.ceil(callMs / 3), ca: readCa(flags) };
  let isNeeded: boolean | null = null;
  return async () => {
    isNeeded ??= await needsToken(addresses, isForWrites, options);
    return isNeeded ? token : null;
  };
}

async function connect(
  flags: AddressFlags,
  settings: { readonly timeoutMs?: number; readonly retries?: number; readonly discover?: boolean },
): Promise<ManifestClient> {
  const { token, tokenFile } = flags;
  const given = !token && tokenFile ? await followTokenOption(tokenFile) : () => token;
  const memberToken = memberTokenSource(flags, settings.timeoutMs);
  const authToken = async () => given() || ((await memberToken()) ?? '');
  const ca = readCa(flags);
  // Commands such as `drain` and `apply` must see all instances, so only `--environment` limits what a command reads.
  return orUsageError(
    urlPrefix,
    () => new CommandClient(commandTransport, flags.url, { ...settings, authToken, ca, environment: '' }),
  );
}

const tokenFileOption = '--token-file (or MANIFEST_AUTH_TOKEN_FILE)';

/** @throws CommandError that names `option`, if the file cannot be used */
export async function loadToken(file: string, option = tokenFileOption): Promise<string> {
  return (await tokenReader(file, option))();
}

/**
 * Returns a function that follows the file, because the token may be replaced while the command runs.
 * @throws CommandError that names `option`, if the file cannot be used now
 */
export async function followTokenOption(file: string, option = tokenFileOption): Promise<() => string> {
  const read = await tokenReader(file, option);
  return followToken(read(), read);
}

async function tokenReader(file: string, option: string): Promise<() => string> {
  const { looksLikeSecret, readTokenFile } = await import('../../server/config/secret-files.ts');
  const name = `${option} ${looksLikeSecret(file) ? '(secret)' : `"${file}"`}`;
  const warn = (problem: string) => warnFirst(`${name}: ${problem}`, 'ManifestSettingsWarning');
  // During a rotation, a member's token file holds two tokens. Both are valid, so the first token is used.
  return () => orUsageError(`${name}: `, () => readTokenFile(file, warn))[0] ?? '';
}
