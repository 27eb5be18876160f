import { type XdsRequest, xdsMessageOf, xdsPath, xdsTypes } from '../bench/systems/xds-stream.ts';
import { largeService, type Request, times } from './requests.ts';

/** Streams that differ from each other share nothing in the member. */
const differentStreams = 500;

type Subscription = Pick<XdsRequest, 'names'> & { readonly region?: string };

/** This maps each shape to the resources that its streams request. */
const subscriptions = {
  plain: () => [{ names: [largeService] }],
  regions: () => times(differentStreams, (i) => ({ names: [largeService], region: `region-${i}` })),
  'many-services': () => times(differentStreams, (i) => ({ names: times(200, (k) => `s-${i}-${k}`) })),
  'many-selections': () => times(differentStreams, (i) => ({ names: times(200, (k) => `t${i}-${k}.${largeService}`) })),
  'too-many-names': () => [{ names: times(5_000, (k) => `s-${k}`) }],
  'long-names': () => times(differentStreams, (i) => ({ names: times(20, (k) => `${i}-${k}`.padEnd(2_000, 'x')) })),
} satisfies Record<string, () => Subscription[]>;

export type XdsShape = keyof typeof subscriptions;
export const xdsShapes = Object.keys(subscriptions) as XdsShape[];

/** Each request opens a stream, and subscribes to all three types of resources. */
export function xdsRequests(shape: XdsShape): Request[] {
  return subscriptions[shape]().map(({ names, region = '' }: Subscription) => {
    const node = { id: 'memory', locality: { region } };
    const bytes = Buffer.concat(Object.values(xdsTypes).map((type) => xdsMessageOf({ type, names, node })));
    return { operation: 'StreamAggregatedResources', path: xdsPath, headers: {}, bytes, isStream: true };
  });
}
