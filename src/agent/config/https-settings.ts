/** Reads the settings and the certificates of the agent's HTTPS port. */

import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { expiryWarning } from '../../client/calls/expiry-warnings.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { decodePemText } from '../../shared/base/text/pem-text.ts';
import { splitCertificates } from '../../shared/base/trust.ts';
import { listenAddresses } from './addresses.ts';
import { type AgentConfig, type AgentTls, ConfigError, type Remark } from './agent-config.ts';
import type { Machine } from './machine.ts';
import { httpsSettings, type ReadSetting, type TlsKey } from './setting-table.ts';
import type { Settings } from './settings.ts';

type Https = Pick<AgentConfig, 'httpsAddresses' | 'httpsPort' | 'httpsError' | 'tls'>;

export const noHttps: Https = { httpsAddresses: [], httpsPort: null, tls: null };

/** While HTTP is on, an HTTPS port that cannot work is only reported. @throws ConfigError */
export function parseHttps(
  settings: Settings,
  machine: Machine,
  hasHttp: boolean,
  notSupported: Remark[],
  warnings: Remark[],
): Https {
  try {
    return readHttps(settings, machine, notSupported, warnings);
  } catch (error) {
    if (!(error instanceof ConfigError && hasHttp && settings.has('ports.https'))) throw error;
    notSupported.push({ ...settings.placeOf('ports.https'), text: `ports.https stays closed. ${error.message}` });
    return { ...noHttps, httpsError: error };
  }
}

function readHttps(settings: Settings, machine: Machine, notSupported: Remark[], warnings: Remark[]): Https {
  const remark = (name: ReadSetting, text: string) => ({ ...settings.placeOf(name), text: `${name} ${text}` });
  const httpsPort = settings.port('ports.https', -1);
  const verifying = verifyingSetting(settings);
  if (verifying && settings.port('ports.http', 8500) !== null) {
    const text = 'protects only ports.https, as in Consul. Callers of ports.http need no certificate.';
    warnings.push(remark(verifying, text));
  }
  if (httpsPort === null) {
    settings.notNeeded.push(...httpsSettings.filter((name) => settings.has(name)));
    return noHttps;
  }
  const [cert, key] = [spellingOf(settings, 'cert_file'), spellingOf(settings, 'key_file')];
  if (!settings.text(cert) || !settings.text(key)) {
    const text = 'has no effect. Set cert_file and key_file, because the agent gets no certificate from auto_encrypt.';
    notSupported.push(remark('ports.https', text));
    return noHttps;
  }
  const ciphers = spellingOf(settings, 'tls_cipher_suites');
  if (settings.text(ciphers)) warnings.push(remark(ciphers, 'has no effect. The agent uses the ciphers of Node.js.'));
  const tls: AgentTls = {
    cert: readAt(settings, cert, certificatesAt),
    key: readAt(settings, key, textAt),
    ca: verifying && parseAuthorities(settings, verifying),
    minVersion: parseMinVersion(settings),
  };
  try {
    createSecureContext(tls);
  } catch (error) {
    throw settings.error(key, `${key} must be the unencrypted PEM key that belongs to ${cert}: ${errorText(error)}`);
  }
  for (const [name, text] of [
    [cert, expiryWarning(tls.cert, 'chain', cert)],
    [verifying, expiryWarning(tls.ca ?? '', 'authorities', 'ca_file or ca_path')],
  ] as const) {
    if (name && text) warnings.push({ ...settings.placeOf(name), text });
  }
  const httpsAddresses = listenAddresses(settings, 'addresses.https', machine, notSupported);
  return httpsAddresses.length > 0 ? { httpsAddresses, httpsPort, tls } : noHttps;
}

/** Consul 1.12 moved the settings into the block `tls`. The most specific spelling counts. */
function spellingOf(settings: Settings, key: TlsKey): ReadSetting {
  return ([`tls.https.${key}`, `tls.defaults.${key}`] as const).find((name) => settings.has(name)) ?? key;
}

/** Returns the setting that demands a certificate from callers, if one does. */
function verifyingSetting(settings: Settings): ReadSetting | undefined {
  const name = spellingOf(settings, 'verify_incoming');
  const names: readonly ReadSetting[] = name.startsWith('tls.https.') ? [name] : [name, 'verify_incoming_https'];
  return names.find((each) => settings.flag(each));
}

function parseAuthorities(settings: Settings, verifying: ReadSetting): string {
  const name = [spellingOf(settings, 'ca_file'), spellingOf(settings, 'ca_path')].find((each) => settings.text(each));
  if (name) return readAt(settings, name, certificatesAt);
  throw settings.error(verifying, `${verifying} needs the CA of the callers' certificates. Set ca_file or ca_path.`);
}

function parseMinVersion(settings: Settings): AgentTls['minVersion'] {
  const name = spellingOf(settings, 'tls_min_version');
  const version = settings.text(name) ?? 'TLS_AUTO';
  if (/^(TLS_AUTO|(tls1|TLSv1_)[0-3])$/.test(version)) return version.endsWith('3') ? 'TLSv1.3' : 'TLSv1.2';
  throw settings.error(name, `${name} must be "TLSv1_2" or "TLSv1_3".`);
}

function readAt(settings: Settings, name: ReadSetting, read: (path: string) => string): string {
  try {
    return read(settings.text(name) ?? '');
  } catch (error) {
    throw settings.error(name, `${name} must name PEM data that the agent's user may read: ${errorText(error)}`);
  }
}

function certificatesAt(path: string): string {
  const found = splitCertificates(textAt(path));
  if (found.length === 0) throw new Error(`${path} has no certificate`);
  return found.map((each) => new X509Certificate(each).toString()).join('');
}

/** A directory stands for all files below it. A pipe is skipped, because reading it could wait for ever. */
function textAt(path: string, decode = decodePemText): string {
  const found = statSync(path);
  if (!found.isDirectory()) return found.isFile() ? decode(readFileSync(path)) : '';
  // A directory can also have files of other formats, such as a key store.
  return readdirSync(path)
    .map((name) => textAt(join(path, name), String))
    .join('\n');
}
