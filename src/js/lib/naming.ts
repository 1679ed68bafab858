// The names under which `bft` prints a message.
import type { Batch } from './batch.js';
import { check } from './errors.js';

const inStream = /^(?<stream>[0-9a-f]{8,64}):(?<batch>[0-9]{1,18}):(?<index>[0-9]{1,9})$/;
const inLine = /^(?:(?<publisher>.+?) )??(?<label>order )?(?<batch>[0-9]{1,18}):(?<index>[0-9]{1,9})$/;
const keyDigitsMin = 8;

export interface MessageName {
  text: string;
  /** The message's position in its batch. */
  index: number;
  /** `name` is that of the batch's publisher. */
  matches(batch: Batch, name: string | undefined): boolean;
}

export function parseName(text: string): MessageName {
  const parts = typeof text === 'string' ? (inStream.exec(text) ?? inLine.exec(text))?.groups : undefined;
  check(parts, 'settings', 'Name a message as bft prints it: 3:0, "order 3:0", "alice 3:0" or STREAM:SEQUENCE:INDEX.');
  const { stream, publisher, label } = parts;
  const number = BigInt(parts.batch!);
  const matches = (batch: Batch, name: string | undefined) => {
    const isInStream = batch.sequence === number;
    const isInOrder = batch.orderPosition !== undefined && BigInt(batch.orderPosition) === number;
    if (stream !== undefined) return isInStream && batch.stream.startsWith(stream);
    if (publisher === undefined) return label !== undefined || batch.order ? isInOrder : isInStream;
    const isTheirs = publisher === name || publisher === name?.split('@')[0]
      || (publisher.length >= keyDigitsMin && batch.publisher.startsWith(publisher));
    // Such a line may come from a reader with or without the order.
    return isTheirs && (isInOrder || (label === undefined && isInStream));
  };
  return { text, index: Number(parts.index), matches };
}
