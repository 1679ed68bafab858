import type { Slots, Witness } from '../lib/index.js';
import { count } from '../lib/words.js';

// Emoji and scripts such as Persian need their joiners. Next to a Latin letter or a digit, a joiner only hides.
const unseen = /(?![\n\t]|\r\n|(?<=[^\0-\u052f\p{Cf}])[\u200c\u200d][^\0-\u052f\p{Cf}])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

/** Spells out characters that could hide or reorder the text around them. */
export function visible(text: string): string {
  return text.replace(unseen,
    character => `⟨U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}⟩`);
}

/** Others choose names and subjects, so these must not read as the page's own words. */
export function quoted(text: string): string {
  return JSON.stringify(text);
}

export function firstOf(items: string[], max: number): string[] {
  return items.length > max ? [...items.slice(0, max), `and ${count(items.length - max, 'other')}`] : items;
}

export function slots(list: Slots[]): string {
  const names = list.map(({ stream, first, last }) =>
    `${first === last ? `batch ${first}` : `batches ${first} to ${last}`} of stream ${stream.slice(0, 8)}`);
  return firstOf(names, 5).join(', ');
}

export function witness({ index, operator }: Witness): string {
  return operator === undefined ? `witness ${index}` : `witness ${index} (${operator})`;
}
