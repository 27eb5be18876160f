import { expect, test } from 'vitest';
import { Places } from '../../../src/projections/roster/places.ts';
import { unfit } from '../../../src/projections/roster/slot-lists.ts';
import { SimulatedRandom } from '../../simulation/random.ts';

interface Item {
  readonly of: { readonly id: string; readonly site: string; readonly host: string };
  readonly value: number;
}

const rank = ({ value }: Item): number => (value % 3 === 0 ? unfit : value);
const recencyOf = ({ value }: Item): number => value;

test('the searches of a set that grows and shrinks find the same items as a scan', () => {
  const random = new SimulatedRandom('places');
  const places = new Places<Item>({ recencyOf, indexesHosts: true });
  for (let step = 0; step < 3_000; step++) {
    const of = { id: `${random.integer(150)}`, site: random.pick(['a', 'a', 'b']), host: random.pick(['a', 'a', 'b']) };
    const isShrinking = step % 1_000 >= 600;
    if (random.chance(isShrinking ? 0.95 : 0.1)) places.delete(of.id);
    else places.set({ of, value: random.integer(50) });
    const bound = random.integer(52);
    const fitting = places.all().filter((each) => rank(each) >= bound);
    const atSite = fitting.filter((each) => each.of.site === of.site);
    const byRecency = places.all().sort((one, other) => one.value - other.value);
    expect(places.oldest(rank, bound)).toBe(fitting[0]);
    expect(places.newestAt(of.site, rank, bound)).toBe(atSite.at(-1));
    expect(places.newestOnHost(of.host, rank, bound)).toBe(fitting.findLast((each) => each.of.host === of.host));
    expect(places.hasOtherThan(of, rank, bound)).toBe(atSite.some((each) => each.of.id !== of.id));
    expect(places.newest()).toBe(byRecency.at(-1));
  }
});
