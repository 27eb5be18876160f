import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import type { WatchEvent } from '../../../shared/model/results.ts';
import { serviceName } from '../../../shared/replicated/validation/registration-schemas.ts';

const prefix = 'manifest://services/';

/**
 * The pause between notifications. An agent reads a resource again after each notification, and a deployment changes
 * many instances at once.
 */
const pauseMs = 200;

export function uriOf(service: string): string {
  return prefix + service;
}

export function serviceIn(uri: string): string | undefined {
  return uri.startsWith(prefix) ? serviceName.safeParse(uri.slice(prefix.length)).data : undefined;
}

const listenRequest = z.object({
  method: z.literal('subscriptions/listen'),
  params: z.object({
    notifications: z.object({
      resourceSubscriptions: z.array(z.string()).optional(),
      resourcesListChanged: z.boolean().optional(),
    }),
  }),
});

export interface Subscription {
  readonly services: Set<string>;
  /** Whether the client also subscribes to the list of all services. */
  readonly hasList: boolean;
}

/** Returns `null` unless the message subscribes to resources or to their list. */
export function subscriptionIn(message: unknown): Subscription | null {
  const asked = listenRequest.safeParse(message).data?.params.notifications;
  const { resourceSubscriptions: uris = [], resourcesListChanged: hasList = false } = asked ?? {};
  return hasList || uris.length > 0
    ? { services: new Set(uris.flatMap((uri) => serviceIn(uri) ?? [])), hasList }
    : null;
}

/** Removes the URIs that can never be a resource from a subscription, because the SDK acknowledges all URIs that it gets. */
export function withServedResources<Message>(message: Message): Message {
  const uris = listenRequest.safeParse(message).data?.params.notifications.resourceSubscriptions;
  if (!uris) return message;
  const { params } = message as z.infer<typeof listenRequest>;
  const resourceSubscriptions = uris.filter((uri) => serviceIn(uri) !== undefined);
  return { ...message, params: { ...params, notifications: { ...params.notifications, resourceSubscriptions } } };
}

/**
 * Turns the events of a watch into notifications. The first change is sent at once. Changes during the following pause
 * are sent together.
 */
export class ResourceUpdates {
  readonly #subscription: Subscription;
  readonly #send: (uri: string | null) => Promise<unknown>;
  readonly #due = new Set<string | null>();
  #isSending = false;

  /** @param send gets the URI of a service, or `null` when the list of services has changed. It must never reject */
  constructor(subscription: Subscription, send: (uri: string | null) => Promise<unknown>) {
    this.#subscription = subscription;
    this.#send = send;
  }

  take(event: WatchEvent): void {
    const { services, hasList } = this.#subscription;
    if (event.type === 'compacted') for (const name of services) this.#due.add(uriOf(name));
    else if (event.type === 'current' || !('record' in event)) return;
    else if (services.has(event.record.name)) this.#due.add(uriOf(event.record.name));
    if (hasList && event.type !== 'status' && event.type !== 'updated') this.#due.add(null);
    if (!this.#isSending) void this.#sendAll();
  }

  async #sendAll(): Promise<void> {
    this.#isSending = true;
    while (this.#due.size > 0) {
      const due = [...this.#due];
      this.#due.clear();
      for (const uri of due) await this.#send(uri);
      await sleep(pauseMs);
    }
    this.#isSending = false;
  }
}
