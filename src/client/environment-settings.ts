import { followFile } from '../shared/base/followed-file.ts';
import { literalProblem } from '../shared/base/text/literal-text.ts';
import { decodeSavedText } from '../shared/base/text/saved-text.ts';
import { invalidParameter } from '../shared/replicated/errors.ts';
import { expiryCheck } from './calls/expiry-warnings.ts';
import type { CaSource } from './calls/member.ts';
import type { TokenSource } from './calls/token.ts';
import { followToken, readToken } from './calls/token-file.ts';
import { warn, warnFirst } from './calls/warnings.ts';

/** The token in `MANIFEST_AUTH_TOKEN`, or else in the file that `MANIFEST_AUTH_TOKEN_FILE` names. */
export function tokenFromEnvironment(): TokenSource {
  const { MANIFEST_AUTH_TOKEN: token, MANIFEST_AUTH_TOKEN_FILE: file } = globalThis.process?.env ?? {};
  const problem = token ? literalProblem(token.trim()) : null;
  if (problem !== null) warnFirst(`MANIFEST_AUTH_TOKEN: ${problem}`, 'ManifestSettingsWarning');
  return token || (file ? followTokenVariable(file) : undefined);
}

/**
 * Returns the certificates in the file that `MANIFEST_CA_FILE` names.
 * @throws RegistryError if the file cannot be used
 */
export function caFromEnvironment(): CaSource {
  const file = globalThis.process?.env?.MANIFEST_CA_FILE;
  return file ? readCertificates(file, 'MANIFEST_CA_FILE') : undefined;
}

/** How often a file with certificates is read again. */
const caEveryMs = 1_000;

/** All readers of a file share one check, so that the process warns only once. */
const expiryChecks = new Map<string, (pem: string) => void>();

/**
 * Returns a function that follows the changes of the file. While the file cannot be used, the last certificates stay.
 * @throws RegistryError `invalid_parameter` if the file cannot be used now
 */
export function readCertificates(file: string, setting: string): () => string {
  const read = () => {
    const text = decodeSavedText(process.getBuiltinModule('node:fs').readFileSync(file));
    if (text.includes('-----END CERTIFICATE-----')) return text;
    throw new Error('it has no certificate in PEM');
  };
  let first: string;
  try {
    first = read();
  } catch (error) {
    const message = `${setting} "${file}" cannot be used: ${(error as Error).message}. "chora-manifest ca" prints the CA of a cluster.`;
    throw invalidParameter('ca', message);
  }
  const where = `${setting} "${file}"`;
  const checkExpiry =
    expiryChecks.get(where) ?? expiryCheck('authorities', where, (text) => warn(text, 'ManifestSettingsWarning'));
  expiryChecks.set(where, checkExpiry);
  checkExpiry(first);
  const certificates = followFile(first, {
    read,
    everyMs: caEveryMs,
    onProblem(cause) {
      if (cause)
        warn(`${where} cannot be used: ${cause}. The last certificates stay in use.`, 'ManifestSettingsWarning');
    },
  });
  return () => {
    const pem = certificates();
    checkExpiry(pem);
    return pem;
  };
}

/** The file need not exist yet, because a platform can deliver the token after the start of the program. */
function followTokenVariable(file: string): () => string {
  // The value of the variable is not shown: it can be the token itself, by mistake.
  const prefix = 'MANIFEST_AUTH_TOKEN_FILE: ';
  return followToken('', () => {
    try {
      return readToken(file, (problem) => warnFirst(prefix + problem, 'ManifestSettingsWarning'));
    } catch (error) {
      throw new Error(prefix + (error as Error).message);
    }
  });
}
