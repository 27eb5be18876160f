import type { ComponentChildren } from 'preact';
import { useRef, useState } from 'preact/hooks';
import { noneDeclared } from '../../../shared/model/checks/not-checked.ts';
import { type DependencyGraph, type RelatedService, related } from '../../../shared/model/dependencies.ts';
import { minUpProblem } from '../../../shared/model/drains/minimum-texts.ts';
import type { HistoryPage } from '../../../shared/model/history.ts';
import type { Problem } from '../../../shared/model/overview.ts';
import { xdsObstacleOf } from '../../../shared/model/xds/endpoint.ts';
import { instanceLabel } from '../../../shared/replicated/nodes/instance-names.ts';
import { assumedEnvironment, type InstanceRecord } from '../../../shared/replicated/records.ts';
import { toolCountIn } from '../../../shared/search/listed-tools.ts';
import { useShownGraph } from '../../graph/use-shown-graph.ts';
import {
  chosenFilter,
  environment,
  lookupFilter,
  useCatalog,
  useHistory,
  useOverview,
} from '../../live/environment.ts';
import { respondingUrl } from '../../live/freshness.ts';
import { useView } from '../../live/use-view.ts';
import { Commands } from '../../parts/commands.tsx';
import { Loading } from '../../parts/frame/loading.tsx';
import { Icon } from '../../parts/icon.tsx';
import { ChangeList } from '../../parts/lists/change-list.tsx';
import { useWholeList } from '../../parts/lists/whole-list.ts';
import { onDemand } from '../../parts/on-demand.tsx';
import { isFromElsewhere, shownVerdict, verdictOfService } from '../../parts/shown-verdict.ts';
import { byDistance, useSources } from '../../parts/sources.ts';
import { Since } from '../../parts/time.tsx';
import { count, counted } from '../../parts/words.ts';
import { linkTo, type PageRoute } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import type { Action } from './actions/actions.ts';
import { useConsulEntries } from './consul-entries.ts';
import { DnsName } from './dns-name.tsx';
import { Headline } from './headline.tsx';
import { Facts } from './metadata-line.tsx';
import { commandsFor } from './service-commands.ts';
import { Instances } from './service-instances.tsx';
import { ServingChart } from './serving-chart.tsx';
import type { WhyProps } from './why.tsx';
import './service.css';

const ActionDialog = onDemand(
  async () => (await import('./actions/action-dialog.tsx')).ActionDialog,
  null,
  'The dialog could not be loaded. Reload the page, and try again.',
);
const ConsulFacts = onDemand(async () => (await import('./consul-facts.tsx')).ConsulFacts);
const CopiesIn = onDemand(async () => (await import('./copies.tsx')).CopiesIn);
const Expectation = onDemand(async () => (await import('./expectation.tsx')).Expectation);
const Leaders = onDemand(async () => (await import('./leaders.tsx')).Leaders);
const GoneInstance = onDemand(async () => (await import('./gone-instance.tsx')).GoneInstance);
const McpTools = onDemand(async () => (await import('./mcp-tools.tsx')).McpTools);
const Unregistered = onDemand(async () => (await import('./unregistered.tsx')).Unregistered, <Loading />);
const XdsAddress = onDemand(async () => (await import('./xds-address.tsx')).XdsAddress);
const Why = onDemand(async () => (await import('./why.tsx')).Why);

/** Heartbeats do not change the revision, so the page reads the instances again at this interval. */
const heartbeatsEveryMs = 2_000;

/** Watchers come and go without a new revision, so the page reads them again at this interval. */
const watchersEveryMs = 5_000;

const shownChanges = 10;

/** The lists of dependencies, dependents and watchers first show this many entries. */
const shownRelated = 12;

interface ServiceProps {
  readonly name: string;
  readonly query: PageRoute['query'];
}

const ServicePage: PageComponent = ({ subject, query }) => <Service key={subject} name={subject ?? ''} query={query} />;
export default ServicePage;

/** The page of one service, with its instances, changes, dependencies and watchers. */
function Service({ name, query }: ServiceProps) {
  const { value: instances, error } = useView('getInstances', [name, chosenFilter.value], heartbeatsEveryMs);
  const { value: catalog } = useCatalog({ services: [name] });
  const { value: overview } = useOverview();
  const history = useHistory({ services: [name], grouped: true });
  const [last] = history.value?.changes ?? [];
  const graph = useShownGraph(catalog?.services.length === 0 ? last?.record : undefined);
  const consul = useConsulEntries(name, instances);
  const [action, setAction] = useState<Action | null>(null);
  const { value: explanation } = useView('why', [{ service: name, environment: environment.value }]);
  if (error) return <h1>{`Cannot show ${name}: ${error.message}`}</h1>;
  if (!instances || !catalog || !overview) return <Loading />;
  const [summary] = catalog.services;
  const { instance } = query;
  const gone = instance && instances.every(({ id }) => id !== instance) && (
    <GoneInstance service={name} id={instance} />
  );
  const changes = (
    <ChangeList view={history} limit={shownChanges} service={name} footer={noChanges}>
      <a class="action" href={linkTo('timeline', null, { service: name })}>
        All
      </a>
    </ChangeList>
  );
  const problem = overview.problems.find(({ service }) => service === name);
  const why = explanation && <Findings explanation={explanation} problem={problem} />;
  const expectation = explanation?.verdict && !isFromElsewhere(explanation.verdict, environment.value) && (
    <Expectation
      name={name}
      verdict={{ ...explanation.verdict, environment: environment.value }}
      facts={explanation.current_facts ?? []}
      isListed={summary !== undefined}
    />
  );
  // The dialog has a key, so that it stays open when the removal of the last instance replaces the rest of the page.
  const dialog = action?.instance.name === name && (
    <ActionDialog key="action" action={action} instances={instances} graph={graph} onClose={() => setAction(null)} />
  );
  if (!summary) {
    return (
      <>
        <Unregistered name={name} problem={problem} explanation={explanation} history={history.value} />
        {gone}
        {why}
        {dialog}
        <div class="columns">
          <div>
            <Copies name={name} />
            {changes}
          </div>
          <div>
            {last && <ServingChart name={name} instances={instances} verdict={problem?.verdict} />}
            {(last || problem) && expectation}
            <Dependencies name={name} isKnown={last !== undefined} graph={graph} />
          </div>
        </div>
      </>
    );
  }
  return (
    <>
      <Headline summary={summary} problem={problem} graph={graph} />
      <Facts instances={instances} />
      <InvalidMinimum instances={instances} />
      {explanation?.leaders && <Leaders leaders={explanation.leaders} />}
      {gone}
      {why}
      {dialog}
      <div class="columns">
        <div>
          <Instances
            service={name}
            instances={instances}
            versionCounts={summary.version_counts}
            nextRemovalAt={problem?.removal_at ?? null}
            failing={problem?.kind === 'flapping' ? problem.affected : []}
            verdict={summary.verdict}
            open={instance}
            onAction={setAction}
          />
          <Copies name={name} />
          {instances.some(({ metadata }) => toolCountIn(metadata) > 0) && <McpTools instances={instances} />}
          {changes}
        </div>
        <div>
          <ServingChart name={name} instances={instances} verdict={summary.verdict} />
          {expectation}
          <Commands
            title="Connect"
            programs={commandsFor(respondingUrl.value, name, instances, lookupFilter.value.environment)}
          >
            <EnvironmentNote />
            <DnsName name={name} instances={instances} consul={consul} />
            {instances.some(({ interfaces }) => xdsObstacleOf(interfaces) !== 'no_interface') && (
              <XdsAddress name={name} instances={instances} consul={consul} />
            )}
          </Commands>
          {consul.length > 0 && <ConsulFacts entries={consul} isSynced={instances.every(({ source }) => source)} />}
          <Dependencies name={name} isKnown graph={graph} />
          <Watchers name={name} />
        </div>
      </div>
    </>
  );
}

function Findings({ explanation, problem }: WhyProps) {
  const { current_facts: facts, began_at, ended_at, cause } = explanation;
  const hasFindings = problem || facts || began_at || ended_at || cause;
  return hasFindings ? <Why explanation={explanation} problem={problem} /> : null;
}

function noChanges({ changes, searched_back_to }: HistoryPage) {
  if (changes.length > 0) return null;
  return (
    <p class="soft none">
      No changes in the last <Since time={searched_back_to} />.
    </p>
  );
}

function Copies({ name }: { readonly name: string }) {
  const regions = useSources().filter(({ remote }) => remote);
  // A cluster without peer regions does not read the instances a second time.
  return regions.length > 0 ? <CopiesIn name={name} regions={regions.sort(byDistance)} /> : null;
}

/** Consul's API has no warnings, so its users learn of this mistake only here and from `get`. */
function InvalidMinimum({ instances }: { readonly instances: readonly InstanceRecord[] }) {
  const found = instances.find(({ metadata }) => minUpProblem(metadata));
  return found ? <p class="warn">{`${instanceLabel(found)}: ${minUpProblem(found.metadata)}`}</p> : null;
}

function EnvironmentNote() {
  if (environment.value === assumedEnvironment) return null;
  return (
    <p class="soft">
      A client calls its own environment. To reach these instances, set{' '}
      <code>MANIFEST_ENVIRONMENT={environment.value}</code> for it.
    </p>
  );
}

interface DependenciesProps {
  readonly name: string;
  /** This is false if the registry has never seen the service, so that its dependencies are unknown. */
  readonly isKnown: boolean;
  readonly graph: DependencyGraph | null;
}

function Dependencies({ name, isKnown, graph }: DependenciesProps) {
  if (!graph) return null;
  const needs = related(graph, name, 'dependencies', false);
  const neededBy = related(graph, name, 'dependents', true);
  const direct = neededBy.filter((service) => service.direct);
  const indirect = neededBy.length - direct.length;
  return (
    <section>
      <div class="heading">
        <h2>Dependencies</h2>
        <a class="action" href={linkTo('graph', name)}>
          Graph
        </a>
      </div>
      <div class="related">
        {isKnown && <Related title="Needs" services={needs} />}
        <Related title="Needed by" services={direct}>
          {indirect > 0 && (
            <li>
              <a class="soft" href={linkTo('graph', name)}>
                and {count(indirect)} indirectly
              </a>
            </li>
          )}
        </Related>
      </div>
    </section>
  );
}

interface RelatedProps {
  readonly title: string;
  readonly services: readonly RelatedService[];
  readonly children?: ComponentChildren;
}

function Related({ title, services, children }: RelatedProps) {
  const { value: overview } = useOverview();
  const problemOf = (name: string) => overview?.problems.find(({ service }) => service === name);
  const list = useRef<HTMLUListElement>(null);
  const [isWhole, showWhole] = useWholeList(list, shownRelated);
  const hidden = isWhole ? 0 : Math.max(0, services.length - shownRelated);
  return (
    <div>
      <h3 class="soft">{title}</h3>
      <ul ref={list}>
        {services.length === 0 && <li>{noneDeclared}</li>}
        {services.slice(0, services.length - hidden).map((service) => (
          <RelatedItem key={service.name} service={service} problem={problemOf(service.name)} />
        ))}
        {hidden > 0 && (
          <li>
            <button type="button" class="action" onClick={showWhole}>
              Show {count(hidden)} more
            </button>
          </li>
        )}
        {children}
      </ul>
    </div>
  );
}

interface RelatedItemProps {
  readonly service: RelatedService;
  readonly problem: Problem | undefined;
}

function RelatedItem({ service, problem }: RelatedItemProps) {
  const verdict = verdictOfService(service, problem);
  const { icon, text, colour } = shownVerdict(verdict);
  const isLent = isFromElsewhere(verdict, environment.value);
  return (
    <li>
      <Icon name={icon} label={isLent ? `${text} in ${verdict.environment}` : text} />
      <a class={colour === 'bad' ? colour : ''} href={linkTo('services', service.name)}>
        {service.name}
      </a>
      {/* No icon can name a region or an environment. Screen readers get these words from the icon's label. */}
      {(verdict.region || isLent) && (
        <span class="soft" aria-hidden="true">
          {isLent ? `in ${verdict.environment}` : text}
        </span>
      )}
    </li>
  );
}

/** Lists the clients that watch this service. Each member knows only its own watchers, so all members are asked. */
function Watchers({ name }: { readonly name: string }) {
  const { value: found } = useView('watchersAtMembers', [name], watchersEveryMs);
  const { value: status } = useView('status', []);
  if (!found || !status) return null;
  const watchers = found.watchers.toSorted((one, other) => Date.parse(one.since) - Date.parse(other.since));
  const members = status.members.length;
  const hidden = watchers.length - shownRelated;
  const withXds = watchers.filter(({ kind }) => kind === 'xds').length;
  return (
    <section>
      <div class="heading">
        <h2>Watchers</h2>
        <span class="soft">
          {watchers.length > 0 ? counted(watchers.length, 'client') : 'none'}
          {withXds > 0 && ` (${count(withXds)} with xDS)`}
          {found.members < members && ` at ${found.members} of ${members} members`}
        </span>
      </div>
      <ul class="watchers">
        {watchers.slice(0, shownRelated).map(({ client, member, since, kind, agent }, i) => (
          <li key={i}>
            <span class="mono">{client}</span>
            <span class="soft">
              {kind === 'xds' && 'xDS '}at {member} for <Since time={since} />
            </span>
            {agent && <bdi class="soft agent">{agent}</bdi>}
          </li>
        ))}
        {hidden > 0 && <li class="soft">and {count(hidden)} more</li>}
      </ul>
    </section>
  );
}
