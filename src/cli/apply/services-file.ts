import { parseAllDocuments, type YAMLError } from 'yaml';
import { errorText } from '../../base/text/error-text.ts';
import { printable } from '../../base/text/printable.ts';
import { placeIn } from '../../base/text/saved-text.ts';
import { RegistryError } from '../../model/errors.ts';
import type { Registration, RegistrationBody } from '../../model/records.ts';
import { isName } from '../../model/validation/registration-schemas.ts';
import { parseJson } from '../options/record-flags.ts';
import { validRegistration } from '../options/valid-registration.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';

export interface FileEntry {
  /** What is sent. */
  readonly body: RegistrationBody;
  /** With the defaults. */
  readonly complete: Omit<Registration, 'ttl'>;
}

const maxShownMistakes = 20;

const example = '{"name": "postgres", "interfaces": {"SQL": "10.0.0.5:5432"}}';

/**
 * The registrations in a file for `apply`, all of them valid.
 * @param source the name of the file, for messages
 * @throws CommandError that lists the mistakes
 */
export function entriesIn(text: string, source: string): readonly FileEntry[] {
  const entries = new Map<string, FileEntry>();
  const withoutId = new Map<string, number>();
  const nextId = (name: string) => {
    const count = (withoutId.get(name) ?? 0) + 1;
    withoutId.set(name, count);
    return count === 1 ? name : `${name}-${count}`;
  };
  const mistakes: string[] = [];
  const values = documentsIn(text, source).flatMap((document) => servicesIn(document, source));
  for (const [position, value] of values.entries()) {
    try {
      const entry = entryOf(value, nextId);
      const key = `${entry.complete.name}/${entry.complete.id}`;
      if (entries.has(key)) throw mistake(`An earlier entry is also ${key}. Give each one its own id.`);
      entries.set(key, entry);
    } catch (error) {
      if (!(error instanceof RegistryError)) throw error;
      const { name } = Object(value);
      mistakes.push(printable(`entry ${position + 1}${isName(name) ? ` (${name})` : ''}: ${error.message}`));
    }
  }
  if (mistakes.length === 0) return [...entries.values()];
  const more = mistakes.length - maxShownMistakes;
  const lines = [...mistakes.slice(0, maxShownMistakes), ...(more > 0 ? [`and ${more} more`] : [])];
  throw new CommandError(`${source} has mistakes, so nothing was applied:\n  ${lines.join('\n  ')}`, exitCodes.usage);
}

function entryOf(value: unknown, nextId: (name: string) => string): FileEntry {
  if (!isObject(value)) throw mistake(`It must be an object such as ${example}.`);
  // A record that was read has a lease, which would make a second change fail.
  const { lease_id: _lease, ...given } = value;
  if (given.permanent === false) throw mistake('permanent cannot be false. Omit it, or use "register".');
  // The registry ignores them, so that a record that was read can be sent back.
  const ignored = ['draining', 'weight'].find((field) => field in given && !('revision' in given));
  if (ignored) throw mistake(`${ignored} is no part of a registration. Omit it, and use "drain".`);
  const id = isName(given.name) && !('id' in given) ? nextId(given.name) : undefined;
  const body = { id, version: '0.0.0', permanent: true, ...given };
  return { body: body as RegistrationBody, complete: validRegistration(body) };
}

function servicesIn(document: unknown, source: string): readonly unknown[] {
  if (Array.isArray(document)) return document;
  if (!isObject(document) || !('services' in document)) return [document];
  // As in Compose files, keys with x- hold YAML anchors.
  const other = Object.keys(document).find((key) => key !== 'services' && !key.startsWith('x-'));
  if (other === undefined && Array.isArray(document.services)) return document.services;
  const problem =
    other === undefined
      ? `"services" must be a list of entries such as ${example}`
      : `"${printable(other)}" cannot stand beside "services"; move it into an entry, or remove it`;
  throw new CommandError(`${source}: ${problem}`, exitCodes.usage);
}

/** A pipe has no extension, so the text decides between JSON and YAML, too. */
function documentsIn(text: string, source: string): readonly unknown[] {
  const isJson = /^\s*[{[/]/.test(text) && !/\.ya?ml$/i.test(source);
  const documents = isJson ? [parseJson(text, source)] : yamlIn(text, source);
  if (documents.length > 0) return documents;
  throw new CommandError(`${source} is empty; write a service into it, such as ${example}`, exitCodes.usage);
}

const yamlAdvice: Partial<Record<YAMLError['code'], string>> = {
  DUPLICATE_KEY: 'this key occurs twice; remove one, or write a line with --- between two services',
  TAB_AS_INDENT: 'indent with spaces, not with tabs',
};

/** The messages of the library quote the text, in which headers can be secret. */
function yamlIn(text: string, source: string): readonly unknown[] {
  const invalid = (rest: string) => new CommandError(`${source} is not valid YAML${rest}`, exitCodes.usage);
  const options = { schema: 'core', merge: true, resolveKnownTags: false, logLevel: 'error' } as const;
  return parseAllDocuments(text, options).flatMap((document) => {
    // An unknown tag is only a warning, but its value would be lost.
    const [first] = [...document.errors, ...document.warnings];
    if (first) {
      const usual = 'check the indentation, and put values with special characters in single quotes';
      throw invalid(` at ${placeIn(text, first.pos[0])}: ${yamlAdvice[first.code] ?? usual}`);
    }
    try {
      const value: unknown = document.toJS({ maxAliasCount: 10_000 });
      return value === null ? [] : [value];
    } catch (error) {
      throw invalid(`: ${errorText(error).replace(/:.*/s, '')}. Put a value that begins with * in single quotes`);
    }
  });
}

function mistake(message: string): RegistryError {
  return new RegistryError('validation_error', message);
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
