import { onTestFinished, vi } from 'vitest';
import { Budget, type CallLane, type Ticket } from '../../../../src/server/api/admission/budget.ts';

const lanes = ['heartbeat', 'monitoring', 'request', 'watch'] as const;

/** One client gets 5 of 9 places if all are free, and otherwise fewer. */
export const maxPerClient = 5;
const size = { places: 9, bytes: 9 * 16 * 1024 };
const responseBytes = 1_000_000;

export function smallBudget(): Budget {
  return new Budget({ heartbeat: size, monitoring: size, request: size, watch: size, responseBytes });
}

/**
 * Call this after the server has started, so that its own timers stay real.
 * @returns a function that makes all held memory overdue
 */
export function stopClockOfHeldMemory(): () => void {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] });
  onTestFinished(() => void vi.useRealTimers());
  return () => vi.advanceTimersByTime(600_000);
}

/** @returns as many places as this client gets */
export function takePlaces(budget: Budget, lane: CallLane, client: string): Ticket[] {
  const tickets: Ticket[] = [];
  try {
    for (let next = budget.enter(lane, client, 0); !next.overLimit; next = budget.enter(lane, client, 0)) {
      tickets.push(next);
    }
  } catch {
    // It has its share.
  }
  return tickets;
}

/** Other clients take all places. */
export function fillLane(budget: Budget, lane: CallLane): Ticket[] {
  return Array.from({ length: size.places }, (_, i) => takePlaces(budget, lane, `other-${i}`)).flat();
}

/** The parts of a `smallBudget` of which something is taken. */
export function inUse(budget: Budget): string[] {
  const busy: string[] = lanes.filter((lane) => {
    const tickets = takePlaces(budget, lane, 'probe');
    for (const ticket of tickets) ticket.close();
    return tickets.length !== maxPerClient;
  });
  const all = budget.responses.begin('probe', responseBytes);
  if (all instanceof Promise) {
    busy.push('responses');
    void all.then((end) => end());
  } else all();
  return budget.held.bytes === 0 ? busy : [...busy, 'held'];
}
