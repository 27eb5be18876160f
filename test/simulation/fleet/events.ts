/**
 * The events of a day. An event of a process names a service and hosts, and an event of a host names only hosts. With
 * `for=`, the event is undone after that time. A new program is ready after `start=`, and crashes after `lives=`.
 * A `reboot` that names a service installs a new program for it. After `power-off` with `restart=no`, containers stay down.
 * `remove` is a scale-in, and `stop` is a clean stop that nobody wanted. With `pre=`, a new program is a pre-release.
 * With `answers=`, a new program passes its probes, and gives that status to every call.
 * `reuse` kills a process, and gives its address to the service that `by=` names, until the next process starts.
 * `restart` keeps the version, and its `answers=` is a bad configuration. `kill-worker` leaves the server running.
 * With `share=`, only that percentage of the calls fails. `to=` limits a fault of the callers on a host to one service.
 */

import { checkPace } from './bounds.ts';
import type { DayEvent } from './day.ts';
import { type Fleet, firstProgram } from './fleet.ts';
import type { Machine } from './machine.ts';
import type { Operators } from './operators.ts';
import { type CallerFault, type Ending, isBad, type Program, type SpellKind } from './truth.ts';
import type { Unit } from './unit.ts';

export function perform(fleet: Fleet, operators: Operators, event: DayEvent): void {
  const { verb, words, options } = event;
  const { world, members, day } = fleet;
  const msOf = (key: string, absentMs = Infinity) =>
    options[key] === 'never' ? Infinity : Number(options[key] ?? absentMs / 1_000) * 1_000;
  const forMs = msOf('for');
  const service = day.services.find(({ label }) => label === words[0]);
  const machines = fleet.machinesOf(words.at(-1)?.split(',') ?? []).filter(({ isOn }) => isOn || verb === 'cut');
  const units = machines
    .flatMap((each) => each.units)
    .filter((each) => each.place.service === service && each.isEnabled);
  const release: Program = {
    version: `2.${event.atMs / 1_000}.0${options.pre ? `-${options.pre}` : ''}`,
    startMs: msOf('start', firstProgram.startMs),
    livesMs: msOf('lives'),
    isWrapped: options.wrapped === 'yes',
    firstStatus: options.status,
    answers: options.answers as Program['answers'],
  };
  const later = (undo: () => void) => world.after(forMs, undo);
  const die = (unit: Unit, how: Ending) => {
    unit.die(how);
    later(() => unit.start());
  };
  const disturbProbes = ({ place }: Unit, kind: SpellKind, lengthMs: number) => {
    if (place.service.health === 'heartbeats') return;
    const spell = place.begin(kind);
    world.after(lengthMs, () => place.close(spell));
  };
  const share = options.share === undefined ? undefined : Number(options.share) / 100;
  const period = { fromMs: world.nowMs, untilMs: world.nowMs + forMs };
  const hinder = (kind: CallerFault['kind'], { name }: Machine) =>
    fleet.truth.callerFaults.push({ ...period, kind, host: name, to: options.to, share });
  const habits = {
    waitMs: msOf('wait', isBad(release) ? 90_000 : 1_200_000),
    installMs: msOf('takes', 0),
    stayUpMs: msOf('stay-up', 0),
    interruptMs: msOf('interrupt'),
    repeatMs: msOf('repeat'),
    followsHint: options.then === 'hint',
  };

  const ofUnit: Record<string, (unit: Unit, position: number) => unknown> = {
    crash: (unit) => die(unit, 'crashed'),
    kill: (unit) => die(unit, 'killed'),
    'out-of-memory': (unit) => die(unit, 'memory'),
    'kill-worker': (unit) => unit.killWorker(),
    hang: (unit) => unit.hang(forMs),
    reuse: (unit) => {
      die(unit, 'killed');
      unit.place.stranger = options.by;
    },
    'reset-calls': (unit) => unit.failCalls('reset', forMs),
    'answer-500': (unit) => unit.failCalls('500', forMs, share),
    'answer-503': (unit) => unit.failCalls('503', forMs, share),
    'wrong-port': (unit) => unit.failCalls('wrong-port', forMs),
    'crash-loop': (unit) => {
      // A crash loop must not cure a release that crashes sooner.
      unit.program = { ...unit.program, livesMs: Math.min(unit.program.livesMs, release.livesMs) };
      unit.die('crashed');
      world.after(1_000, () => unit.start());
    },
    'fail-probe': (unit) => disturbProbes(unit, 'probe', checkPace.interval * 1_000),
    warn: (unit) => disturbProbes(unit, 'warning', forMs),
    // `deploy` restarts one host after another without asking the registry, and `roll-out` uses `drain -- COMMAND`.
    deploy: (unit, position) => world.after(position * msOf('every', 0), () => void unit.restart(release)),
    restart: (unit) => void unit.restart({ ...release, version: unit.program.version }),
    stop: (unit) => {
      unit.stopUnwanted();
      later(() => unit.start());
    },
    'reboot-without': (unit) => unit.machine.rebootWithout(unit),
    remove: (unit) => unit.remove(),
    drain: (unit) => operators.drain(unit, forMs),
    maintain: (unit) => operators.maintain(unit, forMs),
  };
  const ofMachine: Record<string, (machine: Machine) => unknown> = {
    add: (machine) => service && fleet.add(service, machine, { ...release, version: firstProgram.version }),
    'power-off': (machine) => {
      machine.powerOff();
      later(() => machine.powerOn(options.restart !== 'no'));
    },
    'kill-agent': (machine) => {
      machine.killAgent();
      later(() => machine.startAgent());
    },
    'hang-agent': (machine) => machine.hangAgent(forMs),
    move: (machine) => {
      machine.move();
      later(() => {
        machine.killAgent();
        machine.startAgent();
      });
    },
    cut: (machine) => machine.cut(forMs),
    firewall: (machine) => hinder('firewall', machine),
    'no-files': (machine) => hinder('no-files', machine),
    'bad-url': (machine) => hinder('bad-url', machine),
    'lose-events': (machine) => machine.disturbEngine('lose-events', forMs),
    'break-events': (machine) => machine.disturbEngine('break-events', forMs),
    'kill-engine': (machine) => machine.disturbEngine('kill-engine', forMs),
    reboot: (machine) => operators.reboot(machine, habits, new Map(units.map((unit) => [unit, release]))),
  };

  fleet.story.tell(`> ${event.text}`);
  if (ofUnit[verb]) units.forEach(ofUnit[verb]);
  else if (ofMachine[verb]) machines.forEach(ofMachine[verb]);
  else if (verb === 'roll-out') operators.rollOut(units, release, habits);
  else if (verb === 'provider-fails') fleet.truth.providerOutages.push(period);
  else if (verb === 'kill-members') members.kill(Number(words[0]), forMs);
  else if (verb === 'hang-sync') fleet.kubernetes.hangSync(forMs);
  else if (verb === 'slow-disk') members.slowOneDisk(forMs);
  else throw new Error(`There is no event "${verb}". test/simulation/fleet/events.ts has all events.`);
}
