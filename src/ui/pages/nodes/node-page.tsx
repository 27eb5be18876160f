import { nodeProblemAdvice, nodeProblemText } from '../../../shared/model/nodes/node-problems.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { oneOfEachProcess } from '../../../shared/replicated/drains/processes.ts';
import { allEnvironments } from '../../../shared/replicated/environment-names.ts';
import { isNodeInstance, nodeKey, standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import { useView } from '../../live/use-view.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle, verdictHeadline } from '../../parts/frame/page-title.tsx';
import { ChangeList } from '../../parts/lists/change-list.tsx';
import { reportText } from '../../parts/report-text.tsx';
import { capitalised, count, counted } from '../../parts/words.ts';
import { linkTo } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import { NodeDrain } from './node-drain.tsx';
import { NodeChecks, NodeServices } from './node-sections.tsx';
import { shownNodes } from './node-words.ts';
import './nodes.css';

const maxInstances = 1_000;
const shownChanges = 10;

const NodePage: PageComponent = ({ subject }) => <Node key={subject} name={subject ?? ''} />;
export default NodePage;

/** The page of one machine, with its services, its checks and its changes. */
function Node({ name }: { readonly name: string }) {
  const metadata = { [nodeKey]: name };
  const { value: hosted, error } = useView('list', [{ metadata, limit: maxInstances }]);
  const { value: overview } = useView('overview', []);
  const history = useView('history', [{ metadata, include_environment: allEnvironments, grouped: true }]);
  if (error) return <h1>{`Cannot show the node ${name}: ${error.message}`}</h1>;
  if (!hosted || !overview) return <Loading />;
  const [node] = shownNodes(hosted.instances, overview);
  const changes = !!history.value?.changes.length && <ChangeList view={history} limit={shownChanges} />;
  if (!node) {
    return (
      <>
        <Unregistered name={name} />
        {changes}
      </>
    );
  }
  const instances = hosted.instances.filter((each) => !isNodeInstance(each));
  const own = oneOfEachProcess(instances);
  const drain = overview.drained_nodes?.find((each) => each.node === name);
  const facts = [
    node.address,
    node.external ? 'external' : `agent ${node.version}`,
    ...Object.entries(node.meta).map((pair) => pair.join('=')),
  ];
  return (
    <div class="nodes">
      <PageTitle showsAge headline={verdictHeadline(`Node ${name}`, node)}>
        {own.length > 0 && `${count(own.filter(isServing).length)} of ${counted(own.length, 'instance')} serving. `}
        {node.problems.map((problem, i) => (
          <bdi key={i}>{`${capitalised(nodeProblemText(problem))}${nodeProblemAdvice(problem) || '.'} `}</bdi>
        ))}
        {drain && <bdi>The node is {reportText(drain)}.</bdi>}
      </PageTitle>
      <p class="soft">{facts.map((fact, i) => [i > 0 && ' · ', <bdi key={i}>{fact}</bdi>])}</p>
      <NodeDrain node={node} instances={instances} />
      <div class="columns">
        <div>
          <NodeServices node={node} instances={own} />
          <NodeChecks node={node} />
        </div>
        <div>{changes}</div>
      </div>
    </div>
  );
}

/** The filter on metadata needs the exact name, so the search finds a node whose name has another letter case. */
function Unregistered({ name }: { readonly name: string }) {
  const { value: hits } = useView('search', [{ text: name, limit: 100 }]);
  const other = hits?.find(
    ({ service, match }) => standsForNodes(service) && match !== name && match.toLowerCase() === name.toLowerCase(),
  );
  return (
    <PageTitle headline={`No node has the name ${name}.`}>
      See <a href={linkTo('nodes', other?.match)}>{other ? `the node ${other.match}` : 'all nodes'}</a>.
    </PageTitle>
  );
}
