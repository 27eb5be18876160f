/** Generates the lists from which the gRPC codec learns what a protobuf message cannot say about its empty fields. */

import { canBeUnset, type FieldPair, pairFields } from './message-pairs.ts';
import { formatTypeScript, type GeneratedFile } from './source-text.ts';

export function generateEmptyFields(): GeneratedFile {
  const pairs = pairFields();
  const list = (isListed: (pair: FieldPair) => unknown) =>
    JSON.stringify([...new Set(pairs.filter(isListed).map(({ path }) => path))].sort());
  const omitted = list(({ inMessage, inSchema }) => inMessage && inSchema?.isOptional && !canBeUnset(inMessage));
  const nullable = list(({ inMessage, inSchema }) => inMessage && inSchema?.isNullable);
  return formatTypeScript(
    'src/shared/grpc-messages/empty-fields.ts',
    `/** REST omits these optional fields, but protobuf cannot tell whether they are empty or missing. */
export const omittedWhenEmpty: ReadonlySet<string> = new Set(${omitted});

/** These fields are \`null\` in REST when their message has no value for them. */
export const nullWhenEmpty: ReadonlySet<string> = new Set(${nullable});
`,
  );
}
