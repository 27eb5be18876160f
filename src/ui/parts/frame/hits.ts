import type { HistoryQuery, PastChange } from '../../../shared/model/history.ts';
import type { SearchHit } from '../../../shared/model/overview.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { membersService } from '../../../shared/replicated/members-service.ts';
import { standsForNodes } from '../../../shared/replicated/nodes/nodes.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import { descriptionIn } from '../../../shared/search/description.ts';
import { chosenEnvironment, environments, hasChoice, into } from '../../live/environment.ts';
import { type ShownView, useView } from '../../live/use-view.ts';
import { linkTo } from '../../route.ts';
import { alternativeTo, type Fitting, fitOf, isExact } from './fit.ts';

/** The page asks for the most search results that the API returns. */
export const maxHits = 100;

/** The API refuses longer search texts, so the page shortens them. */
const maxLength = 512;

/** The history has no filter for addresses, so the page itself searches this many of the latest removals. */
const maxRemovals = 500;

/** The search lists at most this many services that it finds by their task. */
const maxForTask = 5;

/** A text describes a task only if it has words, and is neither an id, an address nor a version. */
const possibleTask = /\p{L}{3}.*\s|\s.*\p{L}{3}|^\p{L}{3,}$/u;

/** Names of services and ids of instances consist of these characters. */
const possibleId = /^[a-z0-9-]+$/i;

export interface Hit extends Omit<SearchHit, 'kind'>, Fitting {
  readonly link: string;
  /** The environment into which the link leads. Nodes and members have none. */
  readonly environment?: Environment;
  /**
   * If the result is no longer registered, this is its last change. People search for removed instances that alerts
   * name.
   */
  readonly past?: PastChange;
  /** This is true for a service whose description or tools fit the text, although its name does not. */
  readonly isForTask?: true;
  readonly isNode?: true;
}

type PastHit = SearchHit & { readonly past: PastChange };

export interface Hits extends Pick<ShownView<unknown>, 'error'> {
  /** The best matches come first. */
  readonly hits: readonly Hit[];
  /** This is true when all requests for the current text have returned. */
  readonly isComplete: boolean;
}

/** Searches the registered services, instances and environments for a text, then the recently removed ones, and then by task. */
export function useHits(text: string): Hits {
  const whole = useView('search', text ? [{ text: text.slice(0, maxLength), limit: maxHits }] : null);
  const alternative = whole.isCurrent && whole.value?.length === 0 ? alternativeTo(text.slice(0, maxLength)) : null;
  const others = useView('search', alternative ? [{ text: alternative, limit: maxHits }] : null);
  const { value, isCurrent, error } = alternative ? others : whole;
  const { value: overview } = useView('overview', text ? [{ environment: chosenEnvironment.value }] : null);
  const troubled = new Set(overview?.problems.map(({ service }) => service));
  const inEach = (hit: SearchHit) => environmentsOf(hit, troubled).map((environment) => hitOf(hit, text, environment));
  const found = [...(value ?? []).flatMap(inEach), ...findEnvironments(text)];
  // Without an exact match, look for a removed service or instance of this name. Otherwise a search for the expired
  // service `order` would offer only `order-history`.
  const isGone = isCurrent && possibleId.test(text) && !found.some((hit) => isExact(hit, text));
  const instance = useLastChange(isGone ? { instance_id: text } : null);
  const name = text.toLowerCase();
  const service = useLastChange(isGone ? (found.length > 0 ? { services: [name] } : { name }) : null);
  // Also search removed instances for an address. Addresses are reused, so an alert can be about an earlier instance.
  const removed = useRemoved(isCurrent && found.every((hit) => hit.fit === 0 || isAddress(hit)) ? text : null);
  const ofPast = (hit: PastHit) => hitOf(hit, text, hit.past.record.metadata.environment);
  const named = [...instance.hits, ...service.hits].map(ofPast);
  const earlier = (named.length > 0 ? [] : removed.hits)
    .map(ofPast)
    .filter(({ link }) => !found.some((hit) => hit.link === link && hit.fit > 0));
  const hits = [...named, ...found, ...earlier].sort((one, other) => other.fit - one.fit);
  // Whoever types the exact name of a service, a tag or an owner does not describe a task.
  const task = text.slice(0, maxLength);
  const able = useServicesFor(
    isCurrent && possibleTask.test(task) && !found.some((hit) => isExact(hit, text)) ? task : null,
  );
  return {
    hits: [...hits, ...able.hits.filter(({ link }) => hits.every((hit) => hit.link !== link))],
    isComplete:
      isCurrent && removed.isCurrent && able.isCurrent && (!isGone || (instance.isCurrent && service.isCurrent)),
    error,
  };
}

/**
 * Returns the environments in which a hit gets a result, with the chosen one first. A service can run in a hundred
 * previews, so the other previews count only if nothing else has the hit.
 * @param troubled the services with a problem in the chosen environment, which can have lost all their instances there
 */
function environmentsOf(hit: SearchHit, troubled: ReadonlySet<string>): readonly Environment[] {
  const { kind, match, environments: all = [assumedEnvironment] } = hit;
  const chosen = chosenEnvironment.value;
  const isHere = all.includes(chosen) || (kind === 'service' && match !== membersService && troubled.has(match));
  const shown = [...(isHere ? [chosen] : []), ...all.filter((each) => each !== chosen && !isPreview(each))];
  return shown.length > 0 ? shown : all;
}

function findEnvironments(text: string): readonly Hit[] {
  const names = text && hasChoice.value ? environments.value.map(({ environment }) => environment) : [];
  return names
    .filter((name) => name.includes(text.toLowerCase()))
    .map((name) => ({
      kind: isPreview(name) ? 'preview' : 'environment',
      title: name,
      match: name,
      link: linkTo('', null, { environment: name }),
      fit: fitOf(name, text),
    }));
}

/** Finds the services that can do a task, in the same way as the MCP tool `find_capability`. */
function useServicesFor(task: string | null) {
  const filter = chosenEnvironment.value === assumedEnvironment ? {} : { environment: chosenEnvironment.value };
  const { value, isCurrent } = useView('capabilities', task ? [{ ...filter, task, limit: maxForTask }] : null);
  const hits = (task && isCurrent && value ? value : []).map(({ name, status, metadata }): Hit => {
    const match = descriptionIn(metadata) ?? name;
    const hit = hitOf({ kind: 'service', service: name, status, match }, name, metadata.environment);
    return { ...hit, fit: 0, isForTask: true };
  });
  return { hits, isCurrent: !task || isCurrent };
}

function isAddress({ kind, match }: Hit): boolean {
  return kind === 'instance' && match.includes(':');
}

/** Looks up the last change that matches a query, and returns it as a search result if it is a removal. */
function useLastChange(query: HistoryQuery | null) {
  const { value, isCurrent } = useView('history', query ? [{ ...query, limit: 1 }] : null);
  const changes = isCurrent ? (value?.changes ?? []) : [];
  const hits = changes
    .filter(({ type }) => type === 'expired' || type === 'deregistered')
    .map((past) => {
      const { name: service, id } = past.record;
      return query?.instance_id
        ? ({ kind: 'instance', service, instance: id, match: id, past } as const)
        : ({ kind: 'service', service, match: service, past } as const);
    });
  return { hits, isCurrent };
}

/** Searches the latest removals for instances that had this address, or for a region of this name. */
function useRemoved(text: string | null) {
  const query = { types: ['expired', 'deregistered'], limit: maxRemovals } as const;
  const { value, isCurrent } = useView('history', text ? [query] : null);
  if (!text) return { hits: [], isCurrent: true };
  const hits = new Map<string, PastHit>();
  for (const past of value?.changes ?? []) {
    const { name: service, id: instance, interfaces, metadata } = past.record;
    const { region } = metadata;
    if (region?.toLowerCase() === text.toLowerCase())
      return { hits: [{ kind: 'region', match: region, past } as const], isCurrent };
    const match = Object.values(interfaces).find((address) => fitOf(address, text) > 0);
    const key = `${service} ${instance}`;
    if (match && !hits.has(key)) hits.set(key, { kind: 'instance', service, instance, match, past });
  }
  return { hits: [...hits.values()].slice(0, maxHits), isCurrent };
}

function hitOf(hit: SearchHit | PastHit, text: string, environment: Environment = assumedEnvironment): Hit {
  const { kind, service, instance, match } = hit;
  const found = { ...hit, title: instance ?? service ?? match, fit: fitOf(match, text) };
  if (standsForNodes(service) && instance && !('past' in hit))
    return { ...found, isNode: true, title: match, link: linkTo('nodes', match) };
  if (service === membersService || standsForNodes(service))
    return { ...found, link: linkTo('services', service, { instance }) };
  const place = into({ environment });
  const link =
    // A region links to the timeline, because the list of services omits those that have lost all instances in the
    // region.
    kind === 'region'
      ? linkTo('timeline', null, { region: match, ...place })
      : kind === 'tag' || kind === 'owner'
        ? linkTo('services', null, { [kind]: match, ...place })
        : linkTo('services', service ?? null, { instance, ...place });
  return { ...found, environment, link };
}
