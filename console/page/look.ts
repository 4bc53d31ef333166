import type { FunctionComponent } from 'preact';
import type { Recipe, Trouble } from '../src/api.ts';
import type { ViewProps } from './view/view.ts';

/** How the page draws one kind of recipe. `kind/NAME.tsx` exports it as `look`, and the build finds that file. */
export interface Look<Details = unknown> {
  readonly singular: string;
  readonly plural: string;
  /** An SVG path in a box of 24 by 24. */
  readonly icon: string;
  /** A tone class of `style/base.css`. */
  readonly tone: string;
  /** The role of an active member, such as `Leader`. */
  readonly activeRole?: string;
  /** Begins the advice on how to end an active member's turn, such as `To free the lock`. */
  readonly toFree?: string;
  /** The badge of a card. */
  summaryOf?(recipe: Recipe<Details>): string;
  /** The badge's tone class, if it is more than a figure. */
  readonly summaryTone?: string;
  /** The card below its title. */
  readonly Body: FunctionComponent<CardProps<Details>>;
  /** The recipe's page below its card. Without it, the page has the table of members. */
  readonly Contents?: FunctionComponent<ViewProps & CardProps<Details>>;
  /** Above the table of members. With it, the page leaves out the changes of single znodes. */
  readonly History?: FunctionComponent<ViewProps & CardProps<Details>>;
}

export interface CardProps<Details = unknown> {
  readonly recipe: Recipe<Details>;
  readonly now: number;
  readonly look: Look<Details>;
}

export const hasTrouble = (troubles: Recipe['troubles'], code: Trouble['code']): boolean =>
  troubles?.some((trouble) => trouble.code === code && trouble.level !== 'hint') ?? false;
