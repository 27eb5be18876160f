import { nodeProblemText } from '../../../shared/model/nodes/node-problems.ts';
import { allNodes } from '../../../shared/model/nodes/node-records.ts';
import type { Overview } from '../../../shared/model/overview.ts';
import { maxLimit } from '../../../shared/model/queries/query-parameters.ts';
import { nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type InstanceRecord } from '../../../shared/replicated/records.ts';
import { chosenFilter, environment, useOverview } from '../../live/environment.ts';
import { useView } from '../../live/use-view.ts';
import { CheckText, worstCheck } from '../../parts/checks.tsx';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { Icon } from '../../parts/icon.tsx';
import { compareNaturally } from '../../parts/lists/natural-order.ts';
import { count, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import { type NodeWithVerdict, shownNodes } from './node-words.ts';
import './nodes.css';

/** The page shows so many nodes, and as many unhealthy nodes before them. The search finds the others. */
const maxShown = 200;

const ranks: Readonly<Record<NodeWithVerdict['colour'], number>> = { bad: 0, warn: 1, soft: 2, '': 3 };

/** A node has no environment, so production lists all nodes. Another environment lists the nodes of its instances. */
const NodesPage: PageComponent = () =>
  environment.value === assumedEnvironment ? <AllNodes /> : <NodesOfEnvironment />;
export default NodesPage;

function AllNodes() {
  const agents = { ...allNodes, limit: maxShown };
  const { value: overview } = useOverview();
  const { value: all, error } = useView('list', [agents]);
  const { value: unhealthy } = useView(
    'list',
    all && all.total > maxShown ? [{ ...agents, status: 'unhealthy' }] : null,
  );
  if (error) return <Failure error={error} />;
  if (!all || !overview) return <Loading />;
  const records = new Map([...(unhealthy?.instances ?? []), ...all.instances].map((each) => [each.id, each]));
  const nodes = worstFirst([...records.values()], overview);
  if (nodes.length === 0) {
    return (
      <PageTitle headline="No node is registered.">
        A node is a machine that runs <code>chora-manifest agent</code>, or an external node from Consul's catalog API.
      </PageTitle>
    );
  }
  const { node_problems = [], node_problems_total: troubled = 0, drained_nodes_total: drained = 0 } = overview;
  const unlisted = node_problems.filter(({ node }) => nodes.every(({ name }) => name !== node));
  return (
    <div class="nodes">
      <PageTitle showsAge headline={<Headline troubled={troubled} />}>
        {counted(all.total, 'node')}
        {drained > 0 && `, ${count(drained)} drained`}.
        {all.total > nodes.length && ` The table has ${count(nodes.length)}. Use the search to find another node.`}
      </PageTitle>
      {unlisted.map((problem) => (
        <p key={`${problem.node} ${problem.kind} ${problem.claimed_from}`} class="links">
          <a href={linkTo('nodes', problem.node)}>{problem.node}</a>: <bdi>{nodeProblemText(problem)}</bdi>
        </p>
      ))}
      <Table nodes={nodes} />
    </div>
  );
}

function NodesOfEnvironment() {
  const { value: overview } = useOverview();
  const { value: all, error } = useView('list', [{ ...allNodes, limit: maxLimit }]);
  const { value: hosted, error: hostedError } = useView('list', [{ ...chosenFilter.value, limit: maxLimit }]);
  const failure = error ?? hostedError;
  if (failure) return <Failure error={failure} />;
  if (!all || !hosted || !overview) return <Loading />;
  const names = new Set(hosted.instances.map(nodeNameOf));
  const nodes = worstFirst(all.instances, overview).filter(({ name }) => names.has(name));
  const troubled = nodes.filter(({ problems, status }) => problems.length > 0 || status === 'unhealthy').length;
  const isPartial = all.next !== null || hosted.next !== null;
  return (
    <div class="nodes">
      <PageTitle
        showsAge
        headline={<Headline troubled={troubled} where={isPartial ? ' in this list' : ` in ${environment.value}`} />}
      >
        {counted(nodes.length, 'node')} with an instance in {environment.value}.
        {isPartial && ` The page has read only the first ${count(maxLimit)} nodes and instances.`} See{' '}
        <a href={linkTo('nodes', null, { environment: assumedEnvironment })}>all nodes</a>.
      </PageTitle>
      {nodes.length > 0 && <Table nodes={nodes} />}
    </div>
  );
}

function worstFirst(records: readonly InstanceRecord[], overview: Overview): NodeWithVerdict[] {
  return shownNodes(records, overview).sort(
    (one, other) => ranks[one.colour] - ranks[other.colour] || compareNaturally(one.name, other.name),
  );
}

function Failure({ error }: { readonly error: { readonly message: string } }) {
  return <h1>{`Cannot show the nodes: ${error.message}`}</h1>;
}

function Headline({ troubled, where = '' }: { readonly troubled: number; readonly where?: string }) {
  return (
    <span class={troubled > 0 ? 'warn' : ''}>
      {troubled > 0 ? counted(troubled, 'node') : 'No node'}
      {where} {troubled > 1 ? 'need' : 'needs'} attention.
    </span>
  );
}

function Table({ nodes }: { readonly nodes: readonly NodeWithVerdict[] }) {
  return (
    <table aria-label="Nodes">
      <thead>
        <tr>
          <th>Node</th>
          <th class="wide">Address</th>
          <th>State</th>
          <th class="wide number">Agent</th>
        </tr>
      </thead>
      <tbody>
        {nodes.map((node) => (
          <Row key={node.record.id} node={node} />
        ))}
      </tbody>
    </table>
  );
}

function Row({ node }: { readonly node: NodeWithVerdict }) {
  const { name, address, version, record, problems, icon, text, colour } = node;
  const check = worstCheck(record);
  const cause =
    problems.map(nodeProblemText).join('; ') ||
    (check && check.status !== 'passing' && <CheckText check={check} of={record} />);
  return (
    <tr>
      <td>
        <Icon name={icon} isNamed={false} />
        <a href={linkTo('nodes', name)}>
          <b>{name}</b>
        </a>
      </td>
      <td class="wide mono">{address}</td>
      <td>
        <span class={colour}>{text}</span>
        {cause && ': '}
        <bdi>{cause}</bdi>
      </td>
      <td class="wide number">{node.external ? 'none' : version}</td>
    </tr>
  );
}
