/** This file has the reasons to refuse a release that the tests do not see. Each function returns its problems. */

import { execFile } from 'node:child_process';
import { type Owner, ownerFile, problemsOfOwner } from './owner.ts';

/** This file has the reason for each accepted advisory, by the advisory's id. */
export const acceptedFile = 'scripts/release/accepted-advisories.json';

/** The dates are from the schedule at https://github.com/nodejs/Release. */
const endsOfLife: Readonly<Record<number, string>> = {
  20: '2026-04-30',
  22: '2027-04-30',
  24: '2028-04-30',
  26: '2029-04-30',
};

export function problemsOfNode(version: string, now: Date): string[] {
  const end = endsOfLife[Number.parseInt(version, 10)];
  if (!end) return [`The end of life of Node.js ${version} is unknown. Add its date to scripts/release/guards.ts.`];
  if (now < new Date(end)) return [];
  return [`Node.js ${version} reached its end of life on ${end}. Put a supported version into .node-version.`];
}

/** @param runningIn the repository whose workflow wants to publish, if this is a workflow */
export function problemsOfPublishing(values: Owner, runningIn: string | undefined): string[] {
  const problems = problemsOfOwner(values);
  if (problems.length > 0 || !runningIn || runningIn === values.repository) return problems;
  return [`This is ${runningIn}, but ${ownerFile} names ${values.repository}. Correct the file, or unset PUBLISH.`];
}

type Advisory = Readonly<Record<'name' | 'title' | 'url' | 'severity', string>>;

/** A text in `via` names another vulnerable package, which has its own entry. */
type Vulnerabilities = Readonly<Record<string, { readonly via: readonly (Advisory | string)[] }>>;

function vulnerabilitiesIn(report: string): Vulnerabilities | undefined {
  try {
    return JSON.parse(report).vulnerabilities;
  } catch {
    return undefined;
  }
}

/** Runs `npm audit` in a project. An audit that cannot run is a problem too. */
export async function problemsOfAudit(
  project: string,
  accepted: Readonly<Record<string, unknown>>,
  env: NodeJS.ProcessEnv = process.env,
): Promise<string[]> {
  // The bundled packages are development dependencies. In offline mode, npm would report no advisories without asking.
  const parameters = ['audit', '--json', '--include=dev', '--include=optional', '--include=peer', '--offline=false'];
  // The exit code does not tell a finding from a failure.
  const [report, errors] = await new Promise<readonly [string, string]>((resolve) => {
    execFile(
      'npm',
      [...parameters, '--loglevel=warn'],
      { cwd: project, env, maxBuffer: 2 ** 26 },
      (error, stdout, stderr) => resolve([stdout, stderr || (error?.message ?? '')]),
    );
  });
  const vulnerabilities = vulnerabilitiesIn(report);
  if (!vulnerabilities) return [`npm audit gave no report. Use a registry that supports audits.\n${errors.trim()}`];
  const problems = Object.values(vulnerabilities)
    .flatMap(({ via }) => via.filter((cause) => typeof cause !== 'string'))
    .filter(({ severity }) => severity === 'high' || severity === 'critical')
    .flatMap(({ name, title, url, severity }) => {
      const id = url.replace(/.*\//, '');
      const reason = accepted[id];
      if (typeof reason === 'string' && reason.trim() !== '') return [];
      return `${name} has the ${severity} advisory ${id} (${title}). Update the package, or accept the advisory with a reason in ${acceptedFile}.`;
    });
  return [...new Set(problems)];
}
