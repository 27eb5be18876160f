/** The formats of numbers and phrases. They need no browser, so that the tests of the pages' wording need none. */

import { counted as countedInReports } from '../../shared/base/text/formats.ts';

const countFormat = new Intl.NumberFormat('en');

export function count(value: number): string {
  return countFormat.format(value);
}

/** Works like the reports' `counted`, but separates the thousands. */
export function counted(value: number, one: string, many?: string): string {
  return countedInReports(value, one, many, count(value));
}

export function capitalised(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Puts the service before the name of an instance, unless that name begins with the service, as most do. */
export function withService(service: string, instance: string): string {
  return instance.startsWith(service) ? instance : `${service} ${instance}`;
}
