import { existsSync } from 'node:fs';
import { resolve, sep } from 'node:path';
import { warnFirst } from '../../client/calls/warnings.ts';
import { isLoopback } from '../../shared/base/loopback.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import { literalProblem } from '../../shared/base/text/literal-text.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import { isEveryInterface } from './addresses.ts';
import { asWritten, configOf, type GivenOption, gatherOptions, type OptionSources } from './given-options.ts';
import type { MemberOptions } from './member-options.ts';
import { optionRules } from './option-rules.ts';
import { type OptionName, type OptionSpec, type OptionValues, optionTable } from './option-table.ts';
import { type FileUse, foreignTargetProblem } from './owner-rights.ts';
import { secretsOfRootMember } from './root-member.ts';
import { readClusterSecretFile, readTokenFile, secretFileIn } from './secret-files.ts';
import {
  anonymousOf,
  isSecuredByDefault,
  needsClusterSecret,
  openOptionFor,
  schemeOf,
  wasSecured,
} from './security.ts';

export type { OptionSources } from './given-options.ts';
export type { MemberOptions } from './member-options.ts';

/** Reports all problems with the options together, one on each line. */
export class OptionsError extends Error {
  override readonly name = 'OptionsError';
  readonly problems: readonly string[];

  constructor(problems: readonly string[]) {
    super(problems.join('\n'));
    this.problems = problems;
  }
}

const specs: readonly OptionSpec[] = optionTable;

/**
 * Flags win over variables, variables over the file, the file over defaults.
 * @throws OptionsError with every problem, naming each option in the form in which it was given
 */
export function readOptions(sources: OptionSources): MemberOptions {
  const problems: string[] = [];
  const warnings: string[] = [];
  const given = gatherOptions(sources, problems, warnings);
  const values = parseValues(given, problems, warnings);
  problems.push(...brokenRules(values, given));
  const files = { values: withStoredSecret(values), given, isServing: sources.isServing };
  const secrets = readSecretFile('cluster-secret-file', readClusterSecretFile, files, problems, warnings);
  const withSecrets = { ...files, clusterSecrets: secrets ?? values['cluster-secret'] ?? [] };
  const tokens = readSecretFile('auth-token-file', readTokenFile, withSecrets, problems, warnings);
  if (problems.length > 0) throw new OptionsError(problems);
  // Without problems every option has its value.
  const options = assemble(values as OptionValues, tokens, secrets, sources);
  requireClusterSecret(options);
  requireSeparateToken(options);
  requireDnsNetworks(options);
  return warnings.length > 0 ? { ...options, inputWarnings: warnings } : options;
}

/** Reads only the data directory for a restore, which needs neither a member's secrets nor its peers. @throws OptionsError */
export function readDataDir(sources: OptionSources): string {
  const problems: string[] = [];
  const warnings: string[] = [];
  const given = gatherOptions(sources, problems, warnings);
  const { 'data-dir': dataDir } = parseValues(given, problems, warnings) as OptionValues;
  if (problems.length > 0) throw new OptionsError(problems);
  const problem = foreignTargetProblem(dataDir, configOf(given.get('data-dir')));
  if (problem !== null) throw new OptionsError([problem]);
  for (const warning of warnings) warnFirst(warning, 'ManifestSettingsWarning');
  return dataDir;
}

/** A valid value with quotes or `~` only causes a warning, because a cluster may already run with that secret or directory. */
function parseValues(
  given: ReadonlyMap<string, GivenOption>,
  problems: string[],
  warnings: string[],
): Partial<OptionValues> {
  const values = new Map<string, unknown>();
  for (const spec of specs) {
    const option = given.get(spec.name);
    const parsed = spec.schema.safeParse(option?.text ?? spec.fallback);
    const literal = option ? literalProblem(option.text) : null;
    if (parsed.success) values.set(spec.name, parsed.data);
    if (parsed.success && literal !== null) warnings.push(`${asWritten(spec.name, option)}: ${literal}`);
    for (const { message } of parsed.error?.issues ?? []) {
      problems.push(`${asWritten(spec.name, option)}: ${message}${literal === null ? '' : `; ${literal}`}`);
    }
  }
  return Object.fromEntries(values);
}

/** Checks the rules whose options are each valid. A message names the options that the user gave before the defaults. */
function brokenRules(values: Partial<OptionValues>, given: ReadonlyMap<string, GivenOption>): string[] {
  return optionRules
    .filter(({ involves }) => involves.every((name) => values[name] !== undefined))
    .filter(({ holds }) => !holds(values as OptionValues))
    .map(({ involves, reason }) => {
      const byDefault = (name: OptionName) => (given.has(name) ? 0 : 1);
      const named = [...involves].sort((a, b) => byDefault(a) - byDefault(b));
      return `${formatList(named.map((name) => asWritten(name, given.get(name))))}: ${reason}`;
    });
}

/** A member uses the secret that `join` or `member invite` has put in its data directory, unless an option sets one. */
function withStoredSecret(values: Partial<OptionValues>): Partial<OptionValues> {
  if (values['cluster-secret'] || values['cluster-secret-file'] || !values['data-dir']) return values;
  const file = secretFileIn(values['data-dir']);
  return existsSync(file) ? { ...values, 'cluster-secret-file': file } : values;
}

interface SecretSources extends Pick<OptionSources, 'isServing'> {
  readonly values: Partial<OptionValues>;
  readonly given: ReadonlyMap<string, GivenOption>;
  readonly clusterSecrets?: readonly string[];
}

/** Reads the file that an option names. Returns `null` if the option is not set, or if the file has a problem. */
function readSecretFile<T>(
  name: 'auth-token-file' | 'cluster-secret-file',
  read: (file: string, warn: (problem: string) => void, use: FileUse) => T,
  { values, given, isServing, clusterSecrets }: SecretSources,
  problems: string[],
  warnings: string[],
): T | null {
  const file = values[name];
  if (!file) return null;
  const option = given.get(name);
  const source = option?.text ? asWritten(name, option) : `the cluster secret ${file}`;
  try {
    const namedIn = configOf(option?.text ? option : given.get('data-dir'));
    const isEntrusted = secretsOfRootMember(values['data-dir'] ?? '', clusterSecrets);
    return read(file, (problem) => warnings.push(`${source}: ${problem}`), { namedIn, isServing, isEntrusted });
  } catch (error) {
    problems.push(`${source}: ${errorText(error)}`);
    return null;
  }
}

/** @throws OptionsError when other machines could reach a port that lets anybody act as a member */
function requireClusterSecret(options: MemberOptions): void {
  const { peers, peerHost, clusterSecrets, joins, storage } = options;
  // A single member with a disk creates its own secret in its data directory.
  if (clusterSecrets === null && needsClusterSecret(options) && (peers.size > 1 || storage !== 'disk')) {
    throw new OptionsError([
      'cluster-secret: secure, tls and anonymous need a cluster secret, from which the CA and the admin token are derived. Create it once, and give it to every member with --cluster-secret-file:\n' +
        '    chora-manifest secret --file cluster-secret',
      ...noteOnDefault(options),
    ]);
  }
  if (clusterSecrets !== null || (!joins && (peers.size === 1 || isLoopback(peerHost)))) return;
  const problem = joins
    ? 'join: needs the cluster-secret of the cluster, in --cluster-secret-file. If the cluster has none, create one, and restart all its members with this option, too:'
    : `cluster-secret: members that listen beyond loopback (${peerHost}) need one, or anybody could join the cluster. ` +
      'Create it once, copy it to every member, and give it to them with --cluster-secret-file:';
  throw new OptionsError([`${problem}\n    chora-manifest secret --file cluster-secret`]);
}

/** @throws OptionsError when clients would know the cluster secret, and send it in plaintext with each write */
function requireSeparateToken({ authTokens, clusterSecrets }: MemberOptions): void {
  if (!authTokens?.some((token) => clusterSecrets?.includes(token))) return;
  throw new OptionsError([
    'auth-token: must differ from cluster-secret, or every client could act as a member. Create a token, and give it to the members with --auth-token-file:\n' +
      '    chora-manifest secret --file token',
  ]);
}

/** @throws OptionsError when DNS would show everybody what needs a token otherwise */
function requireDnsNetworks(options: MemberOptions): void {
  if (options.dnsPort === null || options.dnsAllow !== '' || anonymousOf(options) !== 'none') return;
  throw new OptionsError([
    'dns-port: DNS has no tokens, and reads of this registry need one. Name the networks that may read with --dns-allow, such as 10.0.0.0/8, or omit dns-port',
    ...noteOnDefault(options),
  ]);
}

/** Explains a requirement of `secure` to an operator who has not set that option. */
function noteOnDefault(options: MemberOptions): string[] {
  if (!isSecuredByDefault(options)) return [];
  const open = openOptionFor(anonymousOf({ ...options, secure: false }), options);
  return [
    `secure: is true by default, because this member listens beyond loopback (${options.host}). To serve everybody who can reach it instead, set ${open}`,
  ];
}

/** The parsed value of each option, under the key that the table gives it. */
type ValuesByKey = { readonly [S in (typeof optionTable)[number] as S['key'] & string]: OptionValues[S['name']] };

/** Adds the secrets from files, and the defaults that depend on other options. */
function assemble(
  values: OptionValues,
  tokensInFile: readonly string[] | null,
  secretsInFile: readonly string[] | null,
  { isForCaller }: OptionSources,
): MemberOptions {
  const entries = optionTable.flatMap(({ name, key }) => (key === null ? [] : [[key, values[name]]]));
  const parsed: ValuesByKey = Object.fromEntries(entries);
  const { nodeId, host, peers, restPort, grpcPort, peerPort } = parsed;
  const reachableHost = isEveryInterface(host) ? 'localhost' : host;
  const restAddress = parsed.restAddress || `http://${endpointText({ host: reachableHost, port: restPort })}`;
  const isAccessChosen = parsed.secure !== null || parsed.anonymous !== '';
  const isDefaultSecure = !isAccessChosen && !isLoopback(host);
  const secure = parsed.secure ?? (isDefaultSecure && !(isForCaller && wasSecured(parsed.dataDir) === false));
  const secretFile = resolve(values['cluster-secret-file'] || secretFileIn(parsed.dataDir));
  return {
    ...parsed,
    secure,
    isAccessChosen,
    keepsSecretWithData: parsed.clusterSecrets === null && secretFile.startsWith(resolve(parsed.dataDir) + sep),
    peers: peers.size > 0 ? peers : new Map([[nodeId, endpointText({ host: reachableHost, port: peerPort })]]),
    peerHost: parsed.peerHost || host,
    // An address from before the switch to TLS needs no change.
    restAddress: restAddress.replace(/^http:/i, `${schemeOf({ ...parsed, secure })}:`),
    grpcAddress: parsed.grpcAddress || endpointText({ host: reachableHost, port: grpcPort }),
    defaultEnvironment: parsed.defaultEnvironment || undefined,
    authTokens: tokensInFile ?? parsed.authTokens,
    clusterSecrets: secretsInFile ?? parsed.clusterSecrets,
  };
}
