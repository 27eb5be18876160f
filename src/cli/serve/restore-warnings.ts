import { existsSync } from 'node:fs';
import type { BackupOrigin } from '../../member/backup/backup.ts';
import { areDifferent, type Fingerprints, fingerprintsOf } from '../../member/backup/fingerprints.ts';
import { isEveryInterface } from '../../server/config/addresses.ts';
import { earlierReleaseNote, isInherited, type NamedOptions } from '../../server/config/inheritance.ts';
import { recordedAnonymous } from '../../server/security/open-access.ts';
import { isLoopback } from '../../shared/base/loopback.ts';
import { endpointOf, endpointText } from '../../shared/replicated/endpoints.ts';
import { certificateNote } from './invited-member.ts';

/** What a restore has stored for the member, and what is known about the old cluster. */
export interface Restored {
  readonly origin: BackupOrigin | undefined;
  /** The fingerprints identify the secrets of the old cluster. Backups of earlier releases have none. */
  readonly fingerprints: Fingerprints | undefined;
  readonly stored: NamedOptions;
  /** The path of the file to which the options in `stored` were written. */
  readonly file: string;
  /** Whether the options came from a configuration file, instead of the backup. */
  readonly hasConfig: boolean;
  readonly clusterSecrets: readonly string[];
  readonly authTokens: readonly string[];
}

/** Lists the ways in which the new cluster will differ from the old one, each with its fix. */
export function restoreWarningsOf(restored: Restored): readonly string[] {
  const { stored } = restored;
  return [
    aboutAccess(restored),
    aboutSecret(restored),
    stored.tls === 'auto' && !stored['tls-cert'] ? certificateNote : null,
    aboutOptions(restored),
    aboutRejoin(restored),
    aboutToken(restored),
    aboutAddress(restored),
  ].filter((line) => line !== null);
}

/** A member that is secured only by default refuses the data of an open cluster. */
function aboutAccess({ origin, stored, file }: Restored): string | null {
  const before = recordedAnonymous(origin);
  if (before === 'none' || stored.secure !== undefined || !isSecured(stored)) return null;
  const setting = before === 'write' || origin?.hasToken ? '"secure": false' : '"anonymous": "read"';
  return `warning: the old cluster let anybody ${before} without a token, so the member starts only after you have chosen its access. To keep the cluster open, add ${setting} to ${file}. To require TLS and tokens, add "secure": true.`;
}

function aboutSecret({ fingerprints, stored, clusterSecrets }: Restored): string | null {
  const effect =
    'old members that return cannot find this cluster, and both could serve clients. The admin token and the CA of --tls auto change, too.';
  if (fingerprints?.clusterSecrets.length === 0) return null;
  if (clusterSecrets.length === 0 && !stored['cluster-secret-file']) {
    return `warning: without the old cluster secret, ${effect} If you have it, repeat this command with --cluster-secret-file.`;
  }
  if (!fingerprints || clusterSecrets.length === 0) {
    const reason = fingerprints ? 'its file cannot be read' : 'the backup is from an earlier release';
    return `note: the cluster secret was not compared with that of the old cluster, because ${reason}. With another secret, the admin token and the CA change.`;
  }
  if (!areDifferent(fingerprints.clusterSecrets, fingerprintsOf(clusterSecrets, []).clusterSecrets)) return null;
  return `warning: this is not the cluster secret of the old cluster. With it, ${effect} Unless you have replaced the secret on purpose, repeat this command with the old secret in --cluster-secret-file.`;
}

function aboutOptions({ origin, stored, file, hasConfig }: Restored): string | null {
  if (!origin?.options) {
    return hasConfig
      ? null
      : 'warning: the backup does not have the options of the old cluster, such as lease times and the DNS port. Without a token, anybody can write. Repeat this command with the --config of the old member, or at least with --auth-token-file.';
  }
  // Backups of earlier releases cannot be compared option by option, because they also list options that had their
  // default.
  if (!origin.hasAllOptions) return earlierReleaseNote(stored, file);
  const implied = ['rejoin', ...('tls-cert' in stored ? ['tls'] : []), ...(isSecured(stored) ? ['secure', 'tls'] : [])];
  const isSet = (name: string): boolean => name in stored || implied.includes(name);
  const lost = Object.entries(origin.options).filter(([name]) => isInherited(name) && !isSet(name));
  if (lost.length === 0) return null;
  const list = lost.map(([name, value]) => (String(value).length > 40 ? name : `${name} ${value}`)).join(', ');
  return `warning: the old cluster had options that this configuration does not set: ${list}. To keep these options, add them to ${file} and to your own configuration.`;
}

/** A member on the network is secured unless its options choose its access. */
function isSecured({ secure, anonymous, host }: NamedOptions): boolean {
  return secure === undefined
    ? !anonymous && host !== undefined && !isLoopback(String(host))
    : String(secure) === 'true';
}

/** The restored member begins alone, and `rejoin` is not valid for a single member. */
function aboutRejoin({ origin }: Restored): string | null {
  if (origin?.options?.rejoin !== true) return null;
  return 'note: the old cluster had --rejoin true, which a single member cannot use. Add it to each "join" command. Give it to this member, with --peers, when the other members have joined.';
}

function aboutToken({ fingerprints, stored, clusterSecrets, authTokens }: Restored): string | null {
  const tokenFile = String(stored['auth-token-file'] ?? '');
  if (tokenFile && !existsSync(tokenFile)) {
    return `warning: the old cluster had a token, and the member does not start without it. Repeat this command with --auth-token-file, or copy the token to ${tokenFile}.`;
  }
  const given = fingerprintsOf(clusterSecrets, authTokens);
  // The fingerprint of a token depends on the cluster secret, so tokens can be compared only with the right secret.
  if (!fingerprints || areDifferent(fingerprints.clusterSecrets, given.clusterSecrets)) return null;
  if (!areDifferent(fingerprints.authTokens, given.authTokens)) return null;
  return 'warning: this is not the auth-token of the old cluster, so clients with the old token get 401. Unless you have replaced the token on purpose, repeat this command with the old token in --auth-token-file.';
}

/** Host agents and clients keep calling the lost members, and nothing tells them of another address. */
function aboutAddress({ origin, stored }: Restored): string | null {
  const old = (origin?.members ?? []).flatMap(({ rest }) => endpointOf(rest ?? '') ?? []);
  const listening = { host: String(stored.host ?? 'localhost'), port: Number(stored['rest-port'] ?? 8_500) };
  const own = endpointOf(String(stored['rest-address'] ?? '')) ?? listening;
  const asAddress = (host: string) => (host === 'localhost' ? '127.0.0.1' : host);
  const isKnown = old.some(({ host, port }) => asAddress(host) === asAddress(own.host) && port === own.port);
  if (old.length === 0 || isKnown || isEveryInterface(own.host)) return null;
  return `warning: no old member had the address ${endpointText(own)}, so host agents and clients find this member only if one of their DNS names leads here. Otherwise, add the address to their MANIFEST_URL, and restart them. On a host from "setup", that variable is in /etc/manifest-agent/agent.env.`;
}
