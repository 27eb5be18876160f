import type { Overview } from '../../registry/overview.ts';
import { counted } from './time.tsx';

/** Includes the services without instances that need attention. Otherwise "4 services; 4 need attention" can mean 4 of 8. */
export function countedServices({ services, problems }: Overview): string {
  return counted(services + problems.filter(({ instances }) => instances === 0).length, 'service');
}
