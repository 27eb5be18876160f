/** Generates the TypeScript interfaces of the responses, with one file for each subject. */

import { posix } from 'node:path';
import { z } from 'zod';
import { generatedFolder, type Shape } from '../../../src/server/api/rest/contract/shapes.ts';
import { entryOf, type Field, listFields, listOwnFields, listShapes, unwrap, type Value } from './schema-walk.ts';
import { formatTypeScript, type GeneratedFile, groupBy, wrapWords } from './source-text.ts';

export function generateTypeScriptTypes(): GeneratedFile[] {
  const generated = listShapes().filter(({ file }) => file?.startsWith(generatedFolder));
  return groupBy(generated, ({ file = '' }) => file).map(([file, shapes]) => {
    const used = new Set<Shape>();
    const interfaces = shapes.map((shape) => writeInterface(shape, used));
    return formatTypeScript(`src/shared/${file}`, [writeImports(file, used), ...interfaces].join('\n\n'));
  });
}

function writeImports(importer: string, used: ReadonlySet<Shape>): string {
  const foreign = [...used].filter(({ file }) => file && file !== importer);
  const lines = groupBy(foreign, ({ file = '' }) => file).map(([file, shapes]) => {
    const path = posix.relative(generatedFolder, file).replace(/^(?!\.)/, './');
    return `import type { ${[...new Set(shapes.map(({ name }) => name))].join(', ')} } from '${path}';`;
  });
  return lines.join('\n');
}

/** @param used collects the named types to which the interface refers */
function writeInterface(shape: Shape, used: Set<Shape>): string {
  const fields = listOwnFields(shape);
  const replaced = fields.filter(({ name }) => shape.base?.shape[name]).map(({ name }) => `'${name}'`);
  const base = shape.base && writeType(unwrap(shape.base), used);
  const parent = replaced.length > 0 ? `Omit<${base}, ${replaced.join(' | ')}>` : base;
  const heading = `export interface ${shape.name}${parent ? ` extends ${parent}` : ''}`;
  return `${writeComment(shape.schema.description)}${heading} ${writeFields(fields, used)}`;
}

function writeFields(fields: readonly Field[], used: Set<Shape>): string {
  const lines = fields.map((field) => {
    const type = writeType(field, used);
    const declaration = field.isOptional ? `?: ${type} | undefined` : `: ${type}`;
    return `${writeComment(field.description)}readonly ${field.name}${declaration};`;
  });
  return `{\n${lines.join('\n')}\n}`;
}

function writeType(value: Value, used: Set<Shape>): string {
  if (value.isNullable) return `${writeType({ ...value, isNullable: false }, used)} | null`;
  const { schema, shape } = value;
  if (shape) {
    used.add(shape);
    return shape.name;
  }
  const entry = entryOf(schema);
  if (entry) {
    const type = writeType(entry, used);
    return schema instanceof z.ZodArray ? `readonly (${type})[]` : `Readonly<Record<string, ${type}>>`;
  }
  if (schema instanceof z.ZodObject) return writeFields(listFields(schema), used);
  if (schema instanceof z.ZodEnum) return schema.options.map((option) => `'${option}'`).join(' | ');
  if (schema instanceof z.ZodLiteral) return JSON.stringify(schema.value);
  if (['string', 'number', 'boolean', 'unknown'].includes(schema.type)) return schema.type;
  throw new Error(`No TypeScript type is known for a schema of the kind ${schema.type}. Name one with typedAs.`);
}

function writeComment(text: string | undefined): string {
  if (!text) return '';
  const lines = wrapWords(text, 110);
  return lines.length === 1 ? `/** ${text} */\n` : `/**\n${lines.map((line) => ` * ${line}\n`).join('')} */\n`;
}
