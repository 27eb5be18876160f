import { z } from 'zod';
import { type Model, partitionBy } from '../model.ts';

const target = { lock: z.string(), claim: z.string() };

const lockInput = z.discriminatedUnion('type', [
  /** With `queue: false`, a lock that is not free refuses the claim. */
  z.strictObject({ type: z.literal('claim'), ...target, queue: z.boolean() }),
  z.strictObject({ type: z.literal('look'), ...target }),
  z.strictObject({ type: z.literal('release'), ...target }),
]);

const lockOutput = z.discriminatedUnion('type', [
  z.strictObject({ type: z.literal('held'), token: z.number() }),
  z.strictObject({ type: z.literal('waiting'), ahead: z.number() }),
  z.strictObject({ type: z.enum(['refused', 'released', 'absent']) }),
]);

export type LockInput = z.infer<typeof lockInput>;
export type LockOutput = z.infer<typeof lockOutput>;

interface LockState {
  /** The first claim holds the lock. */
  readonly queue: readonly string[];
  /** The greatest fencing token that a response has shown for this lock. */
  readonly token: number;
  /** Whether `token` belongs to the present holder. If it does not, the holder's token must be greater. */
  readonly isHoldersToken: boolean;
}

/** Locks that are granted in the order of their claims, with growing fencing tokens. No claim expires in this model. */
export const locksModel: Model<LockState, LockInput, LockOutput> = {
  name: 'locks',
  input: lockInput,
  output: () => lockOutput,
  partition: (history) => partitionBy(history, ({ lock }) => lock),
  initial: () => ({ queue: [], token: 0, isHoldersToken: false }),
  step: (state, input, output) => {
    const { queue } = state;
    const ahead = queue.indexOf(input.claim);
    const expecting = (type: LockOutput['type'], next: LockState) => (!output || output.type === type ? [next] : []);
    if (input.type === 'claim' && ahead < 0) {
      if (queue.length > 0 && !input.queue) return expecting('refused', state);
      return showing({ ...state, queue: [...queue, input.claim] }, queue.length, output);
    }
    if (ahead < 0) return expecting('absent', state);
    if (input.type !== 'release') return showing(state, ahead, output);
    const isHoldersToken = state.isHoldersToken && ahead > 0;
    return expecting('released', { ...state, queue: queue.toSpliced(ahead, 1), isHoldersToken });
  },
  encode: ({ queue, token, isHoldersToken }) => JSON.stringify([queue, token, isHoldersToken]),
  isRead: ({ type }) => type === 'look',
  describeInput: (input) =>
    `${input.type} ${input.lock} as ${input.claim}${input.type === 'claim' && !input.queue ? ' without waiting' : ''}`,
  describeOutput: (output) => {
    if (output.type === 'held') return `held with token ${output.token}`;
    return output.type === 'waiting' ? `waiting behind ${output.ahead}` : output.type;
  },
  describeState: ({ queue, token }) => `queue [${queue.join(', ')}], last token ${token}`,
};

/** Returns the states that can follow when a response shows the claim at this place of the queue. */
function showing(state: LockState, ahead: number, output: LockOutput | null): readonly LockState[] {
  if (output === null) return [state];
  if (ahead > 0) return output.type === 'waiting' && output.ahead === ahead ? [state] : [];
  if (output.type !== 'held') return [];
  const isPossible = state.isHoldersToken ? output.token === state.token : output.token > state.token;
  return isPossible ? [{ ...state, token: output.token, isHoldersToken: true }] : [];
}
