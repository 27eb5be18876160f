import { nodeProblemText } from '../../../shared/model/nodes/node-problems.ts';
import { allNodes } from '../../../shared/model/nodes/node-records.ts';
import type { Overview } from '../../../shared/model/overview.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { useView } from '../../live/use-view.ts';
import { CheckText, worstCheck } from '../../parts/checks.tsx';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { Icon } from '../../parts/icon.tsx';
import { compareNaturally } from '../../parts/lists/natural-order.ts';
import { count, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import { type NodeWithVerdict, shownNodes } from './node-words.ts';
import './nodes.css';

/** The page shows so many nodes, and as many unhealthy nodes before them. The search finds the others. */
const maxShown = 200;

const ranks: Readonly<Record<NodeWithVerdict['colour'], number>> = { bad: 0, warn: 1, soft: 2, '': 3 };

export default function NodesPage() {
  const agents = { ...allNodes, limit: maxShown };
  const { value: overview } = useView('overview', []);
  const { value: all, error } = useView('list', [agents]);
  const { value: unhealthy } = useView(
    'list',
    all && all.total > maxShown ? [{ ...agents, status: 'unhealthy' }] : null,
  );
  if (error) return <h1>{`Cannot show the nodes: ${error.message}`}</h1>;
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

function worstFirst(records: readonly InstanceRecord[], overview: Overview): NodeWithVerdict[] {
  return shownNodes(records, overview).sort(
    (one, other) => ranks[one.colour] - ranks[other.colour] || compareNaturally(one.name, other.name),
  );
}

function Headline({ troubled }: { readonly troubled: number }) {
  return (
    <span class={troubled > 0 ? 'warn' : ''}>
      {troubled > 0 ? counted(troubled, 'node') : 'No node'} {troubled > 1 ? 'need' : 'needs'} attention.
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
