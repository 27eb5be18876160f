/** What the labels of a container ask for, in one form for Manifest's labels and for those of registrator. */

import { secondsOf } from '../../model/consul/go-duration.ts';

export interface Label {
  readonly key: string;
  readonly value: string;
}

export interface WishedPort {
  /** The type of the interface, such as `REST`. */
  readonly type: string;
  /** The port inside the container. */
  readonly port: number;
}

export interface WishedCheck {
  readonly label: Label;
  readonly scheme: 'http' | 'https' | 'tcp';
  readonly interval?: string | undefined;
  readonly timeout?: string | undefined;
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
}

const maxShownCharacters = 100;

/** The message leaves out the label's value, because everybody who reads `status` sees it. */
export function wrongLabel(key: string, problem: string): Error {
  return new Error(`The label ${JSON.stringify(key.slice(0, maxShownCharacters))} ${problem}`);
}

export function portIn({ key, value }: Label): number {
  if (/^[1-9]\d{0,4}$/.test(value) && Number(value) <= 65_535) return Number(value);
  throw wrongLabel(key, 'must name a port inside the container, from 1 to 65535.');
}

export function flagIn({ key, value }: Label): boolean {
  if (/^(true|yes|1)$/i.test(value)) return true;
  if (/^(false|no|0)$/i.test(value)) return false;
  throw wrongLabel(key, 'must be true or false.');
}

export function durationIn(label: Label | undefined): string | undefined {
  if (!label || secondsOf(label.value)) return label?.value;
  throw wrongLabel(label.key, 'must be a duration such as 10s.');
}

/** Splits a text at its commas. As in registrator, `\,` is a comma inside an item. */
export function itemsIn(text = ''): string[] {
  return text.split(/(?<!\\),/).flatMap((item) => item.replaceAll('\\,', ',').trim() || []);
}

export function nameIn({ key, value }: Label): string {
  if (/^[a-z\d][\w.-]*$/i.test(value)) return value;
  throw wrongLabel(key, 'must be one name of letters, digits, "-", "_" and ".", such as web.');
}
