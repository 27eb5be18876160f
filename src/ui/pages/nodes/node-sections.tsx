import { isNotChecked, notChecked } from '../../../shared/model/checks/not-checked.ts';
import { isPresumed } from '../../../shared/model/presumptions.ts';
import type { ServiceSummary } from '../../../shared/model/service.ts';
import type { CheckStatus } from '../../../shared/replicated/checks/checks.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { agentCheckId } from '../../../shared/replicated/nodes/nodes.ts';
import type { Environment, InstanceRecord } from '../../../shared/replicated/records.ts';
import { hasChoice } from '../../live/environment.ts';
import { useView } from '../../live/use-view.ts';
import { CheckText } from '../../parts/checks.tsx';
import { Icon, type IconName } from '../../parts/icon.tsx';
import { addressOf } from '../../parts/lists/change-row.tsx';
import { shareText, shownCalls, shownVerdict, verdictOfService } from '../../parts/shown-verdict.ts';
import { Since } from '../../parts/time.tsx';
import { linkTo } from '../../route.ts';
import { byEnvironment, serviceNamesOf } from './node-effects.ts';
import type { NodeWithVerdict } from './node-words.ts';

export interface NodeProps {
  readonly node: NodeWithVerdict;
  /** The instances of the node's services. */
  readonly instances: readonly InstanceRecord[];
}

/** A machine can serve several environments, so each of them gets a table. */
export function NodeServices({ node, instances }: NodeProps) {
  if (instances.length === 0) return <p class="soft none">The node has no service.</p>;
  return byEnvironment(instances).map(([environment, own]) => (
    <ServicesIn key={environment} environment={environment} node={node} instances={own} />
  ));
}

/** Shows each instance beside the verdict on its whole service, which tells a broken machine from a broken service. */
function ServicesIn({ environment, node, instances }: NodeProps & { readonly environment: Environment }) {
  const { value: catalog } = useView('catalog', [{ services: serviceNamesOf(instances), environment }]);
  const title = hasChoice.value ? `Services in ${environment}` : 'Services';
  return (
    <section>
      <div class="heading">
        <h2>{title}</h2>
      </div>
      <table aria-label={title}>
        <thead>
          <tr>
            <th>Service</th>
            <th>On this node</th>
            <th class="number">Whole service</th>
          </tr>
        </thead>
        <tbody>
          {instances.map((instance) => (
            <ServiceRow
              key={`${instance.name}/${instance.id}`}
              node={node}
              instance={instance}
              summary={catalog?.services.find(({ name }) => name === instance.name)}
            />
          ))}
        </tbody>
      </table>
    </section>
  );
}

interface ServiceRowProps {
  readonly node: NodeWithVerdict;
  readonly instance: InstanceRecord;
  readonly summary: ServiceSummary | undefined;
}

function ServiceRow({ node, instance, summary }: ServiceRowProps) {
  const { name, id, status, draining, interfaces, checks = [] } = instance;
  // Each instance repeats the checks of its node, which have a section of their own.
  const own = checks.filter((check) => !node.record.checks?.some((each) => each.id === check.id));
  const verdict = summary && shownVerdict(verdictOfService(summary));
  const calls = shownCalls(instance, summary?.verdict);
  const checked = isNotChecked(instance) ? notChecked : 'serving';
  const serving = isPresumed(instance) ? 'unknown, keeps its traffic' : checked;
  const obstacles = [draining && 'draining', status !== 'up' && status].filter(Boolean);
  return (
    <tr>
      <td>
        <Icon name={calls?.icon ?? (draining && status === 'up' ? 'draining' : status)} isNamed={false} />
        <a href={linkTo('services', name, { instance: id })}>
          <b>{name}</b>
        </a>
        <p class="wide mono soft">{addressOf(interfaces)}</p>
      </td>
      <td>
        <p class={status === 'unhealthy' ? 'warn' : calls?.colour}>
          {isServing(instance) ? (calls?.text ?? serving) : obstacles.join(', ')}
        </p>
        {/* A silent agent reports no results, so its last ones say nothing about the present. */}
        {(node.isSilent ? [] : own).map((check) => (
          <p key={check.id} class={check.status === 'passing' ? 'soft' : ''}>
            <CheckText check={check} of={instance} />
          </p>
        ))}
      </td>
      <td class="number">
        <p class={verdict?.colour}>{verdict?.text}</p>
        {summary && <p class="soft">{shareText(summary)}</p>}
      </td>
    </tr>
  );
}

const checkIcons: Readonly<Record<CheckStatus, IconName>> = {
  passing: 'up',
  warning: 'degraded',
  critical: 'down',
  unknown: 'unknown',
};

export function NodeChecks({ node: { record, isSilent } }: Pick<NodeProps, 'node'>) {
  return (
    <section>
      <div class="heading">
        <h2>Checks of the node</h2>
      </div>
      <table aria-label="Checks of the node">
        <thead>
          <tr>
            <th>Check</th>
            <th>Result</th>
            <th class="number">Since</th>
          </tr>
        </thead>
        <tbody>
          {record.checks?.map(({ id, status, output, since }) => {
            const isOutdated = isSilent && id !== agentCheckId;
            return (
              <tr key={id}>
                <td>
                  <Icon name={isOutdated ? 'unknown' : checkIcons[status]} isNamed={false} />
                  <bdi>{id === agentCheckId ? 'heartbeats' : id}</bdi>
                </td>
                <td class={isOutdated ? 'soft' : ''}>
                  {isOutdated && 'last reported as '}
                  {status}
                  {output && ': '}
                  <bdi>{output}</bdi>
                </td>
                <td class="number">
                  <Since time={since} />
                </td>
              </tr>
            );
          })}
        </tbody>
      </table>
    </section>
  );
}
