/** What the labels of a container ask for, in one form for Manifest's labels and for those of registrator. */

import { secondsOf } from '../../shared/consul/go-duration.ts';

export interface Label {
  readonly key: string;
  readonly value: string;
  /** Registrator's settings can also be environment variables. */
  readonly isVariable?: boolean;
}

export interface WishedPort {
  /** The type of the interface, such as `REST`. */
  readonly type: string;
  /** The port inside the container. */
  readonly port: number;
}

export interface WishedCheck {
  readonly label: Label;
  readonly scheme: 'http' | 'https' | 'tcp' | 'h2ping';
  /** The port inside the container. The default is the main port. */
  readonly port?: number | undefined;
  readonly interval?: string | undefined;
  readonly timeout?: string | undefined;
  readonly skipsVerification?: boolean;
  readonly method?: string | undefined;
}

export interface Wish {
  readonly name: string;
  /** It follows the container's name in the id, if a container can have several services. */
  readonly idSuffix: string;
  /** The main port comes first. */
  readonly ports: readonly WishedPort[];
  readonly tags: readonly string[];
  readonly meta: Readonly<Record<string, string>>;
  readonly checks: readonly WishedCheck[];
  /** It is set if the main port has one service for each protocol. */
  readonly protocol?: 'tcp' | 'udp';
}

const maxShownCharacters = 100;

const kindOf = ({ isVariable }: Omit<Label, 'value'>): string => (isVariable ? 'variable' : 'label');

/** Names a label or a variable without its value. */
export function mentionOf(label: Label): string {
  return `the ${kindOf(label)} ${label.key.slice(0, maxShownCharacters)}`;
}

/** The message leaves out the label's value, because everybody who reads `status` sees it. */
export function wrongLabel(labelOrKey: Label | string, problem: string): Error {
  const label = typeof labelOrKey === 'string' ? { key: labelOrKey } : labelOrKey;
  return new Error(`The ${kindOf(label)} ${JSON.stringify(label.key.slice(0, maxShownCharacters))} ${problem}`);
}

export function parsePort(label: Label): number {
  const { value } = label;
  if (/^[1-9]\d{0,4}$/.test(value) && Number(value) <= 65_535) return Number(value);
  throw wrongLabel(label, 'must name a port inside the container, from 1 to 65535.');
}

export function readFlag(label: Label): boolean {
  const { value } = label;
  if (/^(true|yes|1)$/i.test(value)) return true;
  if (/^(false|no|0)$/i.test(value)) return false;
  throw wrongLabel(label, 'must be true or false.');
}

export function parseDuration(label: Label | undefined): string | undefined {
  if (!label || secondsOf(label.value)) return label?.value;
  throw wrongLabel(label, 'must be a duration such as 10s.');
}

/** Splits a text at its commas. As in registrator, `\,` is a comma inside an item. */
export function itemsIn(text = ''): string[] {
  return text.split(/(?<!\\),/).flatMap((item) => item.replaceAll('\\,', ',').trim() || []);
}

export function readName(label: Label): string {
  const { value } = label;
  if (/^[a-z\d][\w.-]*$/i.test(value)) return value;
  throw wrongLabel(label, 'must be one name of letters, digits, "-", "_" and ".", such as web.');
}
