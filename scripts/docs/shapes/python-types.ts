/** Generates the package `records` of the Python client, with one module of `TypedDict`s for each subject. */

import { z } from 'zod';
import type { Shape } from '../../../src/server/api/rest/contract/shapes.ts';
import { classNames, dictionaries, fieldTypes, notRequired, pythonResponses } from './python-names.ts';
import { entryOf, isWholeNumber, listFields, listOwnFields, listShapes, unwrap, type Value } from './schema-walk.ts';
import { type GeneratedFile, generatedNote, groupBy, wrapWords } from './source-text.ts';

const folder = 'clients/python/src/chora_manifest_client/records';

interface PythonField {
  readonly name: string;
  readonly type: string;
  readonly isRequired: boolean;
  readonly description: string;
}

interface PythonClass {
  readonly name: string;
  readonly module: string;
  readonly description: string | undefined;
  readonly base: string | undefined;
  readonly fields: readonly PythonField[];
}

export function generatePythonTypes(): GeneratedFile[] {
  const classes = collectClasses();
  const modules = groupBy(classes, ({ module }) => module).map(([module, own]) =>
    writeFile(module, `Types of the responses: ${module}.`, writeModule(own, classes)),
  );
  const names = classes.map(({ name }) => `    "${name}",\n`).sort();
  const exports = `${writeImports(classes)}\n\n__all__ = [\n${names.join('')}]`;
  return [
    ...modules,
    writeFile('__init__', 'Types of the responses. They are plain dictionaries at run time.', exports),
  ];
}

/** Each class comes after the classes that it uses. */
function collectClasses(): PythonClass[] {
  const classes = new Map<string, PythonClass>();

  function declare(shape: Shape): string {
    const name = classNames[shape.name] ?? shape.name;
    if (classes.has(name)) return name;
    const module = shape.subject ?? '';
    const base = shape.base && nameType(unwrap(shape.base), '', module);
    // A `TypedDict` cannot declare an inherited field again.
    const own = listOwnFields(shape).filter((field) => !shape.base?.shape[field.name]);
    const fields = own.map((field): PythonField => {
      const path = `${shape.name}.${field.name}`;
      const isRequired = !field.isOptional && !notRequired.includes(path) && !notRequired.includes(shape.name);
      const type = fieldTypes[path] ?? nameType(field, path, module);
      return { name: field.name, type, isRequired, description: describeField(field, type) };
    });
    classes.set(name, { name, module, description: shape.schema.description, base, fields });
    return name;
  }

  /** @param path the field that has this type, as `Shape.field` */
  function nameType(value: Value, path: string, module: string): string {
    const { schema, shape } = value;
    if (value.isNullable) return `${nameType({ ...value, isNullable: false }, path, module)} | None`;
    const entry = entryOf(schema);
    if (entry) return `${schema instanceof z.ZodArray ? 'list[' : 'dict[str, '}${nameType(entry, path, module)}]`;
    if (!(schema instanceof z.ZodObject)) return nameScalar(schema);
    if (classNames[path]) return declare({ name: path, subject: module, schema });
    const isClass = shape?.subject && !dictionaries.includes(shape.name) && !dictionaries.includes(path);
    return isClass ? declare(shape) : nameDictionary(schema);
  }

  const shapes = listShapes();
  for (const name of pythonResponses) {
    const shape = shapes.find((each) => each.name === name);
    if (!shape) throw new Error(`No schema has the name ${name}. Correct it in python-names.ts.`);
    declare(shape);
  }
  return [...classes.values()];
}

/** Adds what the Python type does not say: the values of an enumeration, or the keys of a dictionary. */
function describeField(field: Value, type: string): string {
  const { schema } = entryOf(field.schema) ?? field;
  const keys = type.includes('dict[') ? listFields(schema).map(({ name }) => name) : [];
  return [
    field.description,
    schema instanceof z.ZodEnum && `Values: ${schema.options.join(', ')}.`,
    keys.length > 0 && `Keys: ${keys.join(', ')}.`,
  ]
    .filter(Boolean)
    .join(' ');
}

function nameScalar(schema: z.ZodType): string {
  if (schema instanceof z.ZodNumber) return isWholeNumber(schema) ? 'int' : 'float';
  const kind = schema instanceof z.ZodLiteral ? typeof schema.value : schema.type;
  if (kind === 'boolean') return 'bool';
  return kind === 'string' || kind === 'enum' ? 'str' : 'Any';
}

/** The values of a dictionary have a type if all its fields have the same simple one. */
function nameDictionary(schema: z.ZodObject): string {
  const types = listFields(schema).map(({ schema: field, isNullable }) => {
    if (isNullable) return 'Any';
    return field instanceof z.ZodArray ? `list[${nameScalar(unwrap(field.element).schema)}]` : nameScalar(field);
  });
  return `dict[str, ${new Set(types).size === 1 ? types[0] : 'Any'}]`;
}

function writeFile(module: string, title: string, body: string): GeneratedFile {
  return {
    path: `${folder}/${module}.py`,
    text: `# ${generatedNote}\n"""${title}"""\n\n${body}\n`,
  };
}

function writeModule(own: readonly PythonClass[], all: readonly PythonClass[]): string {
  const types = own.flatMap(({ base = 'TypedDict', fields }) => [base, ...fields.map(annotate)]);
  const used = new Set(types.flatMap((type) => type.split(/\W+/)));
  const typing = ['Any', 'NotRequired', 'TypedDict'].filter((name) => used.has(name));
  const foreign = all.filter((each) => used.has(each.name) && !own.includes(each));
  const imports = [typing.length > 0 && `from typing import ${typing.join(', ')}`, writeImports(foreign)];
  return [imports.filter(Boolean).join('\n\n'), ...own.map(writeClass)].join('\n\n\n');
}

function writeImports(classes: readonly PythonClass[]): string {
  const statements = groupBy(classes, ({ module }) => module).map(([module, own]) => {
    const names = own.map(({ name }) => name).sort();
    const line = `from .${module} import ${names.join(', ')}`;
    return line.length <= 120 ? line : `from .${module} import (\n${names.map((name) => `    ${name},\n`).join('')})`;
  });
  return statements.join('\n');
}

function annotate({ type, isRequired }: PythonField): string {
  return isRequired ? type : `NotRequired[${type}]`;
}

function writeClass({ name, description, base = 'TypedDict', fields }: PythonClass): string {
  if (fields.some((field) => field.name === 'from')) {
    const entries = fields.map((field) => `"${field.name}": ${annotate(field)}`).join(', ');
    return `# This type is a call, because "from" is a keyword.\n${name} = TypedDict("${name}", {${entries}})`;
  }
  const wrap = (text: string) => wrapWords(text.replaceAll(/\bnull\b/g, 'None'), 110);
  const docstring = description ? [`"""${wrap(description).join('\n    ')}"""`, ''] : [];
  const declarations = fields.flatMap((field) => [
    ...wrap(field.description).map((line) => `#: ${line}`),
    `${field.name}: ${annotate(field)}`,
  ]);
  return [`class ${name}(${base}):`, ...[...docstring, ...declarations].map((line) => line && `    ${line}`)].join(
    '\n',
  );
}
