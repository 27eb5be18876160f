/** The codecs of `command-table.ts` for the commands that drain instances. */

import { maxReasonCharacters } from '../../../shared/replicated/causes/reasons.ts';
import { maxOutputBytes } from '../../../shared/replicated/checks/checks.ts';
import { maxServicesOfNode, parseNodeMaintenance } from '../../../shared/replicated/drains/node-request.ts';
import type { RestartRun } from '../../../shared/replicated/drains/runs.ts';
import { levelFor } from '../../../shared/replicated/feature-levels.ts';
import type { SetMaintenanceCommand } from '../../../shared/replicated/machine.ts';
import { parseMaintenance } from '../../../shared/replicated/validation/validation.ts';
import type { Table, WireRun } from '../command-codecs.ts';

/** A character takes at most four bytes. */
export const maxReasonBytes = 4 * maxReasonCharacters;

export const drainCodecs: Pick<Table, 'set-maintenance' | 'set-node-maintenance'> = {
  'set-maintenance': {
    field: 'setMaintenance',
    level: levelFor.drains,
    toWire: ({
      name,
      id,
      draining,
      weight,
      holder,
      reason,
      note,
      min_up: minUp,
      force,
      restart,
      run,
      arrivedAtIndex,
    }) => ({
      name,
      id,
      ...given({
        draining,
        weight,
        ...asLogged({ holder, reason }),
        note,
        minUp,
        force,
        restart,
        run: run && runToWire(run),
        arrivedAtIndex,
      }),
    }),
    fromWire: (
      { name, id, draining, weight, reason, note, minUp: min_up, force, restart, run, arrivedAtIndex },
      requested,
    ) => ({
      type: 'set-maintenance',
      name,
      id,
      ...given({
        draining,
        weight,
        ...holderIn(reason, draining),
        note,
        min_up,
        force,
        restart,
        run: run && runFromWire(run),
        arrivedAtIndex,
      }),
      ...requested,
    }),
    check({
      type: _type,
      actor: _actor,
      within: _within,
      arrivedAtIndex: _index,
      holder: _holder,
      reason,
      note,
      ...update
    }) {
      parseMaintenance(update);
      checkReasons({ reason, note });
    },
  },
  'set-node-maintenance': {
    field: 'setNodeMaintenance',
    level: levelFor.nodeDrains,
    toWire: ({
      node,
      draining,
      services,
      holder,
      reason,
      note,
      min_up: minUp,
      force,
      restart,
      run,
      arrivedAtIndex,
    }) => ({
      node,
      draining,
      services: services.map(({ name, environments, min_up }) => ({
        name,
        within: environments ? { environments } : null,
        ...given({ minUp: min_up }),
      })),
      ...given({
        ...asLogged({ holder, reason }),
        note,
        minUp,
        force,
        restart,
        run: run && runToWire(run),
        arrivedAtIndex,
      }),
    }),
    fromWire: (
      { node, draining, services, reason, note, minUp: min_up, force, restart, run, arrivedAtIndex },
      { actor },
    ) => ({
      type: 'set-node-maintenance',
      node,
      draining,
      services: services.map(({ name, within, minUp }) => ({
        name,
        ...given({ environments: within?.environments, min_up: minUp }),
      })),
      ...given({
        ...holderIn(reason, draining),
        note,
        min_up,
        force,
        restart,
        run: run && runFromWire(run),
        arrivedAtIndex,
        actor,
      }),
    }),
    check({ type: _type, actor: _actor, services, arrivedAtIndex: _index, holder: _holder, reason, note, ...update }) {
      parseNodeMaintenance(update);
      checkReasons({ reason, note });
      if (services.length > maxServicesOfNode) throw new Error(`It names more than ${maxServicesOfNode} services.`);
    },
  },
};

type Held = Pick<SetMaintenanceCommand, 'holder' | 'reason'>;

/** The log has no field for the holder. It marks a command of the maintenance with a reason, so its end has one too. */
const endOfMaintenance = 'the maintenance has ended';

/** Returns a command with its holder as the log and the request ids state it. */
export function asLogged<Fields extends Held>({ holder, ...fields }: Fields): Omit<Fields, 'holder'> {
  return holder ? { ...fields, reason: fields.reason ?? endOfMaintenance } : fields;
}

function holderIn(reason: string | undefined, draining: boolean | undefined): Held {
  if (!reason) return { reason };
  return { holder: 'maintenance', reason: draining === false && reason === endOfMaintenance ? undefined : reason };
}

function runToWire({ id, step, due_in: dueIn, hold }: RestartRun): WireRun {
  return { id, ...given({ step, dueIn, hold }) };
}

function runFromWire({ id, step, dueIn: due_in, hold }: WireRun): RestartRun {
  return { id, ...given({ step, due_in, hold }) };
}

function checkReasons({ reason = '', note = '' }: Pick<SetMaintenanceCommand, 'reason' | 'note'>): void {
  if (Buffer.byteLength(reason) > maxOutputBytes || Buffer.byteLength(note) > maxReasonBytes)
    throw new Error('Its reason is too long.');
}

/** Omits the fields that are `undefined`. */
function given<Fields extends object>(fields: Fields): Partial<Fields> {
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => value !== undefined)) as Partial<Fields>;
}
