/**
 * The members of a scene load this file with `node --import`. It sets their wall clock back by the milliseconds in the
 * file `CLOCK_SHIFT_FILE`, so that a scene of half an hour takes seconds. Leases use the monotonic clock, which stays real.
 */

import { readFileSync } from 'node:fs';

const readShift = () => Number(readFileSync(process.env.CLOCK_SHIFT_FILE, 'utf8'));

let shiftMs = readShift();
setInterval(() => {
  shiftMs = readShift();
}, 20).unref();

const realNow = Date.now;
Date.now = () => realNow() - shiftMs;

// gRPC compares its deadlines with `new Date()`, which does not call `Date.now`.
globalThis.Date = new Proxy(Date, {
  construct: (RealDate, values) => new RealDate(...(values.length > 0 ? values : [Date.now()])),
});
