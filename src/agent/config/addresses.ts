import { isIP } from 'node:net';
import { isLocalBridge, stableAddress } from '../../shared/base/own-address.ts';
import { withoutBrackets } from '../../shared/base/text/brackets.ts';
import { isEveryInterface } from '../listening.ts';
import { isLoopbackAddress, isPrivate, usableAddresses } from './address-kinds.ts';
import { evaluateTemplates, TemplateError } from './address-templates.ts';
import type { AgentConfig, ConfigLocation, Remark } from './agent-config.ts';
import { errorAt } from './config-file.ts';
import type { AddressRule, Machine } from './machine.ts';
import type { ReadSetting } from './setting-table.ts';
import type { Settings } from './settings.ts';

/** Turns the settings with addresses into IP addresses. Each function throws `ConfigError`. */

/** Returns the address at which other machines reach this one. */
export function advertisedAddress(settings: Settings, machine: Machine): string {
  return configuredAddress(settings, machine) ?? guessedAddress(machine);
}

/** Returns `undefined` if the files name the address itself. The machine need not have that address, as behind NAT. */
export function addressRuleOf(settings: Settings, atStart: Machine): AddressRule | undefined {
  if (!configuredAddress(settings, atStart)) return 'detected';
  if (!(settings.text('advertise_addr') || settings.text('bind_addr'))?.includes('{{')) return undefined;
  return (machine) => {
    try {
      return advertisedAddress(settings, machine);
    } catch {
      return null;
    }
  };
}

function configuredAddress(settings: Settings, machine: Machine): string | undefined {
  for (const name of ['advertise_addr', 'bind_addr'] as const) {
    const [address, second] = ipAddresses(settings, name, machine);
    if (second) throw settings.error(name, `${name} has several addresses. Keep only one.`);
    if (address && !isEveryInterface(address)) return address;
    if (address && name === 'advertise_addr') {
      throw settings.error(
        name,
        `advertise_addr cannot be ${address}. Use the address at which other machines reach this one.`,
      );
    }
  }
  return undefined;
}

export function guessedAddress(machine: Machine): string {
  const usable = usableAddresses(machine, (name) => !isLocalBridge(name)).filter(
    (address) => !isLoopbackAddress(address),
  );
  return stableAddress(usable.find(isPrivate) ?? usable[0] ?? '127.0.0.1');
}

/** Returns the addresses of one listener. The list is empty if the files name only Unix sockets. */
export function listenAddresses(
  settings: Settings,
  own: ReadSetting,
  machine: Machine,
  notSupported: Remark[],
): readonly string[] {
  const name = settings.text(own) ? own : 'client_addr';
  const text = settings.text(name);
  if (!text) return ['127.0.0.1'];
  if (text.includes('unix://')) {
    const remark = `The agent does not listen on the Unix socket in ${name}. Let the programs use 127.0.0.1, and add that address.`;
    notSupported.push({ ...settings.placeOf(name), text: remark });
  }
  const addresses = [...new Set(ipAddresses(settings, name, machine))];
  // A second listener on the same port would fail.
  return addresses.includes('::')
    ? ['::']
    : addresses.filter((each) => !addresses.includes('0.0.0.0') || each === '0.0.0.0' || isIP(each) === 6);
}

export function parseRecursors(settings: Settings, machine: Machine): AgentConfig['recursors'] {
  const recursors = settings.texts('recursors').map(([written, place]) => {
    const text = withoutTemplates(written, 'recursors', place, machine).trim();
    const [, host = '', port = '53'] = isIP(text)
      ? [text, text]
      : (/^\[(.+)\](?::(\d+))?$/.exec(text) ?? /^([\w.-]+)(?::(\d+))?$/.exec(text) ?? []);
    if (host !== '' && Number(port) >= 1 && Number(port) <= 65_535) return { host, port: Number(port) };
    throw errorAt(place, 'Each of the recursors must be an address such as "10.0.0.2" or "10.0.0.2:53".');
  });
  return [...new Map(recursors.map((each) => [`${each.host} ${each.port}`, each])).values()];
}

function ipAddresses(settings: Settings, name: ReadSetting, machine: Machine): readonly string[] {
  const text = settings.text(name);
  if (!text) return [];
  const words = withoutTemplates(text, name, settings.placeOf(name), machine).match(/\S+/g) ?? [];
  const isListener = name.startsWith('addresses.');
  const addresses = words.filter((word) => !(isListener && word.startsWith('unix://'))).map(withoutBrackets);
  if (words.length > 0 && addresses.every((address) => isIP(address) !== 0)) return addresses;
  throw settings.error(
    name,
    `${name} must be an IP address without a port, such as "10.0.0.7". A host name does not work here.`,
  );
}

function withoutTemplates(text: string, name: string, place: ConfigLocation, machine: Machine): string {
  try {
    return evaluateTemplates(text, machine);
  } catch (error) {
    throw error instanceof TemplateError ? errorAt(place, `${name} ${error.message}`) : error;
  }
}
