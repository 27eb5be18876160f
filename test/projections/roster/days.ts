/*
 * Generates days of one service, and knows the truth about each minute. A scheduler keeps one slot for each desired
 * instance. Planned work and accidents run beside each other. This file knows nothing about the verdict.
 */

export const dayMinutes = 480;

/** What a process, a host or an operator does. `die` ends a process without a word to the registry. */
export type Verb =
  | 'start'
  | 'ready'
  | 'stop'
  | 'finish'
  | 'crash'
  | 'die'
  | 'fail'
  | 'drain'
  | 'restart'
  | 'undrain'
  | 'host-down'
  | 'host-up'
  | 'registry-restart';

export interface Act {
  readonly at: number;
  readonly verb: Verb;
  readonly id: string;
  readonly host: string;
  readonly version: string;
}

export interface Profile {
  readonly hasCheck: boolean;
  readonly minUp: number;
  /** Whether an instance whose check fails is removed after a minute, or stays listed. */
  readonly removesDead: boolean;
}

export interface Truth {
  /** `alarm`: a failure is due to be reported. `calm`: nothing is wrong. `either`: both answers can be defended. */
  readonly demand: 'alarm' | 'calm' | 'either';
  /** Whether an instance has been lacking for a minute, and nobody wanted that. */
  readonly hasLoss: boolean;
  /** Whether exactly the desired instances serve, and no work or accident is under way. */
  readonly isAtRest: boolean;
  /** The ids that the lacking slots have had since they last served. */
  readonly lost: readonly string[];
  /** The episode that caused the loss, or else the latest episode. */
  readonly episode: string;
}

export interface Day {
  readonly profile: Profile;
  readonly acts: readonly Act[];
  readonly minutes: readonly Truth[];
}

interface Process {
  readonly id: string;
  readonly host: string;
  readonly version: string;
  isAlive: boolean;
  isReady: boolean;
  isDrained: boolean;
}

interface Slot {
  readonly number: number;
  processes: Process[];
  /** An episode works on this slot, so the others leave it alone. */
  isHeld: boolean;
  trouble?:
    | { readonly episode: string; readonly since: number; readonly due: number; readonly ids: string[] }
    | undefined;
  loopsSince?: number | undefined;
}

/** An episode yields the seconds that it waits. */
type Episode = Generator<number, void>;

/** The time that any report gets: for a death, and for a start or a return that never comes. */
const [noticeS, startS] = [60, 720];
const never = Number.POSITIVE_INFINITY;
const serves = (each: Process) => each.isAlive && each.isReady && !each.isDrained;

export function randomOf(seed: number): () => number {
  let count = 0;
  return () => {
    let x = Math.imul(seed + 1, 0x9e3779b1) + Math.imul(++count, 0x7feb352d);
    for (const odd of [0x2c1b3c6d, 0x297a2d39, 0x45d9f3b]) x = Math.imul(x ^ (x >>> 15), odd);
    return ((x ^ (x >>> 16)) >>> 0) / 2 ** 32;
  };
}

/** @param pace divides the pauses between episodes, so that more of them overlap */
export function dayOf(seed: number, pace = 1): Day {
  const random = randomOf(seed);
  const between = (least: number, most: number) => least + Math.floor(random() * (most - least + 1));
  const chance = (share: number) => random() < share;
  const pick = <T>(list: readonly T[]) => list[between(0, list.length - 1)] as T;
  /** Short and long times are equally likely on a logarithmic scale. */
  const spread = (least: number, most: number) => Math.round(least * (most / least) ** random());

  const isJob = chance(0.06);
  const size = pick([1, 2, 2, 3, 3, 3, 4, 5, 6, 8]);
  const profile = {
    hasCheck: !isJob && chance(0.6),
    minUp: !isJob && size > 1 && chance(0.3) ? size - 1 : 0,
    removesDead: chance(0.5),
  };
  const hasFixedIds = chance(0.5);
  const hasFixedHosts = hasFixedIds ? chance(0.8) : chance(0.4);
  const reportsCrashes = chance(0.6);

  const acts: Act[] = [];
  const running: { at: number; episode: Episode }[] = [];
  const slots: Slot[] = [];
  const extras: Process[] = [];
  const failures: number[] = [];
  let [now, serial, release, busy, lastTrouble, latest, version] = [0, 0, 0, 0, -never, 'start', '1.0.0'];

  const act = (verb: Verb, { id, host, version }: Pick<Process, 'id' | 'host' | 'version'>) =>
    acts.push({ at: now, verb, id, host, version });
  const spawn = (episode: Episode) => running.push({ at: now, episode });
  const isFilled = (slot: Slot) => slot.processes.some(serves);
  const alive = (slot: Slot) => slot.processes.filter((each) => each.isAlive);
  const free = () => slots.filter((slot) => !slot.isHeld && isFilled(slot));
  const newHost = () => `10.0.${++serial >> 8}.${serial & 255}`;
  const newVersion = () => `1.${++release}.0`;

  function addSlot(): Slot {
    const slot = { number: ++serial, processes: [], isHeld: false };
    slots.push(slot);
    return slot;
  }

  /** A process that starts beside its predecessor needs an id and an address of its own. */
  function start(slot: Slot | null, ofVersion = version, host?: string): Process {
    const last = slot && alive(slot).length === 0 ? slot.processes.at(-1) : undefined;
    const id = last && hasFixedIds ? last.id : `i${++serial}`;
    const process = {
      id,
      host: host ?? (last && hasFixedHosts ? last.host : newHost()),
      version: ofVersion,
      isAlive: true,
      isReady: !profile.hasCheck,
      isDrained: false,
    };
    (slot?.processes ?? extras).push(process);
    slot?.trouble?.ids.push(id);
    act('start', process);
    return process;
  }

  function* ready(process: Process, seconds = spread(3, 120)): Episode {
    if (!profile.hasCheck) return;
    yield seconds;
    if (!process.isAlive) return;
    process.isReady = true;
    act('ready', process);
  }

  function end(process: Process, verb: Verb): void {
    if (!process.isAlive) return;
    process.isAlive = false;
    if (verb === 'crash' || verb === 'die') failures.push(now);
    act(verb, process);
  }

  function drain(process: Process, verb: 'drain' | 'restart' | 'undrain'): void {
    process.isDrained = verb !== 'undrain';
    if (process.isAlive) act(verb, process);
  }

  const crash = (process: Process) => end(process, reportsCrashes ? 'crash' : 'die');
  function stopAll(slot: Slot): void {
    for (const each of alive(slot)) end(each, 'stop');
  }

  function harm(slot: Slot, episode: string, graceS: number): void {
    if (isFilled(slot)) return;
    slot.trouble ??= { episode, since: now, due: now + graceS, ids: slot.processes.slice(-2).map(({ id }) => id) };
  }

  function* repair(slot: Slot, afterS: number): Episode {
    yield afterS;
    while (slot.isHeld) yield 10;
    if (!slots.includes(slot) || alive(slot).length > 0) return;
    yield* ready(start(slot));
  }

  function* holding(slot: Slot, work: () => Episode): Episode {
    while (slot.isHeld) yield 10;
    if (!slots.includes(slot)) return;
    slot.isHeld = true;
    yield* work();
    slot.isHeld = false;
  }

  function* roll(isStartFirst: boolean, only = [...slots]): Episode {
    const [pause, drains] = [spread(2, 180), chance(0.4)];
    for (const slot of only) {
      yield* holding(slot, function* () {
        const old = alive(slot);
        if (isStartFirst) yield* ready(start(slot));
        if (drains) for (const each of old) drain(each, 'drain');
        yield drains ? between(5, 30) : 1;
        for (const each of old) end(each, 'stop');
        yield between(1, 20);
        if (!isStartFirst) yield* ready(start(slot));
      });
      yield pause;
    }
  }

  /** Starts a process of a bad version, which replaces the processes in `old` and crashes after `lifeS`. */
  function* startAndCrash(slot: Slot, old: readonly Process[], bad: string, lifeS: number, episode: string): Episode {
    const process = start(slot, bad);
    if (lifeS > 0) yield* ready(process, 5);
    if (lifeS > 0) for (const each of old) end(each, 'stop');
    spawn(
      (function* () {
        yield lifeS + 3;
        if (!process.isAlive) return;
        crash(process);
        harm(slot, episode, lifeS === 0 && !reportsCrashes ? startS : noticeS);
      })(),
    );
  }

  function* badRelease(kind: 'crashes' | 'never ready' | 'never registers'): Episode {
    const [episode, bad, isStartFirst] = [
      `release that ${kind}`.replace('never ready', 'never gets ready'),
      newVersion(),
      chance(0.3),
    ];
    const hit = free().slice(0, between(1, slots.length));
    const lifeS = profile.hasCheck && chance(0.5) ? 0 : spread(5, 300);
    for (const slot of hit) slot.isHeld = true;
    for (const slot of hit) {
      const old = alive(slot);
      if (!isStartFirst) stopAll(slot);
      yield between(1, 20);
      if (kind === 'never registers') harm(slot, episode, never);
      else if (kind === 'never ready') {
        start(slot, bad);
        harm(slot, episode, startS);
      } else yield* startAndCrash(slot, old, bad, lifeS, episode);
      yield spread(5, 60);
    }
    yield spread(300, 3000);
    for (const slot of hit) {
      for (const each of alive(slot)) if (each.version === bad) end(each, 'stop');
      yield between(1, 10);
      if (alive(slot).length === 0) yield* ready(start(slot));
      slot.isHeld = false;
    }
  }

  const work: Record<string, () => Episode> = {
    *'scale out'() {
      for (let left = between(1, 3); left > 0; left--) spawn(ready(start(addSlot())));
      yield 120;
    },
    *'scale in'() {
      const endsMachines = chance(0.5);
      for (const slot of free().slice(0, Math.min(between(1, 3), slots.length - Math.max(1, profile.minUp)))) {
        slots.splice(slots.indexOf(slot), 1);
        const [process] = alive(slot);
        stopAll(slot);
        if (endsMachines && process) act('host-down', process);
      }
      yield 1;
    },
    *'rolling update, stop first'() {
      version = newVersion();
      yield* roll(false);
    },
    *'rolling update, start first'() {
      version = newVersion();
      yield* roll(true);
    },
    *'safe restart'() {
      const returns = chance(0.75);
      for (const slot of slots.length > 1 ? free() : []) {
        let isStuck = false;
        yield* holding(slot, function* () {
          const [old] = alive(slot);
          if (!old || !serves(old)) return;
          drain(old, 'restart');
          yield 10;
          end(old, 'stop');
          yield between(2, 20);
          isStuck = !returns;
          if (isStuck) {
            harm(slot, 'safe restart without return', startS);
            yield spread(600, 3000);
          }
          const process = start(slot, version, old.host);
          process.isDrained = true;
          yield* ready(process);
          yield 15;
          drain(process, 'undrain');
        });
        if (isStuck) return;
      }
    },
    *'blue-green'() {
      version = newVersion();
      const blue = slots.flatMap(alive);
      for (const slot of slots) if (!slot.isHeld) spawn(ready(start(slot)));
      yield 125 + spread(10, 1500);
      const done = blue.filter((each) =>
        slots.some(
          (slot) => slot.processes.includes(each) && slot.processes.some((other) => other !== each && serves(other)),
        ),
      );
      for (const each of done) drain(each, 'drain');
      yield spread(10, 900);
      const verb = chance(0.2) ? 'crash' : 'stop';
      for (const each of done) end(each, verb);
    },
    *canary() {
      const process = start(null, newVersion());
      yield* ready(process);
      yield spread(20, 1800);
      if (chance(0.5)) crash(process);
      else end(process, 'stop');
    },
    *'early replacement'() {
      const slot = pick(free());
      if (!slot) return;
      yield* holding(slot, function* () {
        const old = alive(slot);
        yield* ready(start(slot));
        yield spread(5, 120);
        for (const each of old) end(each, 'die');
      });
    },
    *reboot() {
      const isEnabled = chance(0.6);
      const hit = free().slice(0, between(1, slots.length));
      for (const slot of hit) {
        spawn(
          holding(slot, function* () {
            const [old] = alive(slot);
            if (!old) return;
            stopAll(slot);
            act('host-down', old);
            yield between(40, 240);
            act('host-up', old);
            if (!isEnabled) harm(slot, 'reboot without return', startS);
            yield isEnabled ? 5 : spread(900, 5400);
            yield* ready(start(slot, version, old.host));
          }),
        );
        yield isEnabled ? 400 : 20;
      }
    },
    'release that crashes': () => badRelease('crashes'),
    'release that never gets ready': () => badRelease(profile.hasCheck ? 'never ready' : 'crashes'),
    'release that never registers': () => badRelease('never registers'),
    *'short job beside the service'() {
      const process = start(null);
      yield* ready(process);
      yield spread(10, 240);
      end(process, 'finish');
    },
  };

  function* lose(
    episode: string,
    count: number,
    kill: (process: Process) => void,
    afterS: number,
    graceS = noticeS,
  ): Episode {
    const candidates = free();
    for (let left = Math.min(count, candidates.length); left > 0; left--) {
      const [slot] = candidates.splice(between(0, candidates.length - 1), 1);
      if (!slot || slot.isHeld) continue;
      for (const each of alive(slot)) kill(each);
      harm(slot, episode, graceS);
      spawn(repair(slot, afterS));
      yield between(0, 15);
    }
  }

  const accidents: Record<string, () => Episode> = {
    'crash, replaced at once': () => lose('crash, replaced at once', 1, crash, spread(2, 60)),
    'crash, replaced late': () => lose('crash, replaced late', 1, crash, spread(120, 5400)),
    'several crashes': () => lose('several crashes', between(2, 5), crash, spread(30, 3000)),
    'host dies': () => lose('host dies', 1, (each) => end(each, 'die'), spread(120, 5400)),
    'mistyped stop': () => lose('mistyped stop', between(1, 5), (each) => end(each, 'stop'), spread(300, 3000), never),
    *'crash loop'() {
      const slot = pick(free());
      if (!slot) return;
      yield* holding(slot, function* () {
        const lifeS = spread(10, 200);
        for (let round = 1, rounds = between(4, 12); round <= rounds; round++) {
          for (const each of alive(slot)) crash(each);
          harm(slot, 'crash loop', noticeS);
          if (round === 4) slot.loopsSince = now;
          yield between(2, 15);
          if (round === rounds) slot.loopsSince = undefined;
          yield* ready(start(slot), 5);
          yield lifeS;
        }
      });
    },
    *'registry restart'() {
      act('registry-restart', { id: '', host: '', version });
      yield 1;
    },
  };

  function* lane(episodes: Record<string, () => Episode>, meanPauseS: number): Episode {
    for (;;) {
      yield 30 + Math.round((-Math.log(1 - random()) * meanPauseS) / pace);
      if (slots.length === 0) return;
      latest = pick(Object.keys(episodes));
      busy++;
      yield* episodes[latest]?.() ?? [];
      busy--;
    }
  }

  /** A job runs again and again. A run that crashed is a failure until the next run begins. */
  function* job(): Episode {
    latest = 'short jobs';
    for (const periodS = spread(300, 3000); ;) {
      const slot = slots[0] ?? addSlot();
      const process = start(slot);
      yield spread(5, 200);
      end(process, chance(0.15) ? 'crash' : 'finish');
      if (acts.at(-1)?.verb === 'crash') harm(slot, 'short job crashes', noticeS);
      else slots.pop();
      yield periodS;
    }
  }

  /** The operator retires the service, and tells nobody. */
  function* retirement(): Episode {
    yield (dayMinutes - between(30, 90)) * 60;
    while (busy > 0 || slots.some((slot) => slot.isHeld || !isFilled(slot))) yield 30;
    latest = 'retirement';
    for (const slot of slots.splice(0)) stopAll(slot);
  }

  function truth(): Truth {
    const serving = [...slots.flatMap((slot) => slot.processes), ...extras].filter(serves).length;
    const troubles = slots.flatMap((slot) => slot.trouble ?? []);
    const lacking = serving < slots.length ? troubles.filter(({ since }) => now >= since + noticeS) : [];
    const due = lacking.find((each) => now >= each.due || (serving < profile.minUp && now >= each.since + startS));
    const loops = slots.some(({ loopsSince = never }) => now >= loopsSince + noticeS);
    const isShaken = troubles.length > 0 || now < lastTrouble + noticeS || (failures.at(-3) ?? -never) > now - 960;
    const isThin = slots.length > 0 && (serving * 2 < slots.length || serving < profile.minUp);
    return {
      demand: due || loops ? 'alarm' : isShaken || isThin ? 'either' : 'calm',
      hasLoss: lacking.length > 0,
      isAtRest: !isShaken && busy === 0 && serving === slots.length && slots.every((slot) => !slot.isHeld),
      lost: troubles.flatMap(({ ids }) => ids),
      episode: loops ? 'crash loop' : ((due ?? lacking[0])?.episode ?? latest),
    };
  }

  spawn(
    isJob
      ? job()
      : (function* () {
          for (let left = size; left > 0; left--) spawn(ready(start(addSlot()), between(3, 10)));
          yield 900;
          spawn(lane(work, 3000));
          spawn(lane(accidents, 6000));
          if (chance(0.1)) spawn(retirement());
        })(),
  );

  const minutes: Truth[] = [];
  while (minutes.length < dayMinutes) {
    const sampleAt = (minutes.length + 1) * 60;
    const next = running.reduce<(typeof running)[number] | undefined>(
      (first, each) => (first && first.at <= each.at ? first : each),
      undefined,
    );
    if (!next || next.at > sampleAt) {
      now = sampleAt;
      minutes.push(truth());
      continue;
    }
    now = next.at;
    const step = next.episode.next();
    if (step.done) running.splice(running.indexOf(next), 1);
    else next.at += step.value;
    for (const slot of slots) {
      if (slot.trouble) lastTrouble = now;
      if (isFilled(slot)) slot.trouble = undefined;
    }
  }
  return { profile, acts, minutes };
}
