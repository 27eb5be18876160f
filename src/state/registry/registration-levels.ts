import { type Check, isProbed } from '../../shared/replicated/checks/checks.ts';
import { levelFor } from '../../shared/replicated/feature-levels.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { fields, levelOfCheckField, optionalStoredFields } from '../../shared/replicated/stored/fields.ts';

/** Returns the lowest feature level at which a cluster can store the registration. */
export function levelOfRegistration(registration: Registration): number {
  const consul = registration.compat?.consul;
  let level = consul?.hosted ? levelFor.hostedInstances : fields.name.level;
  if (consul?.external || consul?.checks?.some(({ shown }) => shown)) level = levelFor.externalNodes;
  if (registration.origin?.explicit) level = levelFor.explicitTargets;
  if (consul?.checks?.some(({ kind }) => kind === 'h2ping')) level = Math.max(level, levelFor.pingChecks);
  for (const name of optionalStoredFields) {
    if (registration[name] !== undefined) level = Math.max(level, fields[name].level);
  }
  return registration.checks ? Math.max(level, ...registration.checks.map(levelOfCheck)) : level;
}

function levelOfCheck(check: Check): number {
  const levels = (Object.keys(check) as (keyof Check)[]).map((name) => levelOfCheckField[name]);
  if (check.type === 'h2ping') levels.push(levelFor.pingChecks);
  return Math.max(...levels, isProbed(check) && check.timeout > check.interval ? levelFor.extendedChecks : 0);
}
