import { errorText } from '../../shared/base/text/error-text.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { hasNoAddress, noAddressKey, noAddressReasonKey } from '../../shared/replicated/consul/meta.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import { shownTarget } from '../../shared/replicated/secrets.ts';
import { readService } from '../services/definitions.ts';
import { inspectWithNetwork } from './addresses.ts';
import { ComposeNames } from './compose.ts';
import type { Engine, InspectedContainer } from './engine.ts';
import { containerName, type PlanContext, type PlannedService, planOf } from './plan.ts';

export interface ContainerReport {
  /** It ends with a line break. */
  readonly text: string;
  /** Whether the engine has responded, and no running container has a wrong label. */
  readonly works: boolean;
}

/** Describes for `--dry-run` what each container would register, or why it would not. */
export async function containerReport(engine: Engine, context: PlanContext): Promise<ContainerReport> {
  const { containers, problems } = await inspectAll(engine);
  const names = new ComposeNames(context.readsVariables);
  for (const container of containers) names.learn(container);
  const lines = containers.flatMap((container) => {
    const subject = `Container ${containerName(container)}`;
    if (!container.State.Running && !container.State.Paused) return `${subject} is skipped, because it does not run.`;
    const plan = planOf(container, { ...context, namesOf: names.namesOf });
    if (plan.kind === 'wrong') {
      problems.push(`${subject} cannot register. ${plan.problem}`);
      return [];
    }
    const notes = plan.withoutEffect?.length
      ? [`${subject} has settings without effect: ${plan.withoutEffect.join(', ')}.`]
      : [];
    if (plan.kind === 'skipped') return [`${subject} is skipped, because ${plan.reason}.`, ...notes];
    return [...plan.services.flatMap((each) => serviceLines(subject, each, context)), ...notes];
  });
  const text = [...lines, ...problems].map((line) => `${printable(line)}\n`).join('');
  return { text: text || 'The engine has no containers.\n', works: problems.length === 0 };
}

async function inspectAll(engine: Engine): Promise<{ containers: InspectedContainer[]; problems: string[] }> {
  const { signal } = new AbortController();
  const containers: InspectedContainer[] = [];
  const problems: string[] = [];
  const note = (prefix: string) => (error: unknown) => void problems.push(prefix + errorText(error));
  for (const { Id, Names } of (await engine.list(signal).catch(note(''))) ?? []) {
    const name = containerName({ Name: Names?.[0] ?? Id });
    const container = await inspectWithNetwork(engine, Id, signal).catch(note(`Container ${name} cannot register. `));
    if (container) containers.push(container);
  }
  return { containers: containers.sort((a, b) => (a.Name < b.Name ? -1 : 1)), problems };
}

function serviceLines(
  subject: string,
  { body, addressRule, addressProblem }: PlannedService,
  { nodeAddress }: PlanContext,
): string[] {
  const { service, checks } = readService(body, { isFromFile: false });
  const { name, port, tags, meta, others } = service;
  const host = service.address || nodeAddress;
  const place = hasNoAddress(meta) ? 'without an address in DNS' : `at ${port ? endpointText({ host, port }) : host}`;
  const ports = (others.Ports ?? []) as readonly { readonly Name: string; readonly Port: number }[];
  const details = {
    ports: ports.map(({ Name, Port }) => `${Name}=${Port}`),
    tags,
    metadata: Object.entries(meta).flatMap(([key, value]) =>
      [noAddressKey, noAddressReasonKey].includes(key) ? [] : `${key}=${value}`,
    ),
    checks: checks.map(({ options }) => shownTarget(options.target)),
    problem: addressProblem ? [addressProblem] : [],
  };
  return [
    `${subject} registers ${name} ${place} (${addressRule}).`,
    ...Object.entries(details).flatMap(([title, items]) => (items.length > 0 ? `  ${title}: ${items.join(' ')}` : [])),
  ];
}
