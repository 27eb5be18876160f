import { reporterOf } from '../../../src/client/by-name/reporting-client.ts';
import type { SimulatedProcess } from '../process.ts';
import { CallerByName } from './caller-by-name.ts';
import { choiceIn } from './callers.ts';
import type { Fleet } from './fleet.ts';
import type { ClientProcess, Machine } from './machine.ts';
import type { Unit } from './unit.ts';

const callEveryMs = 1_000;

/** Runs a program that calls every service by name while its host is on. The real reporter tells the members of failures. */
export function startWitness(fleet: Fleet, machine: Machine, judgesCalls: boolean): void {
  const witness = {
    name: `shop-${machine.name}`,
    host: machine.name,
    cuts: machine.cuts,
    sinceMs: Infinity,
    endsMs: [] as number[],
  };
  fleet.truth.witnesses.push(witness);
  const start = (): SimulatedProcess => {
    const { process, client } = machine.spawn();
    const reporter = reporterOf(client, witness.name);
    witness.sinceMs = fleet.truth.nowMs;
    process.whenDead(() => {
      witness.sinceMs = Infinity;
      witness.endsMs.push(fleet.truth.nowMs);
    });
    for (const service of fleet.day.services) {
      const view = client.follow({ services: [service.name], environment: service.environment });
      const caller = new CallerByName(fleet, { service, machine }, view, { reporter, witness, judgesCalls });
      const call = () => {
        process.clock.after(callEveryMs, call);
        const choice = choiceIn(view, service.name);
        if (choice) caller.call(choice);
      };
      call();
    }
    return process;
  };
  let running: SimulatedProcess | undefined;
  fleet.every(callEveryMs, () => {
    if (machine.isOn && !running?.isAlive) running = start();
  });
}

/** Lets a ready process call the service that its own service calls, and report in the name of its own service. */
export function startCalls(fleet: Fleet, unit: Unit, { process, client }: ClientProcess): void {
  const { truth, day } = fleet;
  const { place, machine } = unit;
  const { name, calls, callEveryMs: everyMs } = place.service;
  const service = day.services.find(({ label }) => label === calls);
  if (!service) return;
  const witness = { name, place, host: machine.name, cuts: machine.cuts, sinceMs: truth.nowMs, endsMs: [] as number[] };
  truth.witnesses.push(witness);
  process.whenDead(() => {
    witness.sinceMs = Infinity;
    witness.endsMs.push(truth.nowMs);
  });
  const view = client.follow({ services: [service.name], environment: service.environment });
  const caller = new CallerByName(fleet, { service, machine }, view, {
    reporter: reporterOf(client, name),
    witness,
    judgesCalls: false,
    methods: everyMs > callEveryMs ? ['GET'] : undefined,
  });
  const call = () => {
    process.clock.after(everyMs, call);
    const choice = choiceIn(view, service.name);
    if (choice) caller.call(choice);
    unit.passOn('502', truth.isWalled(machine.name, service) || !truth.placesOf(calls).some(({ works }) => works));
  };
  process.clock.after(callEveryMs, call);
}
