export type { Batch, BatchEvent, Expectations, FileExpectations } from './batch.js';
export { textOf } from './bytes.js';
export { Cluster, type Witness } from './cluster.js';
export type { AppendOnly, Slots } from './completeness.js';
export type { ExportedOrder } from './cuts.js';
export { type Names, readNames } from './directory.js';
export { BftError, type ErrorCode } from './errors.js';
export { type Completeness, type ExportEvent, type ExportReport, readExport } from './export.js';
export { HttpError } from './http.js';
export type { Source } from './input.js';
export type { Header, Message, OpaqueMessage, PlainMessage, UnreadableMessage } from './message.js';
export type { Order } from './order.js';
export {
  type ComparedMessage, type NotProvenReason, type Precedence, type PrecedenceOptions, whichCameFirst,
} from './precedence.js';
export { publish, type Published, type PublishOptions } from './publish.js';
export { readReceipts, type Receipt, type Timestamp, verifyReceipt } from './receipt.js';
export { isExport } from './records.js';
export type { Limits } from './settings.js';
export { subscribe, type SubscribeOptions, type Subscription, type SubscriptionEvent } from './subscribe.js';
export type { PartialReason, Verdict } from './verdict.js';
export { type FileVerdict, verify, type VerifyOptions } from './verify.js';
