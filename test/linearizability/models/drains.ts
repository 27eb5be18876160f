import { z } from 'zod';
import { type Model, partitionBy } from '../model.ts';

const service = z.string();

const drainInput = z.discriminatedUnion('type', [
  /** `spare` is the number of the service's instances minus its minimum, which is how many may drain at once. */
  z.strictObject({ type: z.literal('drain'), service, id: z.string(), spare: z.int() }),
  z.strictObject({ type: z.literal('undo'), service, id: z.string() }),
  z.strictObject({ type: z.literal('look'), service }),
]);

const drainOutput = z.discriminatedUnion('type', [
  z.strictObject({ type: z.enum(['ok', 'too_few']) }),
  z.strictObject({ type: z.literal('draining'), ids: z.array(z.string()) }),
]);

export type DrainInput = z.infer<typeof drainInput>;
export type DrainOutput = z.infer<typeof drainOutput>;

/** The guarded drains of a service whose instances all stay up. The state has the sorted ids of those that drain. */
export const drainsModel: Model<readonly string[], DrainInput, DrainOutput> = {
  name: 'drains',
  input: drainInput,
  output: () => drainOutput,
  partition: (history) => partitionBy(history, (input) => input.service),
  initial: () => [],
  step: (draining, input, output) => {
    const expecting = (type: DrainOutput['type'], next: readonly string[]) =>
      !output || output.type === type ? [next] : [];
    if (input.type === 'look')
      return !output || (output.type === 'draining' && output.ids.toSorted().join() === draining.join())
        ? [draining]
        : [];
    const others = draining.filter((id) => id !== input.id);
    if (input.type === 'undo') return expecting('ok', others);
    const isAllowed = draining.includes(input.id) || others.length < input.spare;
    return isAllowed ? expecting('ok', [...others, input.id].sort()) : expecting('too_few', draining);
  },
  encode: (draining) => draining.join(),
  isRead: ({ type }) => type === 'look',
  describeInput: (input) =>
    input.type === 'look' ? `look at ${input.service}` : `${input.type} ${input.service}/${input.id}`,
  describeOutput: (output) => (output.type === 'draining' ? `draining [${output.ids.join(', ')}]` : output.type),
  describeState: (draining) => `draining [${draining.join(', ')}]`,
};
