/** The formats of numbers and phrases. They need no browser, so that the tests of the pages' wording need none. */

const countFormat = new Intl.NumberFormat('en');

export function count(value: number): string {
  return countFormat.format(value);
}

/** Formats a number with its noun, such as `3 services`. @param many the plural, if it is irregular */
export function counted(value: number, one: string, many = `${one}s`): string {
  return `${count(value)} ${value === 1 ? one : many}`;
}

export function capitalised(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** Puts the service before the name of an instance, unless that name begins with the service, as most do. */
export function withService(service: string, instance: string): string {
  return instance.startsWith(service) ? instance : `${service} ${instance}`;
}
