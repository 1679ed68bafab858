// How a verdict writes names and times. `bft` writes them alike.

const escaped = (letter: string) => `\\u${letter.charCodeAt(0).toString(16).padStart(4, '0')}`;

/** Quotes a topic's name. One that is not plain ASCII can look like another, so it is also spelled out. */
export function topicName(topic: string): string {
  const quoted = topic.replace(/["\\]/g, '\\$&');
  const spelled = quoted.replace(/[^ -~]/g, escaped);
  if (spelled === quoted) return `"${quoted}"`;
  // These could reorder the text around them.
  const shown = quoted.replace(/[\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069]/g, escaped);
  return `"${shown}" (not plain ASCII: "${spelled}")`;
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
