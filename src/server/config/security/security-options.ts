import { anonymousRights } from '../../../shared/model/access/token-service.ts';
import * as schema from '../option-schemas.ts';
import type { OptionSpec } from '../option-spec.ts';
import { jwtIssuers } from './jwt-issuers.ts';

/** The options for TLS, tokens and secrets. */
export const securityOptions = [
  {
    name: 'secure',
    key: 'secure',
    inheritance: 'inherited',
    section: 'Security',
    schema: schema.optionalTrueOrFalse,
    fallback: '',
    placeholder: 'true|false',
    description:
      'require TLS and a token from all clients; short for `--tls auto --anonymous none`. Default: `true` if `--host` is not a loopback address and `--anonymous` is not set',
  },
  {
    name: 'anonymous',
    key: 'anonymous',
    inheritance: 'inherited',
    section: 'Security',
    schema: schema.optionalOneOf(anonymousRights),
    fallback: '',
    placeholder: 'none|read|write',
    description:
      'what clients without a token may do. Default: `none` with `--secure`, `read` with `--auth-token`, otherwise `write`',
  },
  {
    name: 'tls',
    key: 'tls',
    inheritance: 'inherited',
    section: 'Security',
    schema: schema.optionalOneOf(['auto', 'off']),
    fallback: '',
    placeholder: 'auto|off',
    description:
      '`auto` serves clients over TLS, with a certificate from the CA that `chora-manifest ca` prints. Default: `auto` with `--secure`, otherwise `off`',
  },
  {
    name: 'tls-cert',
    key: 'tlsCert',
    inheritance: 'own',
    section: 'Security',
    schema: schema.path,
    fallback: '',
    placeholder: 'FILE',
    description:
      'your own certificate and its chain for the client ports, in PEM; the member reads the file again when it changes',
  },
  {
    name: 'tls-key',
    key: 'tlsKey',
    inheritance: 'own',
    section: 'Security',
    schema: schema.path,
    fallback: '',
    placeholder: 'FILE',
    description: 'private key of `--tls-cert`, in PEM',
  },
  {
    name: 'allow-plaintext',
    key: 'allowsPlaintext',
    inheritance: 'inherited',
    section: 'Security',
    schema: schema.trueOrFalse,
    fallback: 'false',
    placeholder: 'true|false',
    description: 'also accept clients without TLS on the TLS ports; use this while you move clients to TLS',
  },
  {
    name: 'jwt-issuers',
    key: 'jwtIssuers',
    inheritance: 'inherited',
    section: 'Security',
    schema: jwtIssuers,
    fallback: '',
    placeholder: 'JSON',
    description:
      'platforms whose JWTs are accepted as tokens, and the rights that these tokens get; see docs/workloads.md',
  },
  {
    name: 'auth-token',
    key: 'authTokens',
    inheritance: 'invitation',
    section: 'Security',
    schema: schema.token,
    fallback: '',
    placeholder: 'TOKEN',
    description:
      'shared token that may change every service. Other users of this machine can see a command line, so prefer `--auth-token-file`',
    secret: true,
  },
  {
    name: 'auth-token-file',
    key: null,
    inheritance: 'invitation',
    section: 'Security',
    schema: schema.path,
    fallback: '',
    placeholder: 'FILE',
    description:
      'file that contains the value of `--auth-token`. While you replace the token, the file has the new token as a second line',
  },
  {
    name: 'cluster-secret',
    key: 'clusterSecrets',
    inheritance: 'invitation',
    section: 'Security',
    schema: schema.clusterSecret,
    fallback: '',
    placeholder: 'SECRET',
    description:
      'shared secret with which members authenticate each other; required if members run on different machines. Create it with `chora-manifest secret`',
    secret: true,
  },
  {
    name: 'cluster-secret-file',
    key: null,
    inheritance: 'invitation',
    section: 'Security',
    schema: schema.path,
    fallback: '',
    placeholder: 'FILE',
    description:
      'file that contains the value of `--cluster-secret`. While you replace the secret, the file has the new secret as a second line',
  },
  {
    name: 'allowed-hosts',
    key: 'allowedHosts',
    inheritance: 'inherited',
    section: 'Security',
    schema: schema.hostNames,
    fallback: '',
    placeholder: 'NAME,…',
    description:
      "further host names under which clients reach this member, for browsers and for the certificate of `--tls auto`. IP addresses, localhost and this member's advertised addresses need no entry",
  },
] as const satisfies readonly OptionSpec[];
