import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { punctuateList } from '../../../shared/base/text/formats.ts';
import type { DependencyGraph, RelatedService } from '../../../shared/model/dependencies.ts';
import type { Problem } from '../../../shared/model/overview.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { Diagram } from '../../graph/diagram.tsx';
import { type Drawing, serviceHeight } from '../../graph/drawing.ts';
import { ServiceLink } from '../../graph/service-link.tsx';
import {
  absentByVerdict,
  drawingOf,
  type GraphService,
  mostNeeded,
  type OutageImpact,
  outageOf,
  servicesOf,
} from '../../graph/shown-graph.ts';
import { useLayout } from '../../graph/use-layout.ts';
import { useShownGraph } from '../../graph/use-shown-graph.ts';
import { environment, inEnvironment, useOverview } from '../../live/environment.ts';
import { Loading } from '../../parts/frame/loading.tsx';
import { PageTitle } from '../../parts/frame/page-title.tsx';
import { useNaturalOrder } from '../../parts/lists/natural-order.ts';
import { usePointer } from '../../parts/lists/pointer.ts';
import { useWholeList } from '../../parts/lists/whole-list.ts';
import { hasOutages, Outages } from '../../parts/outages.tsx';
import { classOfName } from '../../parts/short-name.tsx';
import { count, counted } from '../../parts/words.ts';
import { linkTo, route } from '../../route.ts';
import type { PageComponent } from '../page.ts';
import { PreviewHeadline } from './preview-headline.tsx';
import './graph.css';

/**
 * A diagram of more services than this has too many lines to read. It then shows only the services that are related to
 * the selected service, unless the user asks for all.
 */
const manyServices = 100;

/** If there is no diagram, the page suggests this many of the services with the most dependents as a starting point. */
const maxMostNeeded = 3;

/**
 * A start-up step first lists this many services, plus every service that is not up. Rendering thousands would block
 * input for seconds.
 */
const shownInStep = 100;

const shownCycles = 5;

/** A sentence lists about this many names, and counts the rest. */
const maxNames = 8;

const GraphPage: PageComponent = ({ subject, query }) => {
  const graph = useShownGraph();
  const { value: overview } = useOverview();
  if (!graph) return <Loading />;
  if (graph.services.length === 0) return <h1>No services are registered{inEnvironment.value} yet.</h1>;
  return <Graph graph={graph} problems={overview?.problems ?? []} subject={subject} query={query} />;
};
export default GraphPage;

interface GraphProps {
  readonly graph: DependencyGraph;
  readonly problems: readonly Problem[];
  readonly subject: string | null;
  readonly query: Readonly<Record<string, string>>;
}

function Graph({ graph, problems, subject, query }: GraphProps) {
  const [pointed, setPointed] = useState<string | null>(null);
  // The layout is frozen while the pointer is on a service. If the services moved, a click could open the wrong one.
  const { isPointed, onPointerMove, onPointerLeave } = usePointer();
  const point = (name: string | null) => {
    setPointed(name);
    if (name === null) onPointerLeave();
    else onPointerMove();
  };
  const services = useMemo(() => servicesOf(graph, problems, environment.value), [graph, problems]);
  const names = useMemo(() => graph.startup_order.flat().sort(), [graph.startup_order]);
  const selected = subject !== null && services.has(subject) ? subject : null;
  const selectedOutage = useMemo(() => (selected ? outageOf(graph, selected) : null), [graph, selected]);
  const outage = useMemo(
    () => (pointed && services.has(pointed) ? outageOf(graph, pointed) : selectedOutage),
    [graph, pointed, selectedOutage],
  );
  const shows = query.show ?? (services.size > manyServices ? 'related' : 'all');
  const isShown = (name: string) => shows === 'all' || !selectedOutage || isRelated(name, selectedOutage);
  const hasDiagram = shows === 'all' || selectedOutage !== null;
  const drawing = hasDiagram ? drawingOf(graph, isShown) : null;
  const drawn = useLayout(drawing, isPointed, shows === 'all' ? null : selected);
  // Reset the pointed service when the diagram is replaced, because the browser sends no `pointerleave` in that case.
  useLayoutEffect(() => point(null), [subject, drawn === null]);
  const text = useRef<HTMLParagraphElement>(null);
  useLayoutEffect(() => {
    // Scroll the description of the outage into view. The user may have clicked in the list of steps, far below it.
    text.current?.scrollIntoView({ block: 'nearest' });
    // A keyboard user continues from the selected service, so that service must stay visible.
    document.querySelector('.startup :focus-visible')?.scrollIntoView({ block: 'nearest' });
  }, [subject]);
  return (
    <>
      {isPreview(environment.value) ? (
        <PreviewHeadline preview={environment.value} shown={services} />
      ) : (
        <Headline graph={graph} problems={problems} shown={services} />
      )}
      <div class="outage">
        <p class="links" aria-live="polite" ref={text}>
          {outage ? (
            <OutageText
              outage={outage}
              isMissing={services.get(outage.name)?.isAbsent ?? false}
              problem={problems.find(({ service }) => service === outage.name)}
            />
          ) : subject === null ? (
            <>
              Select a service to see what breaks without it.
              {!drawing && graph.edges.length > 0 && (
                <>
                  {' '}
                  Most needed: <Names names={mostNeeded(graph).slice(0, maxMostNeeded)} />.
                </>
              )}
            </>
          ) : (
            <Unknown name={subject} services={names} />
          )}
        </p>
        <Tools names={names} subject={subject} selected={selected} shows={shows} />
      </div>
      {drawn ? (
        <Diagram drawn={drawn} services={services} selected={selected} outage={outage} query={query} onPoint={point} />
      ) : (
        drawing && <DiagramPlace drawing={drawing} />
      )}
      {hasDiagram && !drawing && (
        <p class="soft">These are too many services for a diagram. The list has all of them.</p>
      )}
      {graph.cycles.length > 1 && <Cycles cycles={graph.cycles} />}
      <Steps graph={graph} services={services} outage={selectedOutage} isShown={isShown} query={query} />
    </>
  );
}

/** Reserves the diagram's space until its layout is ready, so that the list below does not move. */
function DiagramPlace({ drawing: { columns } }: { readonly drawing: Drawing }) {
  const rows = Math.max(...columns.map(({ names }) => names.length));
  return (
    <div class="diagram">
      <div class="area" style={{ height: `${serviceHeight * (rows + 1)}px` }}>
        <Loading />
      </div>
    </div>
  );
}

function isRelated(name: string, { name: selected, affected, needed }: OutageImpact): boolean {
  return name === selected || affected.has(name) || needed.has(name);
}

interface HeadlineProps extends Pick<GraphProps, 'graph' | 'problems'> {
  readonly shown: ReadonlyMap<string, GraphService>;
}

function Headline({ graph: { services, edges, startup_order, cycles }, problems, shown }: HeadlineProps) {
  const [cycle = []] = cycles;
  const start = services.length === 1 ? 'starts' : 'start';
  const order = `${start} in ${counted(startup_order.length, 'step')}`;
  const undeclared = `${services.length === 1 ? 'declares' : 'declare'} no dependencies`;
  const steps = `${counted(services.length, 'service')} ${edges.length > 0 ? order : undeclared}.`;
  return (
    <PageTitle showsAge headline={hasOutages(problems) ? <Outages problems={problems} linkOf={linkToSelect} /> : steps}>
      {hasOutages(problems) && steps}
      {[...absentByVerdict(shown)].map(([text, names]) => {
        const isRemote = shown.get(names[0] ?? '')?.icon === 'remote';
        return (
          <span key={text} class={isRemote ? '' : 'bad'}>
            {' '}
            {isRemote ? <Names names={names} /> : <Failed names={names} />}
            {`${names.length === 1 ? ' is' : ' are'} ${text}.`}
          </span>
        );
      })}
      {cycles.length > 0 && (
        <span class="warn">
          {' '}
          {cycles.length > 1 ? `${cycles.length} groups of services form cycles.` : <Cycle names={cycle} />}
        </span>
      )}
    </PageTitle>
  );
}

function Cycle({ names }: { readonly names: readonly string[] }) {
  return (
    <>
      <Names names={names} />
      {names.length === 1 ? ' depends on itself.' : ' depend on each other.'}
    </>
  );
}

/**
 * Lists the dependency cycles as text. The headline has room for only one cycle, and phones and large registries have
 * no diagram.
 */
function Cycles({ cycles }: Pick<DependencyGraph, 'cycles'>) {
  const list = useRef<HTMLUListElement>(null);
  const first = cycles.slice(0, shownCycles);
  const [isWhole, showWhole] = useWholeList(list, first.flatMap((names) => shownNames(names)).length);
  const shown = isWhole ? cycles : first;
  return (
    <section class="cycles">
      <div class="heading">
        <h2>Cycles</h2>
      </div>
      <ul class="links" ref={list}>
        {shown.map((names) => (
          <li key={names[0]}>
            <Cycle names={names} />
          </li>
        ))}
      </ul>
      {shown.length < cycles.length && (
        <button type="button" class="action" onClick={showWhole}>
          Show {count(cycles.length - shown.length)} more
        </button>
      )}
    </section>
  );
}

/** Names the missing services in the headline. More than two names do not fit, and are replaced by their number. */
function Failed({ names }: { readonly names: readonly string[] }) {
  if (names.length <= 2) return <Names names={names} />;
  return <a href={linkTo('services', null, { status: 'attention' })}>{names.length} services</a>;
}

/**
 * Returns the link that selects a service, or clears the selection if the name is empty. A selection keeps the user's
 * choice between all services and only related services.
 */
function linkToSelect(name: string): string {
  return name ? linkTo('graph', name, route.value.query) : linkTo('graph');
}

interface NamesProps {
  readonly names: readonly string[];
  /** The number of all services, which is greater than the length of `names` if some names are unknown. */
  readonly total?: number;
}

function shownNames(names: readonly string[], total = names.length): readonly string[] {
  return total > maxNames + 1 ? names.slice(0, maxNames) : names;
}

/** Renders linked names as a part of a sentence, such as "a, b and 3 more". */
function Names({ names, total = names.length }: NamesProps) {
  const links = shownNames(names, total).map((name) => (
    <a key={name} class={classOfName(name)} href={linkToSelect(name)}>
      {name}
    </a>
  ));
  return <>{punctuateList(links, { total })}</>;
}

/** Reports an unknown service and suggests similar names, because the user may know only a part of the name. */
function Unknown({ name, services }: { readonly name: string; readonly services: readonly string[] }) {
  const similar = services.filter((service) => service.includes(name));
  return (
    <>
      There is no service {name}, and no other service needs it.
      {similar.length > 0 && (
        <>
          {' '}
          Similar: <Names names={similar} />.
        </>
      )}
    </>
  );
}

interface OutageTextProps {
  readonly outage: OutageImpact;
  readonly isMissing: boolean;
  readonly problem: Problem | undefined;
}

function OutageText({ outage: { name, dependents, dependencies }, isMissing, problem }: OutageTextProps) {
  const title = (
    <a href={linkTo('services', name)}>
      <b>{name}</b>
    </a>
  );
  return (
    <>
      {dependents.length === 0 ? (
        <>No service declares that it needs {title}.</>
      ) : (
        <>
          Without {title}:{' '}
          <Related services={dependents} total={problem?.dependents_total} verb={['breaks', 'break']} />.
        </>
      )}{' '}
      {!isMissing &&
        (dependencies.length === 0 ? (
          `${name} declares no dependencies.`
        ) : (
          <>
            {name} needs <Related services={dependencies} />.
          </>
        ))}
    </>
  );
}

interface RelatedProps {
  readonly services: readonly RelatedService[];
  /**
   * The number of direct dependents according to the overview. It can exceed `services`, because the overview counts
   * more dependents than it names, including removed ones.
   */
  readonly total?: number | undefined;
  /** The verb that follows the names, in its singular and plural form. */
  readonly verb?: readonly [string, string];
}

/** Names the directly related services, and gives the number of the indirectly related services. */
function Related({ services, total = 0, verb }: RelatedProps) {
  const direct = services.filter((service) => service.direct);
  const indirect = services.length - direct.length;
  return (
    <>
      <Names names={direct.map(({ name }) => name)} total={Math.max(total, direct.length)} />
      {verb && ` ${direct.length === 1 ? verb[0] : verb[1]}`}
      {indirect > 0 && `, and ${counted(indirect, 'other')} indirectly`}
    </>
  );
}

interface ToolsProps {
  readonly names: readonly string[];
  readonly subject: string | null;
  readonly selected: string | null;
  readonly shows: string;
}

function Tools({ names, subject, selected, shows }: ToolsProps) {
  const field = useRef<HTMLInputElement>(null);
  const options = useMemo(() => names.map((name) => <option key={name} value={name} />), [names]);
  // Set the field only when the selection changes, so that it keeps what the user types while the graph changes. A
  // deferred effect could overwrite that input.
  useLayoutEffect(() => {
    if (field.current) field.current.value = subject ?? '';
  }, [subject]);
  // The name is not validated here, because the page reports an unknown service itself.
  const select = (name: string) => {
    location.hash = linkToSelect(name.trim().toLowerCase());
  };
  return (
    <div class="graph-tools">
      <input
        ref={field}
        type="search"
        list="graph-services"
        placeholder="Select a service"
        aria-label="Service"
        autocomplete="off"
        onChange={({ currentTarget }) => select(currentTarget.value)}
      />
      <datalist id="graph-services">{options}</datalist>
      {selected && (
        <nav aria-label="Shown services">
          <a
            href={linkTo('graph', selected, { ...route.value.query, show: 'all' })}
            aria-current={shows === 'all' || undefined}
          >
            All services
          </a>
          <a
            href={linkTo('graph', selected, { ...route.value.query, show: 'related' })}
            aria-current={shows === 'related' || undefined}
          >
            Only related ones
          </a>
        </nav>
      )}
    </div>
  );
}

interface StepsProps extends Pick<GraphProps, 'graph' | 'query'> {
  readonly services: ReadonlyMap<string, GraphService>;
  readonly outage: OutageImpact | null;
  readonly isShown: (name: string) => boolean;
}

/** Lists the start-up steps. This is the diagram's content for keyboard users, screen readers and phones. */
function Steps({ graph, isShown, ...links }: StepsProps) {
  const steps = graph.startup_order.map((names, i) => ({ title: `Step ${i + 1}`, names: names.filter(isShown) }));
  return (
    <section class="startup">
      <div class="heading">
        <h2>Start-up order</h2>
      </div>
      <dl class={links.outage ? 'shows-outage' : ''}>
        {steps.map((step) => step.names.length > 0 && <Step key={step.title} {...step} {...links} />)}
      </dl>
    </section>
  );
}

interface StepProps extends Pick<StepsProps, 'services' | 'outage' | 'query'> {
  readonly title: string;
  readonly names: readonly string[];
}

function Step({ title, names: unordered, services, outage, query }: StepProps) {
  const byName = useNaturalOrder(unordered, (name) => name);
  const isDown = (name: string) => services.get(name)?.isDown;
  const names = [...byName.filter(isDown), ...byName.filter((name) => !isDown(name))];
  const list = useRef<HTMLDivElement>(null);
  const isHidden = (name: string, i: number) =>
    i >= shownInStep && services.get(name)?.icon === 'up' && name !== outage?.name;
  const [isWhole, showWhole] = useWholeList(list, names.findIndex(isHidden));
  const shown = isWhole ? names : names.filter((name, i) => !isHidden(name, i));
  return (
    <div ref={list}>
      <dt>{title}</dt>
      {shown.map((name) => (
        <dd key={name}>
          <ServiceLink name={name} service={services.get(name)} outage={outage} query={query} />
        </dd>
      ))}
      {shown.length < names.length && (
        <dd>
          <button type="button" class="action" onClick={showWhole}>
            Show {count(names.length - shown.length)} more
          </button>
        </dd>
      )}
    </div>
  );
}
