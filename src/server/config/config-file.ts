import { isAlias, isMap, isScalar, parseDocument } from 'yaml';
import { isObject } from '../../shared/base/is-object.ts';
import { parseJsonText, repeatedKey } from '../../shared/base/text/json-text.ts';
import { findBrokenAlias, pastedIn, yamlMistakeIn } from '../../shared/base/text/yaml-mistakes.ts';
import { keepTypedDigits } from '../../shared/base/text/yaml-numbers.ts';
import { replacedFieldIn } from './replaced-fields.ts';

const notAnObject =
  'the file must contain a JSON object, such as {"rest-port": 8500}, or YAML, such as rest-port: 8500';

/**
 * The values in a config file by their key. A pipe has no extension, so the text decides between JSON and YAML, too.
 * @throws Error that says what is wrong with the file, and quotes no value
 */
export function parseConfig(text: string, file: string, warn: (problem: string) => void): Record<string, unknown> {
  if (text.trim() === '') throw new Error('the file is empty; write options into it, or {} for none');
  const isJson = /^\s*[{[/]/.test(text) ? !/\.ya?ml$/i.test(file) : /\.json$/i.test(file) && !/^[\w-]+:\s/m.test(text);
  const content = isJson ? parseJson(text, warn) : parseYaml(text, warn);
  if (!isObject(content)) throw new Error(notAnObject);
  const replaced = replacedFieldIn(text, warn);
  if (replaced !== null) throw new Error(replaced);
  return { ...content };
}

function parseJson(text: string, warn: (problem: string) => void): unknown {
  try {
    return parseJsonText(text, warn);
  } catch (error) {
    throw new Error(`the file is ${(error as Error).message}`);
  }
}

/** Values stay as they are written: `007` and `1e3` are names or tokens, not the numbers 7 and 1000. */
function parseYaml(text: string, warn: (problem: string) => void): unknown {
  const document = parseDocument(text, { uniqueKeys: false, logLevel: 'error' });
  // An unknown tag is only a warning, but `auth-token: !abc` would be empty. The messages of the library quote the text.
  const [mistake] = [...document.errors, ...document.warnings];
  if (mistake) {
    const advice = { MULTIPLE_DOCS: 'remove the second document' };
    throw new Error(`the file is not valid YAML at ${yamlMistakeIn(text, mistake, advice)}`);
  }
  const brokenAlias = findBrokenAlias(text, document);
  if (brokenAlias) throw new Error(`the file is not valid YAML at ${brokenAlias}`);
  if (document.contents === null) throw new Error('the file has only comments; write options into it, or {} for none');
  // The parser accepts a no-break space, as a part of a key or of one long text.
  const isMisread = !isMap(document.contents) || document.contents.items.some(({ key }) => /\u00A0/.test(String(key)));
  const pasted = isMisread && pastedIn(text);
  if (pasted) throw new Error(`the file is not valid YAML at ${pasted}`);
  if (!isMap(document.contents)) return null;
  keepTypedDigits(document);
  const values = new Map<string, unknown>();
  for (const { key, value } of document.contents.items) {
    if (!isScalar(key)) return null;
    const name = String(key.value);
    if (values.has(name)) warn(repeatedKey(name, text, key.range[0]));
    const node = isAlias(value) ? value.resolve(document) : value;
    values.set(name, isScalar(node) ? (node.value === null ? null : node.source) : (node?.toJS(document) ?? null));
  }
  return Object.fromEntries(values);
}
