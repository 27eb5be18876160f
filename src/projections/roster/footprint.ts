/**
 * Rosters outlive their instances, and no quota covers them. So they keep only short texts, and estimate their own memory.
 * The estimates depend only on stored values, because all members must forget the same departures.
 */

import { createHash } from 'node:crypto';
import { copyOf } from '../../shared/base/text/own-copy.ts';
import type { Failure } from '../../shared/model/verdict.ts';
import type { Series } from './crash-loops.ts';
import type { InstanceObservation } from './observations.ts';

/** All rosters together keep this much of the instances that are no longer listed. */
export const maxDepartedBytes = 32 * 1024 ** 2;

/** The estimated heap of a roster with its empty maps, and with its entries in the table of all rosters. */
export const bytesPerRoster = 1_200;

/** The estimated heap of an observation without its texts, but with its vacancy and its entries in the indexes. */
const bytesPerObservation = 680;
const bytesPerSeries = 300;
const bytesPerFailure = 100;

/** A label can have an id of 128 characters and a host name of 253. */
const maxTextCharacters = 400;

/** Sites are only compared, so a longer one is replaced by its hash. */
const maxSiteCharacters = 128;

export function shortSite(site: string | undefined): string | undefined {
  if (site === undefined) return undefined;
  return site.length > maxSiteCharacters ? createHash('sha256').update(site).digest('base64url') : copyOf(site);
}

/** Cuts the texts that come from metadata or addresses, and copies them, because a substring keeps its source in memory. */
export function withShortTexts(seen: InstanceObservation): InstanceObservation {
  const { label, site, host, failure } = seen;
  return {
    ...seen,
    label: shortText(label),
    site: shortSite(site),
    host: shortText(host),
    failure: failure && shortFailure(failure),
  };
}

/**
 * Only the history has a longer list. The text adds nothing to the estimate, which must be the same in all releases. It fits
 * into the estimate of a roster's `last`, whose other texts belong to a vacancy too.
 */
export function withDependencies(seen: InstanceObservation, names: readonly string[] = []): InstanceObservation {
  const dependencies = names.join(' ');
  return dependencies && dependencies.length <= maxTextCharacters ? { ...seen, dependencies } : seen;
}

export function shortFailure(failure: Failure): Failure {
  const { label, node, reason } = failure;
  return {
    ...failure,
    ...(label && { label: shortText(label) }),
    ...(node && { node: shortText(node) }),
    ...(reason && { reason: shortText(reason) }),
  };
}

function shortText<Text extends string | undefined>(text: Text): Text {
  return (text && copyOf(text.slice(0, maxTextCharacters))) as Text;
}

export function bytesOfObservation({ id, version, label, site, host, failure }: InstanceObservation): number {
  const texts = bytesOfText(label) + bytesOfText(site) + bytesOfText(host);
  return bytesPerObservation + id.length + version.length + texts + bytesOfFailure(failure);
}

export function bytesOfFailure(failure: Failure | undefined): number {
  if (!failure) return 0;
  const { instance, label, node, reason } = failure;
  return bytesPerFailure + bytesOfText(instance) + bytesOfText(label) + bytesOfText(node) + bytesOfText(reason);
}

export function bytesOfSeries({ version, failures }: Series): number {
  return failures.reduce((sum, { id }) => sum + bytesPerFailure + id.length, bytesPerSeries + version.length);
}

/** A text takes two bytes for each character unless all of them are in Latin-1. */
function bytesOfText(text: string | undefined): number {
  return text ? 24 + 2 * text.length : 0;
}
