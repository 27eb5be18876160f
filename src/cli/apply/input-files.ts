import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { isNode, isScalar, parseAllDocuments } from 'yaml';
import { errorText } from '../../shared/base/text/error-text.ts';
import { yamlMistakeIn } from '../../shared/base/text/yaml-mistakes.ts';
import { keepTypedDigits } from '../../shared/base/text/yaml-numbers.ts';
import { HclError } from '../../shared/consul/hcl/hcl-error.ts';
import { type HclDocument, parseHcl } from '../../shared/consul/hcl/parser.ts';
import { parseJson, readText } from '../options/record-flags.ts';
import type { CommandIo } from '../terminal/command-io.ts';
import { usageError } from '../terminal/exit-codes.ts';

/** A file for `apply`, parsed but not validated. */
export interface InputFile {
  /** The name of the file in messages. */
  readonly source: string;
  readonly text: string;
  readonly format: 'json' | 'yaml' | 'hcl';
  /** JSON and HCL have one document. YAML has one for each `---`, with `null` for an empty one. */
  readonly documents: readonly unknown[];
  /** Knows where the blocks are written, if the format is HCL. */
  readonly hcl?: HclDocument;
}

/** The position of a document in its file, followed by the keys that lead to a value. */
export type ValuePath = readonly [document: number, ...keys: readonly (string | number)[]];

const yamlOptions = { schema: 'core', merge: true, resolveKnownTags: false, logLevel: 'error' } as const;

/** @param paths files, directories, or `-` for standard input @throws CommandError */
export function readInputFiles(paths: readonly string[], io: CommandIo): readonly InputFile[] {
  return [...new Set(paths.flatMap(filesAt))].map((file) => {
    const source = file === '-' ? 'standard input' : file;
    const text = readText(file, source, io);
    const format = formatOf(text, source);
    if (format === 'hcl') {
      const hcl = parseHclInput(text, source);
      return { source, text, format, documents: [hcl.root], hcl };
    }
    const documents = format === 'json' ? [parseJson(text, source)] : parseYamlInput(text, source);
    return { source, text, format, documents };
  });
}

/** Reads a directory as a Consul agent does: in alphabetical order, and without its subdirectories. */
function filesAt(path: string): readonly string[] {
  if (path === '-' || !isDirectory(path)) return [path];
  let names: string[];
  try {
    names = readdirSync(path);
  } catch (error) {
    throw usageError(`${path} cannot be read (${errorText(error)})`);
  }
  const wanted = names.filter((name) => /^[^.].*\.(json|ya?ml|hcl)$/i.test(name)).sort();
  const files = wanted.map((name) => join(path, name)).filter((file) => !isDirectory(file));
  if (files.length > 0) return files;
  throw usageError(`the directory ${path} has no file that ends with .json, .yaml, .yml or .hcl`);
}

function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    // Reading the path as a file reports the problem.
    return false;
  }
}

/** A pipe has no extension, so the text also counts. */
function formatOf(text: string, source: string): InputFile['format'] {
  if (/\.ya?ml$/i.test(source)) return 'yaml';
  if (/^\s*[{[]/.test(text)) return 'json';
  if (/\.hcl$/i.test(source) || /^"?(service|check)s?"?\s*(=\s*|"[\w-]*"\s*)?[{[]/im.test(text)) return 'hcl';
  // The JSON parser explains that JSON has no comments.
  return /^\s*\//.test(text) ? 'json' : 'yaml';
}

function parseHclInput(text: string, source: string): HclDocument {
  try {
    return parseHcl(text);
  } catch (error) {
    if (!(error instanceof HclError)) throw error;
    throw usageError(`${source} is not valid HCL at ${error.message}`);
  }
}

const yamlAdvice = {
  DUPLICATE_KEY: 'this key occurs twice; remove one, or write a line with --- between two services',
};

/** No message of the library is shown: they quote the text, in which headers can be secret. */
function parseYamlInput(text: string, source: string): readonly unknown[] {
  const invalid = (rest: string) => usageError(`${source} is not valid YAML${rest}`);
  return parseAllDocuments(text, yamlOptions).map((document) => {
    // An unknown tag is only a warning, but its value would be lost.
    const [first] = [...document.errors, ...document.warnings];
    if (first) throw invalid(` at ${yamlMistakeIn(text, first, yamlAdvice)}`);
    try {
      const read = (): unknown => document.toJS({ maxAliasCount: 10_000 });
      const value = read();
      if (keepTypedDigits(document)) copyTextFields(read(), value);
      return value;
    } catch (error) {
      throw invalid(`: ${errorText(error).replace(/:.*/s, '')}. Put a value that begins with * in single quotes`);
    }
  });
}

/** These fields can contain any text. Elsewhere, as in `timeout: 0.50`, a number is meant as a number. */
const textFields = /^(metadata|meta|tags|headers?|interfaces|dependencies|name|id)$/i;

/** @param seen ends the walk if an alias refers to its own ancestor */
function copyTextFields(typed: unknown, into: unknown, seen = new Set<unknown>()): void {
  if (typeof into !== 'object' || into === null || !typed || seen.has(into)) return;
  seen.add(into);
  for (const [key, value] of Object.entries(into)) {
    const asTyped = (typed as Record<string, unknown>)[key];
    if (textFields.test(key)) Object.assign(into, { [key]: asTyped });
    else copyTextFields(asTyped, value, seen);
  }
}

/** Where a value is written. If the value is missing, this is the place of the nearest object around it. */
export interface FileLocation {
  readonly line: number;
  /** The value as it is written, if it is a scalar. For example, the number 16.10 keeps its zero. */
  readonly written: string | undefined;
}

/** Parses the file again, with positions. The YAML parser also reads JSON. */
export function placesIn({ text }: InputFile): (path: ValuePath) => FileLocation {
  const documents = parseAllDocuments(text, yamlOptions);
  return ([position, ...keys]) => {
    const nodes = [...keys, ''].map((_, length) => documents[position]?.getIn(keys.slice(0, length), true));
    const [own, start = 0] = [nodes.at(-1), nodes.findLast(isNode)?.range?.[0]];
    return { line: text.slice(0, start).split('\n').length, written: isScalar(own) ? own.source : undefined };
  };
}
