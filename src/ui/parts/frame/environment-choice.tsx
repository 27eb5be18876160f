import { useLayoutEffect } from 'preact/hooks';
import { formatList } from '../../../shared/base/text/formats.ts';
import type { EnvironmentState } from '../../../shared/model/overview.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { assumedEnvironment } from '../../../shared/replicated/records.ts';
import {
  environment,
  environments,
  hasChoice,
  isChosen,
  replaceEnvironment,
  sharedThings,
  useOverview,
} from '../../live/environment.ts';
import { isStatusOnly } from '../../live/freshness.ts';
import { environmentInUrl, linkTo, route, visits } from '../../route.ts';
import { Icon } from '../icon.tsx';
import { counted } from '../words.ts';
import './environment-choice.css';

/** Keeps the list of environments current. A URL without an environment opens production, or else the first one in use. */
function useEnvironments(): void {
  // A read that can never succeed would mark the whole page as outdated.
  const listed = useOverview(!isStatusOnly.value).value?.environments;
  useLayoutEffect(() => {
    environments.value = listed ?? [];
    return () => {
      environments.value = [];
    };
  }, [listed]);
  // The effect does not follow the list, because an open page must not leave production when its last instance stops.
  useLayoutEffect(() => {
    const first = listed?.[0]?.environment ?? assumedEnvironment;
    if (!environmentInUrl.value && first !== assumedEnvironment) replaceEnvironment(first);
  }, [visits.value, !listed?.length]);
}

/** Opens the same page and filters for another environment, without the parts of the URL that belong to one. */
function choose(other: string): void {
  const { page, subject, query } = route.value;
  const { instance: _instance, instance_id: _id, ...kept } = query;
  location.hash = linkTo(page, page === 'timeline' ? null : subject, { ...kept, environment: other });
}

export function EnvironmentChoice() {
  useEnvironments();
  if (!hasChoice.value) return null;
  // A preview raises no alarm.
  const troubled = environments.value.filter(({ environment, problems }) => problems > 0 && !isPreview(environment));
  const others = sharedThings.value ? troubled : troubled.filter((each) => !isChosen(each));
  return (
    <div class="environment-choice">
      {sharedThings.value ? <b>All environments</b> : <Choice />}
      <Mark names={others.map(({ environment }) => environment)} />
    </div>
  );
}

function Choice() {
  const listed = environments.value;
  const all = listed.some(isChosen)
    ? listed
    : [{ environment: environment.value, services: 0, problems: 0 }, ...listed];
  const previews = all.filter((each) => isPreview(each.environment));
  return (
    <select
      aria-label="Environment"
      class={environment.value === assumedEnvironment ? '' : 'other'}
      value={environment.value}
      onChange={({ currentTarget }) => choose(currentTarget.value)}
    >
      {all.filter((each) => !previews.includes(each)).map(optionOf)}
      {previews.length > 0 && <optgroup label="Previews">{previews.map(optionOf)}</optgroup>}
    </select>
  );
}

function optionOf(state: EnvironmentState) {
  const { environment: name, problems } = state;
  return (
    <option key={name} value={name}>
      {problems > 0 && !isChosen(state) ? `${name} (${counted(problems, 'problem')})` : name}
    </option>
  );
}

/** Links to the overview of the first of the other environments that have a problem. */
function Mark({ names }: { readonly names: readonly string[] }) {
  const [first] = names;
  if (!first) return null;
  const label = `${names.length === 1 ? 'Problem' : 'Problems'} in ${formatList(names, { most: 5 })}`;
  return (
    <a class="warn" href={linkTo('', null, { environment: first })} aria-label={label} title={label}>
      <Icon name="degraded" isNamed={false} />
      <span>{first}</span>
      {names.length > 1 && `+${names.length - 1}`}
    </a>
  );
}
