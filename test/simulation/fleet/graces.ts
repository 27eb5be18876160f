import type { Fleet } from './fleet.ts';
import type { Machine } from './machine.ts';
import { deaths, silences } from './truth.ts';

/** The manual demands this many silent hosts for a mass silence. */
const minHosts = 5;

/** A host can still seem silent this long after the cause has ended, because it must connect again. */
const lingerMs = 30_000;

/** A tick of the fleet's members lasts 250 ms, which no real member allows, and ages the leases by only 200 ms. */
const leaseClockSpeed = 0.8;

/** Tells the truth of each second in which enough hosts may seem silent for a grace to begin. */
export function noteGraces(fleet: Fleet): void {
  const { truth, machines, day } = fleet;
  // The members learn the time of the lease clock once a second.
  const graceMs = ((day.graceSeconds + 1) * 1_000) / leaseClockSpeed;
  const silentMs = new Map<Machine, number>();
  fleet.every(1_000, () => {
    const { nowMs, outages } = truth;
    for (const machine of machines) {
      const isCut = [...outages, ...machine.cuts].some(({ untilMs }) => untilMs > nowMs);
      if (isCut || hasLostSender(machine)) silentMs.set(machine, nowMs);
    }
    if ([...silentMs.values()].filter((atMs) => nowMs - atMs <= lingerMs).length >= minHosts)
      truth.graces.push({ fromMs: nowMs, untilMs: nowMs + graceMs });
  });
}

function hasLostSender({ isOn, units }: Machine): boolean {
  const served = units.map(({ place }) => place).filter(({ firstAnswerMs }) => firstAnswerMs < Infinity);
  return !isOn || served.some((place) => place.has(...silences, ...(place.service.isHosted ? [] : deaths)));
}
