import type { FunctionComponent } from 'preact';
import type { PageRoute } from '../route.ts';

export type PageComponent = FunctionComponent<Pick<PageRoute, 'subject' | 'query'>>;
