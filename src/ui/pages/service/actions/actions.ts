import type { OutgoingRequest } from '../../../../client/rest/requests.ts';
import type { InstanceRecord } from '../../../../shared/replicated/records.ts';

export type ActionKind = 'drain' | 'undrain' | 'weigh' | 'deregister';

/** A change of an instance that the user has chosen and has yet to confirm. */
export interface Action {
  readonly kind: ActionKind;
  /** The instance as it was when the user chose the action. */
  readonly instance: InstanceRecord;
}

/** The values that the user enters in the confirmation. An empty reason is not sent. */
export interface ActionInput {
  readonly reason: string;
  readonly weight: number;
  /** If true, a drain succeeds even if it leaves the service below its minimum. */
  readonly force?: boolean;
}

/** The label of the button that opens the confirmation, and of the button that confirms. */
export const labels: Readonly<Record<ActionKind, string>> = {
  drain: 'Drain',
  undrain: 'Undrain',
  weigh: 'Set weight',
  deregister: 'Deregister',
};

export function requestFor(
  { kind, instance: { name, id } }: Action,
  { reason, weight, force }: ActionInput,
): OutgoingRequest {
  const path = `/v1/services/${name}/${id}`;
  const why = reason === '' ? {} : { reason };
  if (kind === 'deregister') return { method: 'DELETE', path, query: new URLSearchParams(why) };
  const body = {
    drain: { draining: true, ...why, ...(force && { force }) },
    undrain: { draining: false },
    weigh: { weight },
  }[kind];
  return { method: 'PATCH', path: `${path}/maintenance`, body, returns: ['draining', 'weight'] };
}
