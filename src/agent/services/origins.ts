/** A service or a check comes from a file, a program or a container. Each of these origins has one row of rules. */

/** Where a definition comes from, in the form that the data directory has. Use `rulesOf` to decide anything by it. */
export interface DefinitionOrigin {
  /** A definition without a token uses the default token, which can change while the definition stays. */
  readonly token?: string | undefined;
  readonly isFromFile: boolean;
  /** The id of the container whose labels have the definition. */
  readonly container?: string | undefined;
}

export type OriginKind = 'file' | 'program' | 'container';

export interface OriginRules {
  /** Whose token applies if the definition has none. Only the host's falls back to the agent's own token. */
  readonly token: 'host' | 'caller';
  /** Whether a service stays after a reboot. The engine's check counts as a check. */
  readonly outlastsReboot: 'always' | 'with a check';
  /** Who may change the service and its checks. A caller with the right may always change the maintenance. */
  readonly changedBy: 'callers' | 'engine';
  /** Whether the maintenance of a removed service continues when the service returns. */
  readonly resumesMaintenance: boolean;
  /** Whether a check may run a script, and show the response of its target. */
  readonly hasTrustedChecks: boolean;
  /** Whether a repeated definition is a sign of life, so that its TTL begins again. */
  readonly renewsTtl: boolean;
}

const rules: Readonly<Record<OriginKind, OriginRules>> = {
  file: {
    token: 'host',
    outlastsReboot: 'always',
    changedBy: 'callers',
    resumesMaintenance: false,
    hasTrustedChecks: true,
    renewsTtl: false,
  },
  program: {
    token: 'caller',
    outlastsReboot: 'with a check',
    changedBy: 'callers',
    resumesMaintenance: false,
    hasTrustedChecks: false,
    renewsTtl: true,
  },
  container: {
    token: 'host',
    outlastsReboot: 'with a check',
    changedBy: 'engine',
    resumesMaintenance: true,
    hasTrustedChecks: false,
    renewsTtl: true,
  },
};

export function rulesOf(origin: DefinitionOrigin): OriginRules {
  return rules[kindOf(origin)];
}

export function comesFrom(kind: OriginKind, origin: DefinitionOrigin | undefined): boolean {
  return origin !== undefined && kindOf(origin) === kind;
}

export function fileOrigin(token: string | undefined): DefinitionOrigin {
  return { token, isFromFile: true };
}

export function programOrigin(token: string | undefined): DefinitionOrigin {
  return { token, isFromFile: false };
}

export function containerOrigin(container: string): DefinitionOrigin {
  return { isFromFile: false, container };
}

function kindOf({ isFromFile, container }: DefinitionOrigin): OriginKind {
  if (isFromFile) return 'file';
  return container === undefined ? 'program' : 'container';
}
