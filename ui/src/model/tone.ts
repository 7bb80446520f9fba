/** The colours of states. */
import type { Mark } from './marks';
import type { Condition } from './types';

export type Tone = 'good' | 'warning' | 'bad' | 'busy' | 'neutral';

const OF_CONDITION: Record<Condition, Tone> = {
  plain: 'good',
  good: 'good',
  idle: 'neutral',
  busy: 'busy',
  warn: 'warning',
  wrong: 'bad',
};

const OF_MARK: Partial<Record<Mark, Tone>> = {
  run: 'good',
  yes: 'good',
  bad: 'bad',
  wait: 'bad',
  no: 'bad',
  look: 'warning',
  unknown: 'warning',
  work: 'busy',
};

/** The shape that goes with a tone, so that colour is never the only sign. */
export const TONE_MARKS: Record<Tone, Mark> = {
  good: 'run',
  warning: 'look',
  bad: 'bad',
  busy: 'work',
  neutral: 'off',
};

export const toneOf = (condition: Condition): Tone => OF_CONDITION[condition];
export const toneOfMark = (mark: Mark): Tone => OF_MARK[mark] ?? 'neutral';
