import { expect } from 'vitest';
import type { RegistryEvent } from '../src/shared/replicated/machine.ts';
import { wholeEventOf } from '../src/state/registry/catalog/packed-events.ts';

// A packed event has its values in private fields, so `toEqual` would find any two of them equal.
expect.addEqualityTesters([
  function (one: RegistryEvent, other: RegistryEvent, testers) {
    const [wholeOne, wholeOther] = [wholeEventOf(one), wholeEventOf(other)];
    return Object.is(wholeOne, one) && Object.is(wholeOther, other)
      ? undefined
      : this.equals(wholeOne, wholeOther, testers);
  },
]);
