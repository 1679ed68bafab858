import type { Slots, Witness } from '../lib/index.js';

/** Spells out characters that could hide or reorder the text around them. */
export function visible(text: string): string {
  return text.replace(/(?![\n\t]|\r\n)[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu,
    character => `⟨U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}⟩`);
}

/** Others choose topics and subjects, so these must not read as the page's own words. */
export function quoted(text: string): string {
  return JSON.stringify(text);
}

export function count(number: number | bigint, one: string, many = one + 's'): string {
  return `${number.toLocaleString('en')} ${Number(number) === 1 ? one : many}`;
}

export function time(date: Date): string {
  return date.toISOString().replace('T', ' ').replace('Z', ' UTC');
}

export function duration(seconds: number): string {
  if (seconds % 86_400 === 0) return count(seconds / 86_400, 'day');
  return seconds % 3600 === 0 ? count(seconds / 3600, 'hour') : count(seconds, 'second');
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
