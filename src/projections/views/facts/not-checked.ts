import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { noneDeclared, notChecked } from '../../../shared/model/checks/not-checked.ts';
import { addCheckAdvice } from '../../../shared/model/checks/not-checked-texts.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { instanceLabel } from '../../../shared/replicated/nodes/instance-names.ts';
import { isRowNotChecked } from '../verdict/not-checked.ts';
import { subjectOf } from '../why/sentences.ts';
import { aboutInstances, type FoundFact, type Scene } from './scene.ts';

/** Names the serving instances that nothing checks, and says so if they declare no dependencies either. */
export function* findingNotChecked({ listed, verdict, covers }: Scene): Sliced<FoundFact[]> {
  const ids: string[] = [];
  const labels: string[] = [];
  let hasDependencies = false;
  for (const row of verdict.not_checked ? (listed?.headers() ?? []) : []) {
    if (slice.isOver()) yield;
    const { registration } = row;
    const { name, id, metadata } = registration;
    if (!covers(metadata.environment)) continue;
    hasDependencies ||= Boolean(metadata.dependencies?.length);
    if (!isServing(row) || !isRowNotChecked(registration)) continue;
    ids.push(id);
    labels.push(instanceLabel({ name, id, metadata: registration.locate().metadata }));
  }
  const [subject] = labels.sort();
  if (subject === undefined) return [];
  const effect =
    labels.length > 1
      ? `are ${notChecked}, so the registry cannot tell whether their processes run`
      : `is ${notChecked}, so the registry cannot tell whether its process runs`;
  const dependencies = hasDependencies ? '' : ` Dependencies: ${noneDeclared}.`;
  const text = `${subjectOf(labels)} ${effect}. ${addCheckAdvice}${dependencies}`;
  return [{ kind: 'not_checked', subject, text, ...aboutInstances(ids) }];
}
