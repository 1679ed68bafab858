/** README.md explains each code. */
export type ErrorCode =
  | 'settings' | 'unsupported' | 'malformed' | 'truncated' | 'too-large' | 'wrong-cluster' | 'altered' | 'fork'
  | 'gap' | 'order' | 'incomplete' | 'unexpected' | 'relay' | 'stalled' | 'stale' | 'unconfirmed' | 'lost'
  | 'no-order' | 'order-stalled';

/** Every refusal of this package. Programs can rely on the code, but not on the wording. */
export class BftError extends Error {
  override readonly name = 'BftError';

  constructor(readonly code: ErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
  }
}

export function check(condition: unknown, code: ErrorCode, message: string): asserts condition {
  if (!condition) throw new BftError(code, message);
}

export function reasonOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
