import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { token } from '../access/session.ts';
import { respondingUrl } from '../live/freshness.ts';
import { route } from '../route.ts';
import { CopyButton } from './copy.tsx';
import './tools.css';

interface ToolsProps {
  /** The API request that returns the same data as the page shows. */
  readonly request: string;
  /** The parameters in the page's URL that the page does not use. The user gets a warning about them. */
  readonly ignored: readonly string[];
  /** The input fields of the filters. */
  readonly children: ComponentChildren;
}

/** Renders the row above a list, with its filters and the equivalent API request. */
export function Tools({ request, ignored, children }: ToolsProps) {
  const url = respondingUrl.value + request;
  const repeated = route.value.repeated.filter((key) => !ignored.includes(key));
  return (
    <div class="tools">
      {children}
      {ignored.length > 0 && <span class="warn">This page cannot filter by {ignored.join(', ')}.</span>}
      {repeated.length > 0 && <span class="warn">This page uses only the last value of {repeated.join(', ')}.</span>}
      <span class="request">
        {/* A signed-in user gets no link, because a link cannot send the token. */}
        <a
          class="mono soft"
          {...(token.value ? {} : { href: url })}
          target="_blank"
          rel="noreferrer"
          title={`GET ${request}`}
        >
          GET {request}
        </a>
        <CopyButton text={url} what="the URL of this request" />
      </span>
    </div>
  );
}

interface TextFilterProps {
  readonly title: string;
  readonly value: string | undefined;
  readonly onChange: (value: string) => void;
  readonly isLowerCase?: boolean;
}

/**
 * Filters by the beginning of a name. It lowers the case, because names have no capitals but phones begin a text with
 * one.
 */
export function NameFilter(props: Pick<TextFilterProps, 'value' | 'onChange'>) {
  return <TextFilter title="Name starts with" isLowerCase {...props} />;
}

export function TextFilter({ title, value = '', onChange, isLowerCase }: TextFilterProps) {
  const field = useRef<HTMLInputElement>(null);
  const textIn = (input: HTMLInputElement) => (isLowerCase ? input.value.toLowerCase() : input.value).trim();
  // Write to the field only if something else changed the filter. A write would move the cursor while the user types.
  useLayoutEffect(() => {
    if (field.current && textIn(field.current) !== value) field.current.value = value;
  }, [value]);
  return (
    <input
      ref={field}
      type="search"
      placeholder={title}
      aria-label={title}
      autocapitalize="none"
      onInput={({ currentTarget }) => onChange(textIn(currentTarget))}
    />
  );
}

interface TimeFilterProps extends Omit<TextFilterProps, 'isLowerCase'> {
  /** If true, the value is the end of the minute that the field shows, so that a period includes that minute. */
  readonly isEnd?: boolean;
}

/** Filters by a time. `value` is in the API's format, and the field shows it in the browser's time zone. */
export function TimeFilter({ title, value = '', onChange, isEnd }: TimeFilterProps) {
  const field = useRef<HTMLInputElement>(null);
  const timeIn = (input: HTMLInputElement) => new Date(Date.parse(input.value) + (isEnd ? 60_000 : 0)).toJSON() ?? '';
  // Write to the field only if something else changed the filter. A write would clear a time that is half typed.
  useLayoutEffect(() => {
    if (!field.current || timeIn(field.current) === value) return;
    const time = new Date(Date.parse(value) - (isEnd ? 1 : 0));
    field.current.value = new Date(+time - time.getTimezoneOffset() * 60_000).toJSON()?.slice(0, 16) ?? '';
  }, [value]);
  return (
    <label class="time-filter">
      <span class="soft">{title}</span>
      <input
        ref={field}
        type="datetime-local"
        max="9999-12-31T23:59"
        onInput={({ currentTarget }) => onChange(timeIn(currentTarget))}
      />
    </label>
  );
}

interface ChoiceProps {
  readonly title: string;
  readonly value: string | undefined;
  readonly options: readonly (readonly [value: string, text: string])[];
  readonly onChoose: (value: string) => void;
}

/** Renders a filter as a drop-down list, whose first option turns the filter off. */
export function Dropdown({ title, value = '', options, onChoose }: ChoiceProps) {
  // A link can set a value that no service has any more. Such a value gets an option of its own.
  const isListed = value === '' || options.some(([each]) => each === value);
  return (
    <select aria-label={title} value={value} onChange={({ currentTarget }) => onChoose(currentTarget.value)}>
      <option value="">Any {title.toLowerCase()}</option>
      {!isListed && <option value={value}>{value}</option>}
      {options.map(([each, text]) => (
        <option key={each} value={each}>
          {text}
        </option>
      ))}
    </select>
  );
}
