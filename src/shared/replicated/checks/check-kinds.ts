/** The one table of the kinds of health check. A new `CheckType` fails to compile until it has a row here, and its probe. */

import { type Check, type CheckType, type ProbedType, thresholdFields } from './checks.ts';

/** What a probe connects to. Without a target of its own, a check uses the named interface, or any one that has a port. */
export type TargetSpec =
  | { readonly form: 'url'; readonly interface: string; readonly examplePath: string }
  | { readonly form: 'address'; readonly interface?: string; readonly pattern: RegExp };

interface Kind<Type extends CheckType> {
  readonly options: readonly (keyof Check)[];
  readonly target: Type extends ProbedType ? TargetSpec : null;
}

const tlsOptions = ['tls_skip_verify', 'tls_server_name'] as const;
const probeOptions = ['remove_after', ...thresholdFields] as const;
const hostAndPort = /^[^/?#]+:\d+$/;

/** The order of the rows and of their options decides the text of a stored check, so add new ones only at the end. */
export const checkKinds: { readonly [Type in CheckType]: Kind<Type> } = {
  http: {
    options: ['method', 'headers', 'body', ...tlsOptions, ...probeOptions, 'disable_redirects'],
    target: { form: 'url', interface: 'REST', examplePath: 'health' },
  },
  mcp: {
    options: ['headers', ...tlsOptions, ...probeOptions],
    target: { form: 'url', interface: 'MCP', examplePath: 'mcp' },
  },
  grpc: {
    options: ['tls', ...tlsOptions, ...probeOptions],
    target: { form: 'address', interface: 'gRPC', pattern: /^[^/?#]+:\d+(\/[!-~]*)?$/ },
  },
  tcp: { options: probeOptions, target: { form: 'address', pattern: hostAndPort } },
  ttl: { options: ['remove_after'], target: null },
  reported: { options: probeOptions, target: null },
  h2ping: {
    options: ['tls', ...tlsOptions, ...probeOptions],
    target: { form: 'address', interface: 'gRPC', pattern: hostAndPort },
  },
};
