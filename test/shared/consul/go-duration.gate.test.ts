import { expect, test } from 'vitest';
import { secondsOf } from '../../../src/shared/consul/go-duration.ts';
import { SimulatedRandom } from '../../simulation/random.ts';

const nanosecondsPer = Object.entries({ ns: 1, us: 1e3, µs: 1e3, μs: 1e3, ms: 1e6, s: 1e9, m: 6e10, h: 3.6e12 });

test.each(Object.entries({ '0': 0, '120000ms': 120, '1m30s': 90, '.5h': 1_800, '1.s': 1 }))(
  '%s is %d s',
  (text, seconds) => expect(secondsOf(text)).toBe(seconds),
);

test.each(['', '10', 's', '.s', '-1s', '1 s', '1d', '1S', '1e3s', '1s\n', `${'9'.repeat(400)}s`])(
  '%j is no duration',
  (text) => expect(secondsOf(text)).toBeNull(),
);

test('a duration is the sum of its parts, and none with any other character in it', () => {
  const random = new SimulatedRandom('durations');
  for (let round = 0; round < 2_000; round++) {
    const parts = Array.from({ length: 1 + random.integer(4) }, () => {
      const [[unit, nanoseconds], amount] = [random.pick(nanosecondsPer), random.integer(400) / 4];
      return { text: `${amount}${unit}`, seconds: (amount * nanoseconds) / 1e9 };
    });
    const text = parts.map((part) => part.text).join('');
    const sum = parts.reduce((all, { seconds }) => all + seconds, 0);
    expect(secondsOf(text), text).toBeCloseTo(sum, 8);
    const at = random.integer(text.length + 1);
    const broken = text.slice(0, at) + random.pick([...' -x,\n٣']) + text.slice(at);
    expect(secondsOf(broken), broken).toBeNull();
  }
});
